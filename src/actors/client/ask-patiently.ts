import { RaftError } from "../../base/errors.ts";
import { performance } from "../../timers.ts";
import { restated } from "./call-errors.ts";

/** A query fails after this many `ERR_PEER_DOWN`: it may be what the peers die of. */
const MAX_DEATHS = 3;

/** How long to wait for an answer, in milliseconds. */
export interface Patience {
  /** In total. */
  readonly timeoutMs: number;
  /** At the first attempt. It doubles with each further one. */
  readonly retryMs: number;
  /** At any attempt. */
  readonly longestMs: number;
}

/**
 * Asks a query until it is answered or the time is over. A query or its answer may be lost, and asking twice does no harm.
 * @param ask makes one attempt, for so many milliseconds.
 * @throws RaftError the error of the last attempt, which quotes the total time, or one that further attempts cannot mend.
 */
export async function askPatiently<Answer>(
  ask: (timeoutMs: number) => Promise<Answer>,
  { timeoutMs, retryMs: first, longestMs }: Patience,
): Promise<Answer> {
  const deadline = performance.now() + timeoutMs;
  let deaths = 0;
  for (let retryMs = first; ; retryMs = Math.min(longestMs, retryMs * 2)) {
    const left = Math.max(0, deadline - performance.now());
    const isLast = left <= retryMs;
    try {
      return await ask(isLast ? left : retryMs);
    } catch (error) {
      const isLate = error instanceof RaftError && (error.code === "ERR_TIMEOUT" || error.code === "ERR_NOT_LEADER");
      const isUnlucky = error instanceof RaftError && error.code === "ERR_PEER_DOWN" && ++deaths < MAX_DEATHS;
      if (isLast && isLate) throw restated(error, timeoutMs);
      if (isLast || !(isLate || isUnlucky)) throw error;
    }
  }
}
