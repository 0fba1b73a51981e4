import { RaftError } from "../../base/errors/errors.ts";
import { forgetAbort, whenAborted } from "../../base/time/abort.ts";
import { clearTimeout, setTimeout } from "../../timers.ts";

/** What {@link withStallLimit} gives to the work. */
export interface StallWatch {
  /** Aborted when the caller's signal is, and when the work is over or was abandoned. */
  readonly signal: AbortSignal;
  /** Restarts the limit. */
  readonly onProgress: () => void;
}

/**
 * Runs work on a disk that may hang. A process that waits for such a disk may not even die, so work that is abandoned
 * is aborted, but not awaited.
 * @param what the subject of the error's message, such as "reading the store at /data/p1".
 * @throws RaftError `ERR_STORAGE_FAILED` after `stallMs` without progress; whatever the work throws.
 */
export async function withStallLimit<Result>(
  what: string,
  stallMs: number,
  signal: AbortSignal | undefined,
  work: (watch: StallWatch) => Promise<Result>,
): Promise<Result> {
  const own = new AbortController();
  const abort = () => own.abort(signal?.reason);
  if (signal?.aborted) abort();
  whenAborted(signal, abort);
  let timer: NodeJS.Timeout | undefined;
  const stalled = new Promise<never>((_, reject) => {
    const message = `${what} has made no progress for ${stallMs} ms`;
    timer = setTimeout(() => reject(new RaftError("ERR_STORAGE_FAILED", message)), stallMs);
  });
  try {
    return await Promise.race([work({ signal: own.signal, onProgress: () => void timer?.refresh() }), stalled]);
  } finally {
    clearTimeout(timer);
    timer = undefined;
    forgetAbort(signal, abort);
    abort();
  }
}
