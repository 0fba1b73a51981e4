import type { Operation } from "../history.ts";
import type { KeyValueInput } from "../linearizability/key-value.ts";

/** A call of a client of the key-value map, for `checkLinearizable` with the `keyValueModel`. */
export type KeyValueOperation = Operation<KeyValueInput, unknown>;

/** A time in nanoseconds, as written in a history file. Beyond 2^53 it is a bigint. */
export type ExactTime = number | bigint;

/** A call with the line in which it begins. */
export interface LocatedCall<Time extends ExactTime = number> {
  readonly line: number;
  readonly operation: Omit<KeyValueOperation, "call" | "return"> & {
    readonly call: Time;
    readonly return?: Time | undefined;
  };
}
