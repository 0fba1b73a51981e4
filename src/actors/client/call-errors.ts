import { RaftError, type RaftErrorCode, type RaftErrorInfo } from "../../base/errors.ts";
import type { Thrown } from "../../machine/apply.ts";
import type { Treatment } from "./channel.ts";
import type { Trouble } from "./troubles.ts";
import type { WaitingCall } from "./waiting-call.ts";
import { withoutStack } from "./without-stack.ts";

// The errors of calls.

/** Creates the error of a call, without a stack: thousands of calls may fail at once. */
export function callError(code: RaftErrorCode, message: string, info?: RaftErrorInfo): RaftError {
  return withoutStack(() => new RaftError(code, message, info));
}

/** The error of a call whose time is over. It names the trouble, if there is one, and has it as its cause. */
export function late(code: RaftErrorCode, what: string, timeoutMs: number, trouble: Trouble): RaftError {
  const message = `${what} within ${timeoutMs} ms`;
  if (trouble === undefined) return callError(code, message);
  return callError(code, `${message}: ${trouble.message}`, { cause: trouble });
}

/** The part of a message in which {@link late} quotes the timeout. */
const WITHIN = /^((?:no answer|no leader|not delivered)[^:]*? within )\S+ ms/;

/** The error of a request that had a part of a call's time, with the timeout of that call. Other errors stay as they are. */
export function restated(error: RaftError, timeoutMs: number): RaftError {
  const message = error.message.replace(WITHIN, (_, start) => `${start}${timeoutMs} ms`);
  if (message === error.message) return error;
  const { code, outcome, cause } = error;
  return callError(code, message, {
    outcome,
    ...(cause instanceof RaftError && { cause: restated(cause, timeoutMs) }),
  });
}

/** The error of a call that had no answer in time: no leader was found, or the peer did not reply. */
export function timedOut({ channel, isLost, options }: WaitingCall, trouble: Trouble): RaftError {
  const { timeoutMs } = options;
  const code = isLost || channel !== undefined ? "ERR_TIMEOUT" : "ERR_NOT_LEADER";
  if (isLost || trouble !== undefined) return late(code, "no answer", timeoutMs, trouble);
  return late(
    code,
    channel === undefined ? "no leader was found" : `no answer from ${channel.peer}`,
    timeoutMs,
    undefined,
  );
}

/** Makes the outcome unknown if an earlier attempt may still be applied: the error is of the last attempt only. */
export function doubted(isIndeterminate: boolean, error: RaftError): RaftError {
  if (!isIndeterminate || error.outcome !== "not-applied") return error;
  const { code, message, cause, leader } = error;
  return callError(code, message, { outcome: "unknown", leader, ...(cause === undefined ? {} : { cause }) });
}

/** The error of a call whose signal was aborted before a peer had it. */
export function aborted(signal: AbortSignal): RaftError {
  return callError("ERR_ABORTED", "the call was aborted", { cause: signal.reason });
}

/** The error of a command that a peer had when the call ended because of `cause`. */
export function unknownOutcome(message: string, cause: RaftError): RaftError {
  const text = `${message}; the command was handed over and may or may not be applied`;
  return callError("ERR_UNKNOWN_OUTCOME", text, { outcome: "unknown", cause });
}

/** The error of a call for which the state machine threw. A command counts as applied then. */
export function machineThrew(kind: Treatment["kind"], threw: Thrown): RaftError {
  if (threw.refusal !== undefined) {
    const { code, outcome } = threw.refusal;
    return callError(code, threw.message, { outcome });
  }
  const cause = withoutStack(() => new Error(threw.message));
  cause.name = threw.name;
  if (threw.stack !== undefined) cause.stack = threw.stack;
  const outcome = kind === "propose" ? "applied" : "not-applied";
  return callError("ERR_MACHINE_THREW", `the state machine threw ${threw.name}: ${threw.message}`, {
    outcome,
    cause,
  });
}

// ---- commands of a session, which are sent several times

/** The error of a command that was given up because of `cause`. */
export function verdict(isIndeterminate: boolean, cause: RaftError): RaftError {
  if (!isIndeterminate) return cause;
  const message = `${cause.message}; the command was handed over and may or may not be applied, but not twice`;
  return callError("ERR_UNKNOWN_OUTCOME", message, { outcome: "unknown", cause });
}

/** The error of a command whose session has expired. */
export function expired(isIndeterminate: boolean, message: string): RaftError {
  return callError("ERR_SESSION_EXPIRED", message, { outcome: isIndeterminate ? "unknown" : "not-applied" });
}

/** The reason behind an error of unknown outcome, or the error itself. */
export function causeOf(error: RaftError): RaftError {
  return error.code === "ERR_UNKNOWN_OUTCOME" && error.cause instanceof RaftError ? error.cause : error;
}

/** The error of a command that was not delivered by its deadline. `error` is how its last attempt ended. */
export function overdue(timeoutMs: number, error: RaftError): RaftError {
  const cause = causeOf(error);
  // A gap in the sequence only means that the command had to be sent again.
  if (cause.code !== "ERR_SESSION_GAP") return cause;
  return callError("ERR_TIMEOUT", `not delivered within ${timeoutMs} ms: ${cause.message}`, { cause });
}
