import type { Random } from "../../base/random.ts";
import type { MethodName } from "../../object/types.ts";
import type { Model } from "../linearizability/model.ts";

/**
 * What callers do in a simulation of a replicated object. The module of its class exports it as `simulation`. All
 * randomness must come from `random`, so that a seed always leads to the same run.
 */
export interface ObjectWorkload<Instance> {
  /** By method, the arguments of the next call. `count` is another number at each call. All methods are called equally often. */
  readonly calls: {
    readonly [Name in MethodName<Instance>]?: Instance[Name] extends (...given: infer Given) => unknown
      ? (random: Random, count: number) => Readonly<Given>
      : never;
  };
  /** What the methods do when they run one at a time. If it is given, the history of all calls must be linearizable. */
  readonly model?: Model<unknown, ObjectCall<Instance>, ObjectOutput>;
}

/** A call of a method, as the input of a model. */
export type ObjectCall<Instance> = {
  [Name in MethodName<Instance>]: Instance[Name] extends (...given: infer Given) => unknown
    ? { readonly method: Name; readonly args: Readonly<Given> }
    : never;
}[MethodName<Instance>];

/** What a method has returned or thrown, as the output of a model. */
export type ObjectOutput = { readonly result: unknown } | { readonly thrown: unknown };

/** An {@link ObjectCall} of any class. */
export interface AnyCall {
  readonly method: string;
  readonly args: readonly unknown[];
}

/** An {@link ObjectWorkload} of any class. */
export interface AnyObjectWorkload {
  readonly calls: Readonly<Record<string, ((random: Random, count: number) => readonly unknown[]) | undefined>>;
  readonly model?: Model<unknown, AnyCall, ObjectOutput>;
}

export function isObjectWorkload(value: unknown): value is AnyObjectWorkload {
  return typeof value === "object" && value !== null && "calls" in value && typeof value.calls === "object";
}
