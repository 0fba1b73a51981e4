import type { Random } from "../../../base/random.ts";
import type { MethodName } from "../../../services/object/classes/types.ts";
import type { TaskContext } from "../../../services/object/tasks/attempt.ts";
import type { Model } from "../linearizability/model.ts";

/**
 * The calls that a simulation makes on a replicated object. The module of the option `commands` exports it as
 * `simulation`. All randomness must come from `random`, so that a seed always produces the same run.
 */
export interface ObjectWorkload<Instance> {
  /**
   * For each method, a function that returns the arguments of the next call. `count` is different on every call. All
   * methods are called equally often. Within these functions, `Date` shows the run's clock.
   */
  readonly calls: {
    readonly [Name in MethodName<Instance>]?: Instance[Name] extends (...args: infer Args) => unknown
      ? (random: Random, count: number) => Readonly<Args>
      : never;
  };
  /**
   * The sequential specification of the methods. If given, the history of all calls except local reads must be
   * linearizable. Timers are not in that history. A check that is undecided after 20 million steps fails, so give the model a
   * `partition`. Default: none.
   */
  readonly model?: Model<unknown, ObjectCall<Instance>, ObjectOutput>;
  /**
   * For each queue, a synchronous handler of its tasks. Simulated workers call it after a delay, or fail or hang
   * instead. Before `check`, all tasks have ended, except those that are not due within ten seconds.
   * Default: none, so tasks stay in their queues.
   */
  readonly queues?: Readonly<Record<string, (input: never, context: TaskContext) => unknown>>;
  /**
   * Throws if the stored state is wrong at the end of a run. All timers that were due by `time`, in milliseconds since
   * 1970, have run. Default: none.
   */
  check?(instance: Instance, time: number): void;
}

/** A call of a method, as the input of a model. */
export type ObjectCall<Instance> = {
  [Name in MethodName<Instance>]: Instance[Name] extends (...args: infer Args) => unknown
    ? { readonly method: Name; readonly args: Readonly<Args> }
    : never;
}[MethodName<Instance>];

/** What a method has returned or thrown, as the output of a model. */
export type ObjectOutput = { readonly result: unknown } | { readonly thrown: unknown };

/** An {@link ObjectCall} of any class. */
export interface AnyCall {
  readonly method: string;
  readonly args: readonly unknown[];
}

/**
 * An {@link ObjectWorkload} of any class, or of classes by name. Their calls are named like `Account.deposit`, and the
 * first argument is the object's id.
 */
export interface AnyObjectWorkload {
  readonly calls: Readonly<Record<string, ((random: Random, count: number) => readonly unknown[]) | undefined>>;
  readonly model?: Model<unknown, AnyCall, ObjectOutput>;
  readonly queues?: NonNullable<ObjectWorkload<unknown>["queues"]>;
  /** With classes by name, `stored` has a Map for each, from ids to instances. */
  check?(stored: unknown, time: number): void;
}

export function isObjectWorkload(value: unknown): value is AnyObjectWorkload {
  return typeof value === "object" && value !== null && "calls" in value && typeof value.calls === "object";
}
