import { type Outcome, RaftError, type RaftErrorCode } from "./errors.ts";
import { describeThrown, isError, isInstance, messageOf, unlessThrown } from "./thrown.ts";

/** A RaftError as plain data. Posting the error itself would lose its class and its fields. */
export interface ErrorData {
  readonly code: RaftErrorCode;
  readonly message: string;
  readonly outcome: Outcome;
  readonly leader?: string | undefined;
  readonly cause?: ErrorData | ForeignErrorData | undefined;
  /** The tag of the error or of one of its causes. */
  readonly tag?: ErrorTag;
}

/** The data of an error that is not a RaftError. */
interface ForeignErrorData {
  readonly name: string;
  readonly message: string;
  /** The code of a system error or a Node error. */
  readonly code?: string | number | undefined;
}

/** Tells apart errors of the same code, for the parts of flotilla that recover from them. Apps do not see it. */
export type ErrorTag =
  /** The object store has met a command of format 1. */
  | "needs-replay"
  /** The object store has met a snapshot of format 1, or of another state machine that keeps its state in memory. */
  | "needs-import"
  /** The state machine of format 1 has met a command of a later format. */
  | "is-upgraded"
  /** The state machine of format 1 has met a command of another state machine. */
  | "not-an-object"
  /** The log in etcd has commands of another version of the state machine, which no host runs. */
  | "no-former-host"
  /** The log has commands of another version of the state machine, and the message advises a snapshot. */
  | "needs-snapshot"
  /** A procedure has timed out while it waited for a peer to catch up. */
  | "peer-behind"
  /** LMDB's locks have failed to protect an operation. The store is intact. */
  | "locks-lost"
  /** A query has changed the field `state`. */
  | "query-wrote"
  /** `faults.disk` has made a write fail. */
  | "injected";

/** Not a symbol, which `sendThrown` and a worker's `error` event would drop. */
const TAG = "flotilla.errorTag";

/** Gives the error a tag, which is not printed with it. */
export function tagged<Tagged extends Error>(error: Tagged, tag: ErrorTag | undefined): Tagged {
  return tag === undefined ? error : Object.defineProperty(error, TAG, { value: tag });
}

/** The tag of an error, or else of its cause. It survives {@link errorData}. */
export function errorTagOf(error: unknown): ErrorTag | undefined {
  const own = unlessThrown(() => (error as { [TAG]?: ErrorTag } | undefined)?.[TAG]);
  if (typeof own === "string") return own;
  return isInstance(error, RaftError) ? errorTagOf(error.cause) : undefined;
}

/** Converts any thrown value to data. A value that is not a RaftError gets the code `otherwise`. */
export function errorData(error: unknown, otherwise: RaftErrorCode): ErrorData {
  const tag = errorTagOf(error);
  const withTag = tag && { tag };
  if (!isInstance(error, RaftError)) {
    const cause = foreignData(error);
    return { code: otherwise, message: cause.message, outcome: "unknown", cause, ...withTag };
  }
  const { code, message, outcome, leader, cause } = error;
  const causeData = isInstance(cause, RaftError) ? errorData(cause, code) : foreignData(cause);
  return { code, message, outcome, leader, cause: isError(cause) ? causeData : undefined, ...withTag };
}

function foreignData(error: unknown): ForeignErrorData {
  const { name, code } = describeThrown(error);
  return { name, message: messageOf(error), ...(code !== undefined && { code }) };
}

/** The inverse of {@link errorData}. */
export function fromErrorData({ code, message, outcome, leader, cause, tag }: ErrorData): RaftError {
  const withCause = cause && { cause: "outcome" in cause ? fromErrorData(cause) : foreign(cause) };
  return tagged(new RaftError(code, message, { outcome, leader, ...withCause }), tag);
}

function foreign({ name, message, code }: ForeignErrorData): Error {
  const error = new Error(message);
  error.name = name;
  return code === undefined ? error : Object.assign(error, { code });
}
