/** What went wrong. {@link RaftError.outcome} says whether the command was applied. */
export type RaftErrorCode =
  /** The peer is not the leader, or no leader was found in time. Nothing was appended, so it is safe to retry. */
  | "ERR_NOT_LEADER"
  /** Backpressure: too many calls are pending; see the option `maxPendingBytes`. Nothing was appended; retry later. */
  | "ERR_OVERLOADED"
  /**
   * The call timed out, was aborted or was cut short by a crash after a peer received the command. It may be applied,
   * now or later.
   */
  | "ERR_UNKNOWN_OUTCOME"
  /** The command was appended, but another leader's entry was committed in its place. It will never be applied. */
  | "ERR_SUPERSEDED"
  /** The state machine's `apply` or `query` threw. For a command, this is its result, and is the same on every peer. */
  | "ERR_MACHINE_THREW"
  /** A call into the state machine did not return within `stuckMs`, and the peer's thread was terminated. */
  | "ERR_MACHINE_STUCK"
  /** The client's session has expired or was evicted. The next command opens a new session. */
  | "ERR_SESSION_EXPIRED"
  /** The session belongs to another client, or the command's result is no longer kept. Nothing was applied twice. */
  | "ERR_SESSION_CONFLICT"
  /**
   * An earlier command of the session is missing, so this one was not applied. `Session` resends both automatically.
   */
  | "ERR_SESSION_GAP"
  /** The changes after the requested index are no longer kept. `firstIndex` is the earliest one left. */
  | "ERR_COMPACTED"
  /** The position to resume a watch from belongs to another cluster, or this cluster has not reached it. */
  | "ERR_UNKNOWN_POSITION"
  /** A query was not answered in time, or a command reached no peer in time. */
  | "ERR_TIMEOUT"
  /** The signal was aborted before the command reached a peer. */
  | "ERR_ABORTED"
  /** The command or query cannot be encoded, or is larger than the limit. */
  | "ERR_INVALID_COMMAND"
  /** A call to an object exceeds a stated limit, such as an object's size. It has changed nothing. */
  | "ERR_LIMIT_EXCEEDED"
  /** The idempotency key was used for the same method of the same object, with other arguments. */
  | "ERR_IDEMPOTENCY_CONFLICT"
  /** A call would give two objects the same key in a unique index. */
  | "ERR_DUPLICATE_KEY"
  /** The object of a `patch` does not exist. */
  | "ERR_NO_OBJECT"
  /** A path of a `patch` does not have its `before`. The patch has changed nothing. */
  | "ERR_PATCH_CONFLICT"
  /** The object of an `erase` has enqueued tasks that have neither ended nor been cancelled. Nothing was erased. */
  | "ERR_HAS_TASKS"
  /** An index is still being built, or some objects have duplicate or invalid keys. */
  | "ERR_INDEX_UNAVAILABLE"
  /** The objects were opened with `readOnly: true`, and the call or the start would change them. Nothing was changed. */
  | "ERR_READ_ONLY"
  /** An option is misspelt or out of range; the message quotes it. */
  | "ERR_INVALID_OPTION"
  /** The cluster has no peer of this name. */
  | "ERR_UNKNOWN_PEER"
  /** A change of membership or a transfer of leadership was refused. The message says why, and what to do. */
  | "ERR_MEMBERSHIP"
  /** The peer is not running. */
  | "ERR_PEER_DOWN"
  /** The peer crashed too often, or repeatedly on the same command. It is marked as failed and no longer restarted. */
  | "ERR_GIVEN_UP"
  /** The peer's thread is stuck in native code and cannot be terminated. */
  | "ERR_WEDGED"
  /** The state machine's module is missing or exports no class, or creating the state machine failed. */
  | "ERR_MACHINE_MODULE"
  /** The supervisor, the peer or its thread has stopped. */
  | "ERR_STOPPED"
  /** A store is corrupt: a checksum does not match, or its records are inconsistent. */
  | "ERR_STORAGE_CORRUPT"
  /**
   * Scrubbing found that a replica's state differs from the others'. The message says whether a majority agrees. Or a start
   * has left out a peer that would replay commands of other code.
   */
  | "ERR_DIVERGED"
  /** A store has disappeared, or belongs to another peer or cluster. */
  | "ERR_STORAGE_LOST"
  /** The disk is full. A running peer stops, and restarts automatically when space is available. */
  | "ERR_STORAGE_FULL"
  /** Reading or writing a file failed; see `cause`. */
  | "ERR_STORAGE_FAILED"
  /** Another supervisor has this directory open. */
  | "ERR_DIRECTORY_IN_USE"
  /** One of the `directories` is missing, unmarked, unreadable or hung. Its stores may be intact. */
  | "ERR_DIRECTORY_ABSENT"
  /** The archive holds another history than the directory, or another cluster has taken it over. */
  | "ERR_ARCHIVE_MISMATCH"
  /** The archive cannot be reached, read or written; see `cause`. */
  | "ERR_ARCHIVE_FAILED"
  /** flotilla was bundled, and cannot find the files that its threads start from, or start a child process. */
  | "ERR_BUNDLED"
  /** Only a warning: the etcd server has refused a TLS connection. The message says why. */
  | "ERR_TLS_REFUSED"
  /** A warning about a snapshot in etcd's format: etcd cannot verify a password in it, or it lacks leases. */
  | "ERR_ETCD_SNAPSHOT"
  /** Only a warning: the function of an `outbox` has thrown, and is called again; see `cause`. */
  | "ERR_OUTBOX_THREW"
  /** A history of calls is invalid; the message says where. */
  | "ERR_INVALID_HISTORY";

/**
 * The outcome of a failed command. `not-applied`: it was not applied, and never will be. `applied`: it was applied, and
 * the state machine threw. `unknown`: it may have been applied, or may be applied later.
 */
export type Outcome = "not-applied" | "applied" | "unknown";

/** Optional details of a {@link RaftError}. */
export interface RaftErrorInfo {
  /** Default `not-applied`. */
  readonly outcome?: Outcome;
  readonly cause?: unknown;
  /** With `ERR_NOT_LEADER`: the leader, if the peer that refused knows it. */
  readonly leader?: string | undefined;
  /** With `ERR_COMPACTED`: the first index whose changes are kept. */
  readonly firstIndex?: number | undefined;
  /** With `ERR_INDEX_UNAVAILABLE`: the first ten objects whose keys are duplicate or invalid. Absent during a build. */
  readonly objects?: readonly KeyProblem[] | undefined;
}

/** An object that does not fit an index. It has either `other` or `problem`. */
export interface KeyProblem {
  readonly id: string;
  /** The id of the object that holds the same key in a unique index. */
  readonly other?: string;
  /** Why its values cannot be a key. */
  readonly problem?: string;
}

/**
 * An operational error, identified by its `code`. Not everything that flotilla throws is a `RaftError`: misuse of an
 * API can throw a `TypeError` or `RangeError`, a broken invariant throws an {@link InvariantError}, and a method of a
 * replicated object rejects with whatever it threw.
 *
 * The error of a call that fails after it was sent, or that exceeds `maxPendingBytes`, has no stack trace: capturing
 * one would take longer than the rest of the call. The exception is `ERR_MACHINE_THREW`, whose stack shows the async
 * functions that await the call. Its `cause` has the stack within the state machine, and the plain fields of what that
 * threw, such as `code`.
 */
export class RaftError extends Error {
  override readonly name = "RaftError";
  readonly code: RaftErrorCode;
  readonly outcome: Outcome;
  readonly leader: string | undefined;
  readonly firstIndex: number | undefined;
  /** See {@link RaftErrorInfo.objects}. */
  declare readonly objects?: readonly KeyProblem[];

  constructor(code: RaftErrorCode, message: string, info: RaftErrorInfo = {}) {
    super(message, "cause" in info ? { cause: info.cause } : undefined);
    this.code = code;
    this.outcome = info.outcome ?? "not-applied";
    this.leader = info.leader;
    this.firstIndex = info.firstIndex;
    if (info.objects !== undefined) this.objects = info.objects;
  }
}

/** Receives a warning. */
export type Warn = (warning: RaftError) => void;

/** An invariant of the algorithm was violated. The peer must stop, since continuing could lose committed entries. */
export class InvariantError extends Error {
  override readonly name = "InvariantError";
}

/** @throws InvariantError unless `condition` holds. The message is built only on failure. */
export function invariant(condition: boolean, message: () => string): asserts condition {
  if (!condition) throw new InvariantError(message());
}
