import { type Clock, sleep } from "../../../base/time/clock.ts";
import type { QueryOptions } from "../../../cluster/client/call-options.ts";
import { sweepPauseMs } from "../events/retention.ts";
import { type CommitFeed, ERASURES, NEW_HISTORY } from "../executor/commit-feed.ts";
import type { FeatureHost } from "../executor/feature-host.ts";
import { ask } from "../executor/store-reads.ts";
import { type HistoryStatus, SWEEP_HISTORY, type SweepHistory } from "../store/history/format.ts";
import { HEAD, type Head, HISTORY_STATUS } from "../store/protocol.ts";

/** How long a sweep waits for further erasures. It scans all retained events once, however many erasures it serves. */
const BATCH_MS = 100;

/**
 * Removes the rows of everything that was erased, dropped or expired when it was called. The steps are commands, so any
 * number of processes may do this, and any can continue after a kill.
 * @returns the status afterwards; undefined if the store has no history.
 * @throws as `Session` does.
 */
export async function removeHidden(
  session: FeatureHost["session"],
  clock: Clock,
  { consistency, ...limits }: Pick<QueryOptions, "signal" | "timeoutMs" | "consistency">,
): Promise<HistoryStatus | undefined> {
  const options = { ...limits, ...(consistency && { consistency }) };
  if ((await ask<Head>(session, HEAD, options)).history === undefined) return undefined;
  const now = clock.wall();
  let status = await ask<HistoryStatus>(session, HISTORY_STATUS, options);
  const { erasures } = status;
  // A restore of etcd may take erasures back.
  while (status.finished < Math.min(erasures, status.erasures) || (status.nextExpiry ?? now + 1) <= now)
    ({ result: status } = await session.propose<HistoryStatus>([SWEEP_HISTORY, now] satisfies SweepHistory, limits));
  return status;
}

/**
 * Runs {@link removeHidden} periodically, and soon after each erasure of this process, until the objects stop. It never rejects.
 * @param hasHistory whether the store has any. If not, it sends nothing before this process commits an entry.
 */
export async function runSweeps(
  { session, stopping: signal }: FeatureHost,
  feed: CommitFeed,
  hasHistory: boolean,
): Promise<void> {
  let pause = new AbortController();
  let isNeeded = hasHistory;
  const onCommit = (topic?: string) => {
    if (topic === ERASURES || (topic === NEW_HISTORY && !isNeeded)) pause.abort();
  };
  void feed.follow(onCommit, signal)?.then(() => pause.abort());
  if (!isNeeded && !signal.aborted) await new Promise((resolve) => pause.signal.addEventListener("abort", resolve));
  isNeeded = true;
  while (!signal.aborted) {
    pause = new AbortController();
    const status = await removeHidden(session, feed.clock, { signal, consistency: "local" }).catch(() => undefined);
    const keepMs = Math.min(...(status?.logs.map((log) => log.keepMs ?? Number.POSITIVE_INFINITY) ?? [0]));
    await sleep(feed.clock, sweepPauseMs(keepMs), pause.signal);
    if (pause.signal.aborted) await sleep(feed.clock, BATCH_MS, signal);
  }
}
