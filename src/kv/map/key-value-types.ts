/**
 * A command about one key of the key-value map. A key is a string of 1 to {@link MAX_KEY_BYTES} bytes in UTF-8. A value
 * is anything that can be encoded, except undefined, which stands for an absent key.
 */
export type KeyValueWrite =
  | { readonly op: "put"; readonly key: string; readonly value: unknown }
  /** Puts a value if the key has this version, 0 for an absent key. Without a version it always puts. */
  | { readonly op: "set"; readonly key: string; readonly value: unknown; readonly version?: number | undefined }
  /** Reads a value in the order of the log, as a command. A query costs less. */
  | { readonly op: "get"; readonly key: string }
  /** Appends to the string at the key. An absent key gets `value`; a value that is no string is an error. */
  | { readonly op: "append"; readonly key: string; readonly value: string }
  | { readonly op: "delete"; readonly key: string }
  /**
   * Puts `value` if the key's value equals `expected`, compared by structure. `expected` must be given; undefined
   * stands for an absent key.
   */
  | { readonly op: "cas"; readonly key: string; readonly expected: unknown; readonly value: unknown };

/** Commands that are carried out all together or not at all. Each command sees the changes of those before it. */
export interface KeyValueTransaction {
  readonly op: "txn";
  /** The commands are carried out only if each of these keys has its version. Default: no conditions. */
  readonly checks?: readonly VersionCheck[] | undefined;
  readonly commands: readonly KeyValueWrite[];
}

/** A key and a version: the condition of a {@link KeyValueTransaction} or the reason why it was not met. */
export interface VersionCheck {
  readonly key: string;
  /** 0 stands for an absent key. */
  readonly version: number;
}

/** A command of the key-value map. */
export type KeyValueCommand = KeyValueWrite | KeyValueTransaction;

interface KeyValueResults {
  /** Whether the key existed before. */
  put: boolean;
  set: SetResult;
  /** The value; undefined for an absent key. */
  get: unknown;
  /** The new length of the string, in UTF-16 units. */
  append: number;
  /** Whether the key existed before. */
  delete: boolean;
  cas: CompareAndSwapResult;
  txn: TransactionResult;
}

/** The result of a `set`. */
export interface SetResult {
  /** False if the key had another version. Then nothing was changed. */
  readonly ok: boolean;
  /** The version that the key has now. */
  readonly version: number;
}

/** The result of a `cas`. */
export interface CompareAndSwapResult {
  /** Whether the value was put. */
  readonly swapped: boolean;
  /** If the value was not put: the value that the key has instead; undefined for an absent key. */
  readonly value: unknown;
}

/** The result of a `txn`. */
export interface TransactionResult {
  /** False if a check failed. Then nothing was changed. */
  readonly ok: boolean;
  /** The results of the commands, in order. Empty if a check failed. */
  readonly results: readonly unknown[];
  /** The first check that failed, with the version that the key really has. */
  readonly conflict: VersionCheck | undefined;
}

/** The result of a command of type `Command`. */
export type KeyValueResult<Command extends KeyValueCommand = KeyValueCommand> = KeyValueResults[Command["op"]];

/** A query of the key-value map. */
export type KeyValueQuery =
  /** The value of a key. */
  | { readonly op: "get"; readonly key: string }
  /** The value of a key with its version. */
  | { readonly op: "entry"; readonly key: string }
  /** All keys that begin with `prefix`, in the order of their UTF-16 units. Default: all keys. */
  | { readonly op: "keys"; readonly prefix?: string }
  /** A page of entries. */
  | ({ readonly op: "scan" } & KeyValueRange)
  /**
   * The changes made by log entries after the index `after`, to one key or to all that begin with `prefix`.
   *
   * With `told`, which may be 0, the answer leaves out the first `told` changes of log entry `after + 1`, and it may
   * end within a log entry: the changes of a large transaction do not fit into one message. Without `told` it never
   * ends within one.
   */
  | {
      readonly op: "changes";
      readonly after: number;
      readonly told?: number | undefined;
      readonly key?: string | undefined;
      readonly prefix?: string | undefined;
    }
  /** The number of keys. */
  | { readonly op: "size" }
  /** A hash of all keys, values and versions, by which the states of peers can be compared. */
  | { readonly op: "digest" };

/** The keys that a `scan` reads, in the order of their UTF-16 units. */
export interface KeyValueRange {
  /** Only keys that begin with this string. Default: all. */
  readonly prefix?: string | undefined;
  /** Only this key and those after it. Default: all. */
  readonly from?: string | undefined;
  /** Only keys before this one. Default: all. */
  readonly to?: string | undefined;
  /** The most entries of a page, from 1 to 1,000. Default 100. A page of more than about 1 MiB ends earlier. */
  readonly limit?: number | undefined;
}

/** A key with its value and version. */
export interface KeyValueEntry {
  readonly key: string;
  readonly value: unknown;
  /** How often the key was written since it was created, so 1 at first. A key that was deleted begins again at 1. */
  readonly version: number;
}

/** One page of a `scan`. */
export interface KeyValuePage {
  readonly entries: readonly KeyValueEntry[];
  /** The `from` of the next page; undefined if this is the last one. */
  readonly next: string | undefined;
}

/** The change that one command made to one key. */
export interface KeyValueChange {
  /**
   * The index of the command's log entry. A transaction makes several changes with one index, at most one for each key.
   */
  readonly index: number;
  readonly key: string;
  /** The new value; undefined if the key was deleted. */
  readonly value: unknown;
  /** The new version of the key, see {@link KeyValueEntry}; 0 if the key was deleted. */
  readonly version: number;
}

/** The answer to a `changes` query. */
export interface KeyValueChanges {
  /** The changes, in the order of the log. */
  readonly changes: readonly KeyValueChange[];
  /** The peer has kept all changes from this index on. If it is higher than `after + 1`, the answer lacks changes. */
  readonly firstIndex: number;
  /** The answer has all changes up to this index, and there may be later ones. Undefined if there are no later ones. */
  readonly upTo: number | undefined;
  /**
   * How many changes of log entry `upTo + 1` the answer deals with, too. The query that continues passes it as its
   * `told`. Only in answers to a query with `told`.
   */
  readonly told?: number;
  /**
   * For each of `changes`, its place among all changes of its log entry, counted from 1; 0 if no later change of that
   * entry matches the query. Only in answers to a query with `told`.
   */
  readonly places?: readonly number[];
}

interface KeyValueAnswers {
  /** The value; undefined for an absent key. */
  get: unknown;
  /** Undefined for an absent key. */
  entry: KeyValueEntry | undefined;
  keys: string[];
  scan: KeyValuePage;
  changes: KeyValueChanges;
  size: number;
  /** SHA-256 in hex. */
  digest: string;
}

/** The answer to a query of type `Query`. */
export type KeyValueAnswer<Query extends KeyValueQuery = KeyValueQuery> = KeyValueAnswers[Query["op"]];

/** The longest key, in bytes of UTF-8. */
export const MAX_KEY_BYTES = 1_024;

/** The longest string that `append` makes, in UTF-16 units. */
export const MAX_STRING_LENGTH = 16 << 20;
