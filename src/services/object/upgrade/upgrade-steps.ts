import { type Clock, sleep } from "../../../base/time/clock.ts";
import { emptyContext } from "../common/async-context.ts";
import { OPEN_MS } from "../executor/executor.ts";
import type { FeatureHost } from "../executor/feature-host.ts";
import { ask } from "../executor/store-reads.ts";
import { HEAD, type Head, STORE_FORMAT, UPGRADE_STEP } from "../store/protocol.ts";

/** The pause after a step that could not be taken, in milliseconds. */
const RETRY_MS = 2_000;

/**
 * Records the format in the store, and builds the indexes of store/work/task-origins.ts and store/work/held-timers.ts, unless all that is
 * done. The first step must precede all other commands, since the recorded format decides what they store. It is enough for a
 * new or small store. `erase` relies on the index of origins, so that is complete when this resolves. The other steps follow in
 * the background, until the objects stop.
 * @throws the errors of `Session`, if a step that it awaits fails.
 */
export async function takeUpgradeSteps(
  { session, stopping: signal }: FeatureHost,
  { hasHeldIndex, isIndexingOrigins, openedBy = 0 }: Head,
  clock: Clock,
): Promise<void> {
  if (hasHeldIndex && !isIndexingOrigins && openedBy >= STORE_FORMAT) return;
  const limits = { signal, timeoutMs: OPEN_MS };
  const step = async () => (await session.propose<boolean>([UPGRADE_STEP, STORE_FORMAT], limits)).result;
  let isDone = await step();
  while (!isDone && (await ask<Head>(session, HEAD, limits)).isIndexingOrigins) isDone = await step();
  void emptyContext().runInAsyncScope(async () => {
    for (let pauseMs = 0; !isDone;) {
      await sleep(clock, pauseMs, signal);
      if (signal.aborted) return;
      try {
        isDone = await step();
        pauseMs = 0;
      } catch {
        pauseMs = RETRY_MS;
      }
    }
  });
}
