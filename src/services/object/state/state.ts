import { InvariantError, RaftError } from "../../../base/errors/errors.ts";
import type { Classes } from "../../../encoding/values/classes.ts";
import type { Lines } from "./lines.ts";
import type { Declaration, RowSource } from "./rows.ts";

/** The message for a read that changes its object. */
export const READ_ONLY = "a method that is listed in `reads` must not change the state";
/** The end of the message for a change outside a call. */
export const AFTER_RETURN =
  "was changed after its method had returned: do asynchronous work in the app, and pass the result to a method";

/** What the states of one class have in common. */
export interface Rules {
  readonly classes: Classes;
  /** The `length` beyond which a transaction may not grow an object. */
  readonly maxLength: number;
}

/**
 * An instance of the user's class, and the text that it is stored as. The text is the source of truth: every undo
 * restores the instance from it. A small object is one row (small-state.ts), and a large one is many (large-state.ts).
 *
 * Calls run in transactions, and the transactions since the last `seal` form a batch. A sealed batch is then either
 * kept or rolled back, before the next transaction begins. Within the open batch, `rewind` undoes the latest
 * transactions.
 */
export interface State {
  readonly instance: object;
  /** The `version` of the class whose fields these are. Undefined until the first `declare`. */
  readonly version: number | undefined;
  /** See {@link Declaration}. */
  readonly declared: readonly string[];
  readonly compatibleSince: number | undefined;
  /** About how many characters it has when stored. */
  readonly length: number;
  /** An estimate of its memory, in bytes. The heap of common shapes measures 0.4 to 2 times as much. */
  readonly bytes: number;
  /** The further memory that only makes the next encoding cheaper, in bytes; see blocks.ts. */
  readonly blockBytes?: number;
  /** Between transactions: frees that memory. */
  dropBlocks?(): void;
  /** Between transactions: whether the batch may have changed it. */
  readonly isChanged: boolean;
  /** About how many characters its transactions have added to the batch. The reader resets it. */
  changedLength: number;
  /** False once the instance cannot be made to match its text, as after a call has frozen it. It must be loaded again. */
  isSound: boolean;

  /**
   * Runs `work`, and adds what it has changed to the batch. If anything throws, nothing has changed.
   * @throws what `work` throws; TypeError with the path of a value that cannot be stored; RaftError `ERR_LIMIT_EXCEEDED`.
   */
  transact<Result>(work: () => Result, isReadOnly: boolean): Result;
  /** Within a transaction: replaces the parts of a thrown value that belong to the state with copies. */
  detach(value: unknown): unknown;
  /** Within a transaction: replaces its declaration. */
  declare(declaration: Declaration): void;
  /**
   * Within a transaction: describes what it has changed so far. Two descriptions are equal only if nothing has changed
   * in between.
   * @returns undefined if the state cannot be stored as it is.
   */
  describeChanges(): string | undefined;
  /** Within a transaction: the objects of the state that it can have obtained so far, and perhaps others. */
  objects(): ReadonlySet<object>;
  /** False if one of its objects is certain to have had a single holder after the last transaction. */
  mayBeShared(value: object): boolean;

  /** The text of a row after the last transaction, without pages. Not for the entries of tables. */
  rowAt(key: string): string | undefined;
  /** Between transactions: the keys and texts of a table's entries. */
  entriesOf(table: number): Iterable<readonly [key: string, text: string]>;

  /** Between transactions: a savepoint for `rewind`. It differs from an earlier one if the state has changed since. */
  mark(): Savepoint;
  /** Undoes the transactions since a `mark`. */
  rewind(mark: Savepoint): void;

  /** Ends the batch. @returns the lines that commit it; none if it has changed nothing. */
  seal(): Lines;
  /** Called when the sealed batch has been committed. */
  keep(): void;
  /** Undoes the sealed batch, which was not committed. */
  rollBack(): void;
  /** Gives the instance the state from before the sealed batch, for read-only transactions, or from after it again. */
  show(side: "before" | "after"): void;

  /** Applies committed rows of its own kind. Each key must occur only once. @throws Error if one cannot be decoded. */
  applyRows(rows: RowSource): void;
  /** Stops tracking values, which a module-level variable may still hold. */
  close(): void;
}

/** By key, the texts of rows before and after some transactions. Undefined stands for a row that is absent. */
export type TouchedRows = ReadonlyMap<string, readonly [before: string | undefined, after: string | undefined]>;

/** Opaque: only the state that created it can interpret it. */
export type Savepoint = string | number;

/** @throws RaftError `ERR_LIMIT_EXCEEDED` if an object grows beyond its limit. */
export function checkGrowth(before: number, after: number, { maxLength }: Rules): void {
  if (after <= maxLength || after <= before) return;
  const message = `the object would have ${after} characters when stored, and the limit is ${maxLength}`;
  throw new RaftError("ERR_LIMIT_EXCEEDED", `${message}: divide its data among several objects`);
}

/** Makes an instance match its text. @param restore returns whether it has succeeded. Decoding can run the user's code. */
export function restoreOrSpoil(state: State, restore: () => boolean): void {
  try {
    state.isSound &&= restore();
  } catch (error) {
    if (error instanceof InvariantError) throw error;
    state.isSound = false;
  }
}
