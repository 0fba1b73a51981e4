import { RaftError, type RaftErrorCode, type RaftErrorInfo } from "../../base/errors/errors.ts";
import { withoutStack } from "../../base/errors/without-stack.ts";
import type { PeerId } from "../../raft/message.ts";
import type { Call } from "./call.ts";
import type { StallCause } from "./stall-cause.ts";

/** Creates the error of a call, without a stack: thousands of calls may fail at once. */
export function callError(code: RaftErrorCode, message: string, info?: RaftErrorInfo): RaftError {
  return withoutStack(() => new RaftError(code, message, info));
}

/** The error of a call that timed out. It names the cause of the stall, if that is known. */
export function late(code: RaftErrorCode, what: string, timeoutMs: number, stallCause: StallCause): RaftError {
  const message = `${what} within ${timeoutMs} ms`;
  if (stallCause === undefined) return callError(code, message);
  return callError(code, `${message}: ${stallCause.message}`, { cause: stallCause });
}

/** The part of a message in which {@link late} quotes the timeout. */
const WITHIN = /^((?:no answer|no leader|not delivered|not archived)[^:]*? within )\S+ ms/;

/**
 * Rewrites the error of a request that had part of a call's time, to quote the call's timeout. Other errors are
 * unchanged.
 */
export function restated(error: RaftError, timeoutMs: number): RaftError {
  const message = error.message.replace(WITHIN, (_, start) => `${start}${timeoutMs} ms`);
  if (message === error.message) return error;
  const { code, outcome, cause } = error;
  return callError(code, message, {
    outcome,
    ...(cause instanceof RaftError && { cause: restated(cause, timeoutMs) }),
  });
}

/** The error of a call whose deadline has passed, depending on how far it got. */
export function timedOut({ state, channel, refusal, options: { timeoutMs } }: Call, stallCause: StallCause): RaftError {
  if (state === "held" || refusal !== undefined)
    return late("ERR_TIMEOUT", "not delivered", timeoutMs, stallCause ?? refusal);
  const code = state === "sent" ? "ERR_TIMEOUT" : "ERR_NOT_LEADER";
  if (stallCause !== undefined) return late(code, "no answer", timeoutMs, stallCause);
  if (state !== "sent") return late(code, "no leader was found", timeoutMs, undefined);
  return late(code, channel === undefined ? "no answer" : `no answer from ${channel.peer}`, timeoutMs, undefined);
}

/** The refusal of a command's latest attempt, when an earlier attempt may have been applied. */
export function withUnknownOutcome(error: RaftError): RaftError {
  if (error.outcome !== "not-applied") return error;
  const { code, message, cause, leader } = error;
  return callError(code, message, { outcome: "unknown", leader, ...(cause === undefined ? {} : { cause }) });
}

/** The error of a call whose signal was aborted before a peer had it. */
export function aborted(signal: AbortSignal): RaftError {
  return callError("ERR_ABORTED", "the call was aborted", { cause: signal.reason });
}

/** Why the calls in flight on `peer` when its thread exited get no answer. It names the cause, if that is known. */
export function peerEnded(peer: PeerId, stallCause: StallCause): RaftError {
  const message = `${peer} ended before it answered`;
  if (stallCause === undefined) return callError("ERR_PEER_DOWN", message, { outcome: "unknown" });
  return callError("ERR_PEER_DOWN", `${message}: ${stallCause.message}`, { outcome: "unknown", cause: stallCause });
}

/** The error of a query that was in flight on `deaths` threads when they exited, the last of them `peer`'s. */
export function suspected(peer: PeerId, deaths: number): RaftError {
  const message =
    `${peer} ended before it answered. The query is not sent again: ${deaths} threads have ended while they had it, ` +
    "so it or a call beside it may be the cause. The crash events say why they ended";
  return callError("ERR_PEER_DOWN", message, { outcome: "unknown" });
}

/** The error of a call that ends without an answer, because of `cause`. */
export function abandoned({ isCommand, indeterminate, options }: Call, cause: RaftError): RaftError {
  if (options.pipeline !== undefined) return verdict(indeterminate > 0, cause);
  return isCommand && indeterminate > 0 ? unknownOutcome(cause, "") : cause;
}

/** The error of an idempotent command that ends without an answer, because of `cause`. */
export function verdict(isIndeterminate: boolean, cause: RaftError): RaftError {
  return isIndeterminate ? unknownOutcome(cause, ", but not twice") : cause;
}

function unknownOutcome(cause: RaftError, suffix: string): RaftError {
  const message = `${cause.message}; the command was sent and may or may not be applied${suffix}`;
  return callError("ERR_UNKNOWN_OUTCOME", message, { outcome: "unknown", cause });
}

/** The results of {@link explained}. */
const EXPLAINED = new WeakSet<RaftError>();

/** The error of a test's call that has timed out: it has an explanation after its message, and gets the caller's stack. */
export function explained({ code, message, outcome, cause }: RaftError, explanation: string): RaftError {
  const error = callError(code, `${message}. ${explanation}`, { outcome, ...(cause === undefined ? {} : { cause }) });
  EXPLAINED.add(error);
  return error;
}

/**
 * For `catch` on the promise that a caller gets: gives an error of the state machine, or an explained one, the stack of
 * the async functions that await the call. V8 finds them by following the promise, so nothing is captured until a call
 * has failed.
 *
 * All calls pass through this handler's promise, so they still settle in the order of their replies.
 */
export function withCallersStack(error: unknown): never {
  const needsStack = error instanceof RaftError && (error.code === "ERR_MACHINE_THREW" || EXPLAINED.has(error));
  if (needsStack) Error.captureStackTrace(error);
  throw error;
}

/** The reason behind an error of unknown outcome, or the error itself. */
export function causeOf(error: RaftError): RaftError {
  return error.code === "ERR_UNKNOWN_OUTCOME" && error.cause instanceof RaftError ? error.cause : error;
}

/** The first four mean that the cluster is unavailable or busy. Only a command fails with the last two. */
const TRANSIENT: ReadonlySet<RaftErrorCode> = new Set([
  "ERR_TIMEOUT",
  "ERR_NOT_LEADER",
  "ERR_PEER_DOWN",
  "ERR_OVERLOADED",
  "ERR_UNKNOWN_OUTCOME",
  "ERR_SESSION_EXPIRED",
]);

/** Whether a later attempt of a call may succeed. Whether a command may be repeated depends on its `outcome`. */
export function isTransient(error: unknown): error is RaftError {
  return error instanceof RaftError && TRANSIENT.has(error.code);
}

/** The messages with which etcd and its gRPC layer refuse a request for its size. */
const TOO_LARGE = /etcdserver: request is too large|grpc: received message larger than max/;

/** Whether etcd has refused a command for its size. */
export function isTooLarge({ code, message }: RaftError): boolean {
  return code === "ERR_STORAGE_FAILED" && TOO_LARGE.test(message);
}

/** For `catch`: ignores a transient error, and rethrows any other. */
export function unlessTransient(error: unknown): undefined {
  if (!isTransient(error)) throw error;
}
