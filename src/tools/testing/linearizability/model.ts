/** Stands for the output of an operation whose outcome is unknown. */
export const UNKNOWN: unique symbol = Symbol("unknown");

/** The output of an operation, or {@link UNKNOWN}. */
export type OrUnknown<Output> = Output | typeof UNKNOWN;

/** One operation of a partition, for {@link Model.narrow}. */
export interface ModelOperation<Input, Output> {
  readonly input: Input;
  readonly output: OrUnknown<Output>;
}

/**
 * The sequential specification of an object, against which `checkLinearizable` checks a history. States are immutable,
 * and never `undefined`. `null` is a state only if `init` returns it, and `false` only if `init` returns a boolean:
 * otherwise `step` is refused when it returns one. Wrap such states, as in `{ value }`.
 *
 * A model may be derived from a built-in one, as in `{ ...keyValueModel, step }`. If it replaces `init` or `step`, the
 * `narrow` and `stateKey` that it inherits are not used.
 */
export interface Model<State, Input, Output> {
  readonly name: string;
  /** The state of each partition before its first operation. */
  init(): State;
  /**
   * The state after an operation, or undefined if the operation cannot have this output in `state`. With
   * {@link UNKNOWN} any output is possible. Must be a pure function: the search calls it many times, in any order.
   * In the simulation of a state machine, `Date` shows the time of the command or query.
   */
  step(state: State, input: Input, output: OrUnknown<Output>): State | undefined;
  /**
   * The partition of the object that an operation touches. Partitions must be independent. Default: a single partition.
   */
  partition?(input: Input): string;
  /**
   * A string that is equal exactly for equal states. The default supports plain data; other states need this method.
   */
  stateKey?(state: State): string;
  /**
   * An operation in a few words, for explanations and pictures. Default: its input and output as Node.js prints them.
   */
  describe?(input: Input, output: OrUnknown<Output>): string;
  /**
   * Returns a model specialized to these operations of one partition, none of which failed. To save work, it may merge
   * states that none of them can distinguish. The verdict must be the same. Default: the model itself.
   */
  narrow?(operations: readonly ModelOperation<Input, Output>[]): NarrowModel<Input, Output>;
}

/** A model that holds for certain operations only; see {@link Model.narrow}. */
export interface NarrowModel<Input, Output> extends Model<unknown, Input, Output> {
  /**
   * For operations of unknown outcome: a string that is equal for inputs that change every state in the same way.
   * Undefined if no other operation can observe the change; the search then omits the operation.
   */
  effectKey?(input: Input): string | undefined;
}
