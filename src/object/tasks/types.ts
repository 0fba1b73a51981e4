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
