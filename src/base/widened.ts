import type { WithRefs } from "./peer-ref.ts";

/**
 * The constraint of the type parameter `Use`. TypeScript applies it in `Parameters<…>` and in a mock. See {@link
 * Widened}.
 */
export type Declared = "declared";

/** The default of `Use`, which TypeScript applies in a call. It selects both branches of {@link Widened}. */
// biome-ignore lint/suspicious/noExplicitAny: only `any` satisfies a constraint and also takes the other branch.
export type Called = any;

/**
 * A parameter that accepts `Narrow` or `Wide` in a call, and is `Narrow` in `Parameters<…>` and in a mock. So a
 * function can accept more without breaking the programs that derive types from it. Its own body must handle `Wide`
 * too.
 * @typeParam Use the function's last type parameter, `Use extends Declared = Called`. Callers never specify it.
 */
export type Widened<Use, Narrow, Wide = WithRefs<Narrow>> = Use extends Declared ? Narrow : Wide;
