import type { Members } from "../classes/types.ts";

/**
 * The types of your queues, by name. Add to it to have inputs and results checked:
 *
 * ```ts
 * declare module "flotilla" {
 *   interface Queues {
 *     charge: { input: { cents: number }; result: string };
 *   }
 * }
 * ```
 */
// biome-ignore lint/suspicious/noEmptyInterface: users add its members.
export interface Queues {}

/** Any name until {@link Queues} has members, and then one of those. */
export type QueueName = [keyof Queues] extends [never] ? string : keyof Queues & string;

export type InputOf<Queue> = Queues extends Record<Queue & string, { input: infer Input }> ? Input : unknown;

export type ResultOf<Queue> = Queues extends Record<Queue & string, { result: infer Result }> ? Result : unknown;

/** The methods of an object that accept this first argument. If its type is unknown, all do. */
type CallbackName<Target, First> = {
  [Name in keyof Target]: Target[Name] extends Accepting<First> ? Name : never;
}[keyof Target];

/** With `void`, the compiler does not resolve the result type, which may depend on the call that is being checked. */
type Accepting<First> = (first: unknown extends First ? never : First, ...others: never[]) => void;

/**
 * An object, one of its methods, and the arguments that follow `First`, the task's result or error. A name that is only
 * known to be a string is not checked.
 */
export type Callback<Target, Name, First> = readonly [
  // An instance with private members is not assignable to the type that was inferred from it.
  object: Members<Target> | object,
  method: (Name & CallbackName<Target, First>) | (string extends Name ? Name : never),
  ...others: OthersOf<Name extends keyof Target ? Target[Name] : unknown>,
];

type OthersOf<Method> = Method extends (first: never, ...others: infer Others) => void ? Others : unknown[];

/** A {@link Callback} whose types are not checked. */
export type AnyCallback = readonly [object: object, method: string, ...others: unknown[]];
