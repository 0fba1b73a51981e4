/** What went wrong. {@link RaftError.outcome} says what became of the command. */
export type RaftErrorCode =
  /** The peer is not the leader, or no leader was found in time. Nothing was appended: try again. */
  | "ERR_NOT_LEADER"
  /** Too many calls are waiting; see the option `maxPendingBytes`. Nothing was appended: try again later. */
  | "ERR_OVERLOADED"
  /** The peer had the command when the call ended by a time-out, an abort or a crash. It may be applied, now or later. */
  | "ERR_UNKNOWN_OUTCOME"
  /** The command was appended, but another leader's entry was committed in its place. It will never be applied. */
  | "ERR_SUPERSEDED"
  /** `apply` or `query` of the state machine threw. For a command this is its result, and equal on every peer. */
  | "ERR_MACHINE_THREW"
  /** A call of the state machine did not return within `stuckMs`, and the peer's thread was ended. */
  | "ERR_MACHINE_STUCK"
  /** The client's session has expired, or was removed to make room. The next command opens another session. */
  | "ERR_SESSION_EXPIRED"
  /** The session belongs to another client, or the command's result is no longer kept. Nothing was carried out twice. */
  | "ERR_SESSION_CONFLICT"
  /** An earlier command of the session is missing, so this one was not applied. `Session` sends both again by itself. */
  | "ERR_SESSION_GAP"
  /** The changes after the requested index are no longer kept. `firstIndex` is the earliest one left. */
  | "ERR_COMPACTED"
  /** The position that a watch was to go on from is of another cluster, or this one has not come to it. */
  | "ERR_UNKNOWN_POSITION"
  /** A query was not answered in time, or a command reached no peer in time. */
  | "ERR_TIMEOUT"
  /** The signal was aborted before the command reached a peer. */
  | "ERR_ABORTED"
  /** The command or query cannot be encoded, or is larger than the limit. */
  | "ERR_INVALID_COMMAND"
  /** An option is misspelt or out of range; the message quotes it. */
  | "ERR_INVALID_OPTION"
  /** The cluster has no peer of this name. */
  | "ERR_UNKNOWN_PEER"
  /** The peer is not running. */
  | "ERR_PEER_DOWN"
  /** The peer died too often, or repeatedly at the same command, and is no longer restarted. */
  | "ERR_GIVEN_UP"
  /** The peer's thread hangs in native code and cannot be ended. */
  | "ERR_WEDGED"
  /** The module of the state machine is missing, exports no class, or failed while it was made. */
  | "ERR_MACHINE_MODULE"
  /** The supervisor, the peer or its thread has stopped. */
  | "ERR_STOPPED"
  /** A store is damaged: a checksum does not match, or records do not fit together. */
  | "ERR_STORAGE_CORRUPT"
  /** A store has disappeared, or belongs to another peer or cluster. */
  | "ERR_STORAGE_LOST"
  /** The disk is full. A running peer stops, and starts again by itself when there is room. */
  | "ERR_STORAGE_FULL"
  /** Reading or writing a file failed; see `cause`. */
  | "ERR_STORAGE_FAILED"
  /** Another supervisor has this directory open. */
  | "ERR_DIRECTORY_IN_USE"
  /** flotilla is part of a bundle, away from the files that its threads start from. */
  | "ERR_BUNDLED"
  /** A history of calls is invalid; the message says where. */
  | "ERR_INVALID_HISTORY";

/**
 * What became of a command. `not-applied`: it was not applied, and never will be. `applied`: it was applied, and the state
 * machine threw. `unknown`: it may have been applied, or may be applied later.
 */
export type Outcome = "not-applied" | "applied" | "unknown";

/** Further facts about a {@link RaftError}. */
export interface RaftErrorInfo {
  /** Default `not-applied`. */
  readonly outcome?: Outcome;
  readonly cause?: unknown;
  /** With `ERR_NOT_LEADER`: the leader, if the peer that refused knows it. */
  readonly leader?: string | undefined;
  /** With `ERR_COMPACTED`: the first index whose changes are kept. */
  readonly firstIndex?: number | undefined;
}

/**
 * The class of all errors that flotilla throws. The error of a call that fails after it was sent, or that exceeds
 * `maxPendingBytes`, has no stack: capturing one would take longer than the rest of the call, and not show the caller.
 */
export class RaftError extends Error {
  override readonly name = "RaftError";
  readonly code: RaftErrorCode;
  readonly outcome: Outcome;
  readonly leader: string | undefined;
  readonly firstIndex: number | undefined;

  constructor(code: RaftErrorCode, message: string, info: RaftErrorInfo = {}) {
    super(message, "cause" in info ? { cause: info.cause } : undefined);
    this.code = code;
    this.outcome = info.outcome ?? "not-applied";
    this.leader = info.leader;
    this.firstIndex = info.firstIndex;
  }
}

/** A condition that the algorithm relies on does not hold. The peer must stop, since going on could lose committed entries. */
export class InvariantError extends Error {
  override readonly name = "InvariantError";
}

/** @throws InvariantError unless `condition` holds. The message is created only then. */
export function invariant(condition: boolean, message: () => string): asserts condition {
  if (!condition) throw new InvariantError(message());
}
