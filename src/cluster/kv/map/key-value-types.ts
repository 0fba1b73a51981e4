/**
 * A single-key command of the key-value map. A key is a string of 1 to 1,024 bytes in UTF-8. A value is
 * anything that can be encoded, except undefined, which stands for an absent key.
 *
 * With `ttlMs`, the key expires that many milliseconds after the command. `put`, `set` and `cas` replace the key's
 * deadline, so without `ttlMs` they remove it. `append` and `increment` keep it, and use `ttlMs` only if they create the key.
 */
export type KeyValueWrite =
  | { readonly op: "put"; readonly key: string; readonly value: unknown; readonly ttlMs?: number | undefined }
  /** Puts a value if the key has this version, 0 for an absent key. Without the field it always puts. */
  | {
      readonly op: "set";
      readonly key: string;
      readonly value: unknown;
      readonly version?: number;
      readonly ttlMs?: number | undefined;
    }
  /** Reads a value through the log, as a command. A query is cheaper. */
  | { readonly op: "get"; readonly key: string }
  /** Appends to the string at the key. An absent key is set to `value`; a non-string value is an error. */
  | { readonly op: "append"; readonly key: string; readonly value: string; readonly ttlMs?: number | undefined }
  /** Adds to the safe integer at the key. An absent key counts as 0; any other value is an error. */
  | { readonly op: "increment"; readonly key: string; readonly by: number; readonly ttlMs?: number | undefined }
  /** Replaces the deadline of a key, if it has this version. Null removes the deadline. The version stays. */
  | { readonly op: "expire"; readonly key: string; readonly ttlMs: number | null; readonly version?: number }
  | { readonly op: "delete"; readonly key: string }
  /**
   * Puts `value` if the key's value equals `expected`, compared by structure. `expected` must be given; undefined
   * stands for an absent key.
   */
  | {
      readonly op: "cas";
      readonly key: string;
      readonly expected: unknown;
      readonly value: unknown;
      readonly ttlMs?: number | undefined;
    };

/**
 * Commands that are applied atomically. Each command sees the changes of those before it.
 *
 * It fails, and changes nothing, if its results hold several values that together exceed 16 MiB. A value counts as its
 * text in UTF-8 and its bytes, plus 64 bytes for each array or object in it, and 8 for each other item.
 */
export interface KeyValueTransaction {
  readonly op: "txn";
  /** The commands are applied only if each of these keys has the given version. Default: no conditions. */
  readonly checks?: readonly VersionCheck[] | undefined;
  readonly commands: readonly KeyValueWrite[];
}

/** A key and a version: the condition of a {@link KeyValueTransaction} or the reason why it was not met. */
export interface VersionCheck {
  readonly key: string;
  /** 0 stands for an absent key. */
  readonly version: number;
}

/**
 * A command of the key-value map. A query reads no clock, and shows the keys as of the latest command. So the cluster
 * proposes a `sweep`, which only lets keys expire, soon after each deadline.
 */
export type KeyValueCommand = KeyValueWrite | KeyValueTransaction | { readonly op: "sweep" };

interface KeyValueResults {
  /** Whether the key existed before. */
  put: boolean;
  set: SetResult;
  /** The value; undefined for an absent key. */
  get: unknown;
  /** The new length of the string, in UTF-16 units. */
  append: number;
  /** The new number. */
  increment: number;
  /** False if the key is absent, or has another version. */
  expire: boolean;
  /** Whether the key existed before. */
  delete: boolean;
  cas: CompareAndSwapResult;
  txn: TransactionResult;
  sweep: undefined;
}

/** The result of a `set`. */
export interface SetResult {
  /** False if the key had a different version, in which case nothing was changed. */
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
  /** The first check that failed, with the key's actual version. */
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
   * With `told`, which may be 0, the answer skips the first `told` changes of log entry `after + 1`, and may end within
   * a log entry, since the changes of a large transaction do not fit into one message. Without `told` it always ends at
   * an entry boundary.
   */
  | {
      readonly op: "changes";
      readonly after: number;
      readonly told?: number | undefined;
      readonly key?: string | undefined;
      readonly prefix?: string | undefined;
      /**
       * With `told`: whether to leave out the `value` of changes above about 4 KiB, and of those that no longer fit
       * into the answer. Unlike a deletion, such a change has a `version` above 0. Default false.
       */
      readonly smallValues?: boolean | undefined;
    }
  /** The number of keys. Its cost grows with the expired keys that await removal. */
  | { readonly op: "size" }
  /** A hash of all keys, values, versions and deadlines, by which the states of peers can be compared. */
  | { readonly op: "digest" };

/** The keys that a `scan` reads, in the order of their UTF-16 units. */
export interface KeyValueRange {
  /** Only keys that begin with this string. Default: all. It must not be present and undefined. */
  readonly prefix?: string;
  /** Only this key and those after it. Default: all. */
  readonly from?: string | undefined;
  /** Only keys before this one. Default: all. */
  readonly to?: string | undefined;
  /** The maximum number of entries per page, from 1 to 1,000. Default 100. A page also ends after about 1 MiB. */
  readonly pageSize?: number | undefined;
}

/** A key with its value and version. */
export interface KeyValueEntry<Value = unknown> {
  readonly key: string;
  readonly value: Value;
  /**
   * Rises by 1 with each write, and never repeats for a key: a new entry begins above every version that a deleted key
   * has had. So it begins at 1 in a new map from which nothing was deleted.
   */
  readonly version: number;
  /** When the key expires, in milliseconds since 1970. Missing if it has no deadline. */
  readonly expiresAt?: number;
}

/** One page of a `scan`. It also ends after 1,000 expired keys that await removal, so it may be empty and have a `next`. */
export interface KeyValuePage {
  readonly entries: readonly KeyValueEntry[];
  /** The `from` of the next page; undefined if this is the last one. */
  readonly next: string | undefined;
}

/** The change that one command made to one key. */
export interface KeyValueChange {
  /**
   * The index of the command's log entry. A command makes at most one change to each key, after that key's expiry.
   */
  readonly index: number;
  readonly key: string;
  /** The new value; undefined if the key was deleted, or has expired. */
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
   * How many changes of log entry `upTo + 1` the answer also covers. The next query passes this as its `told`. Present
   * only if the query had `told`.
   */
  readonly told?: number;
  /**
   * For each of `changes`, its position among all changes of its log entry, counted from 1; 0 if no later change of
   * that entry matches the query. Present only if the query had `told`.
   */
  readonly places?: readonly number[];
  /** No key expires before this time. Missing if none has a deadline. */
  readonly firstDeadline?: number;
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

/** The most entries in a page of a scan. */
export const MAX_PAGE = 1_000;

/** The maximum length of a string that `append` produces, in UTF-16 units. */
export const MAX_STRING_LENGTH = 16 << 20;

/** The longest `ttlMs`: about 3,000 years, so that every deadline is a valid date. */
export const MAX_TTL_MS = 1e14;
