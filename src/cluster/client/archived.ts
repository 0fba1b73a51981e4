import { type ErrorData, fromErrorData } from "../../base/errors/error-data.ts";
import { RaftError } from "../../base/errors/errors.ts";
import { strictOptions } from "../../base/options/option-names.ts";
import { forgetAbort, whenAborted } from "../../base/time/abort.ts";
import { clearTimeout, performance, setTimeout } from "../../timers.ts";
import { aborted, late } from "./call-errors.ts";
import { WAIT_NAMES } from "./call-options.ts";
import type { StallCause } from "./stall-cause.ts";

/** The options of `archived`. */
export interface ArchivedOptions {
  /** How long to wait, in milliseconds, or Infinity. The commands are still sent after a timeout. Default 30,000. */
  readonly timeoutMs?: number;
  /** Ends the wait with `ERR_ABORTED`. The commands are still sent. */
  readonly signal?: AbortSignal;
}

/** {@link ArchivedOptions} that have been checked. */
export interface ArchiveRequest extends ArchivedOptions {
  readonly timeoutMs: number;
  /** Whether it resolves at once if the archive lacks nothing. By default it then looks for a takeover. */
  readonly onlyIfBehind?: boolean;
}

/** The answer of the thread that runs the archiver. It is false if the time is up. */
export interface ArchiveAnswer {
  readonly isArchived: boolean;
  readonly lastFailure?: ErrorData | undefined;
}

/** Asks that thread. @param remainingMs returns how long it may wait from now; undefined for no limit. */
export type AskArchiver = (
  remainingMs: () => number | undefined,
  signal: AbortSignal,
  onlyIfBehind: boolean,
) => Promise<ArchiveAnswer>;

const ARCHIVED = strictOptions<ArchivedOptions>("archived: ", WAIT_NAMES);
const TIMEOUT_MS = 30_000;
/** The archiver's thread reports a timeout, since it knows the reason. This is how long its report may take. */
const GRACE_MS = 500;

/** Validates the options, and fills in the default. @throws RaftError `ERR_INVALID_OPTION`, `ERR_ABORTED` */
export function parseArchivedOptions(options: ArchivedOptions): ArchiveRequest {
  ARCHIVED.check(options);
  const { timeoutMs = TIMEOUT_MS, signal } = options;
  if (!signal) return { timeoutMs };
  if (signal.aborted) throw aborted(signal);
  return { timeoutMs, signal };
}

/**
 * Implements `archived`, and ends in time even if nobody answers.
 * @param stallCause the reason for a timeout, if the archiver names none.
 */
export async function waitArchived(
  { timeoutMs, signal, onlyIfBehind = false }: ArchiveRequest,
  ask: AskArchiver,
  stallCause: () => StallCause,
): Promise<void> {
  if (signal?.aborted) throw aborted(signal);
  const deadline = performance.now() + timeoutMs;
  const answer = Promise.withResolvers<ArchiveAnswer>();
  const over = new AbortController();
  const onAbort = () => answer.reject(aborted(signal as AbortSignal));
  whenAborted(signal, onAbort);
  const timer = setTimeout(() => answer.resolve({ isArchived: false }), timeoutMs + GRACE_MS);
  const remainingMs = () => (Number.isFinite(timeoutMs) ? Math.max(0, deadline - performance.now()) : undefined);
  try {
    ask(remainingMs, over.signal, onlyIfBehind).then(answer.resolve, answer.reject);
    const { isArchived, lastFailure } = await answer.promise;
    if (isArchived) return;
    const cause = lastFailure === undefined ? stallCause() : fromErrorData(lastFailure);
    throw late("ERR_TIMEOUT", "not archived", timeoutMs, cause);
  } finally {
    clearTimeout(timer);
    forgetAbort(signal, onAbort);
    over.abort();
  }
}

/** The error of `archived` if there is no archive. */
export function noArchive(reason = "the cluster was started without the option archive"): RaftError {
  return new RaftError("ERR_INVALID_OPTION", `archived: ${reason}`);
}

/** Whether this is the reason for which a cluster ends when another takes its archive over. */
export function isMismatch(error: unknown): error is RaftError {
  return error instanceof RaftError && error.code === "ERR_ARCHIVE_MISMATCH";
}

/** The error of `archived` in a cluster that has ended for this reason. */
export function afterEnd(stopReason: RaftError): RaftError {
  return isMismatch(stopReason.cause) ? stopReason.cause : stopReason;
}
