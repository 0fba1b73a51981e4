import type { Clock } from "../../base/clock.ts";
import { MAX_REACH } from "../common/limits.ts";
import type { Outcome, Runner } from "../runner/runner.ts";
import type { Cursor, RowPage } from "../store/protocol.ts";
import { BATCH_CALLS, type Call, type CallQueue, isLocal } from "./call-queue.ts";
import type { StoreClient } from "./store-client.ts";

/** How long a local read waits in the queue before it is answered from the committed state. */
const PEEK_MS = 20;
/** A local read that has waited this long loads its objects separately, bypassing the cache. */
const ASIDE_MS = 100;
/** The timeout of each request. The reads are retried afterwards. */
const TIMEOUT_MS = 1_000;

export interface EarlyReadsOptions {
  readonly runner: Runner;
  readonly store: StoreClient;
  readonly queue: CallQueue;
  readonly clock: Clock;
  /** Called if the runner has failed while it ran these calls. */
  readonly onError: (error: unknown, calls: readonly Call[]) => void;
}

/** Answers queued reads while the executor waits for the cluster. */
export class EarlyReads {
  readonly #options: EarlyReadsOptions;
  #cancelPeek: (() => void) | undefined;

  constructor(options: EarlyReadsOptions) {
    this.#options = options;
  }

  /**
   * Answers the reads at the head of the queue, up to the first that uses anything that the batch in flight has changed.
   * The runner must have the latest state, and that batch must be on its way to the store.
   */
  async answerLeading(): Promise<void> {
    const { runner, queue, onError } = this.#options;
    const calls = queue.leadingReads(BATCH_CALLS);
    try {
      if (calls.length > 0) queue.release(calls, await runner.peek(calls, "unchanged"));
    } catch (error) {
      onError(error, calls);
    }
  }

  /** Answers the local reads that are still waiting a moment from now. They need not follow earlier calls. */
  answerLocalSoon(): void {
    this.#cancelPeek ??= this.#options.clock.after(PEEK_MS, () => void this.#answerLocal());
  }

  stop(): void {
    this.#cancelPeek?.();
  }

  async #answerLocal(): Promise<void> {
    const { runner, store, queue, clock, onError } = this.#options;
    const reads = () => queue.unsettled().filter(isLocal);
    let calls = reads();
    try {
      if (calls.length > 0) queue.release(calls, await runner.peek(calls, "committed"));
      calls = reads().filter(({ submittedAt }) => clock.now() - submittedAt >= ASIDE_MS);
      if (calls.length > 0) queue.release(calls, await readAside(calls, runner, store));
    } catch (error) {
      onError(error, calls);
    }
    this.#cancelPeek = undefined;
    if (reads().length > 0) this.answerLocalSoon();
  }
}

/**
 * Runs local reads whose objects are not loaded, or have been replaced by the batch in flight. The objects are loaded
 * from the local replica for these reads alone, at the version that the cache has.
 * @returns the outcomes of a prefix of the calls; none if the version has changed, or the first call was settled meanwhile.
 */
async function readAside(calls: readonly Call[], runner: Runner, store: StoreClient): Promise<readonly Outcome[]> {
  const { version } = store;
  const pages: RowPage[] = [];
  for (let round = 0; round <= MAX_REACH && !calls[0]?.isSettled; round++) {
    const { outcomes, missing } = await runner.runAside(calls, pages);
    if (store.version !== version) break;
    if (outcomes.length > 0 || missing.length === 0) return outcomes;
    for (let cursors: readonly Cursor[] = missing; cursors.length > 0; ) {
      const read = await store.pagesOf(cursors, TIMEOUT_MS);
      if (read === undefined || store.version !== version) return [];
      pages.push(...read);
      const continued = read.flatMap(([object, , , next]): Cursor[] => (next === null ? [] : [[object, next]]));
      cursors = [...continued, ...cursors.slice(read.length)];
    }
  }
  return [];
}
