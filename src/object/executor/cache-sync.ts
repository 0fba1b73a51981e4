import type { Clock } from "../../base/clock.ts";
import { unlessTransient } from "../../client/call-errors.ts";
import type { Consistency } from "../../client/protocol.ts";
import type { Runner } from "../runner/runner.ts";
import type { Needs, View } from "../store/protocol.ts";
import { type Call, type CallQueue, isLocal } from "./call-queue.ts";
import type { CommitFeed } from "./commit-feed.ts";
import type { Committer } from "./committer.ts";
import type { Prefetcher } from "./prefetcher.ts";
import type { StoreClient, Timeouts } from "./store-client.ts";
import type { TimerWatch } from "./timer-watch.ts";

/**
 * How a cycle ensures that its calls see the latest state:
 * - `certain`: no other executor can commit, so the runner has it.
 * - `read-first`: a linearizable read comes first, and only the calls that were made before it run.
 * - `check-after`: a local read comes first, which avoids most conflicts. The commit checks the version or, if the batch
 *   changes nothing, a linearizable read does.
 */
type Freshness = "certain" | "read-first" | "check-after";

export interface CacheSyncParts {
  readonly runner: Runner;
  readonly store: StoreClient;
  readonly clock: Clock;
  readonly queue: CallQueue;
  readonly timers: TimerWatch;
  readonly committer: Committer;
  readonly prefetcher: Prefetcher;
  readonly commitFeed: CommitFeed;
  /** See `ExecutorOptions.isAlone`. */
  readonly isAlone: (() => boolean) | undefined;
}

/** Reads the store for an executor: keeps the runner's cache up to date, and knows for which calls it is fresh enough. */
export class CacheSync {
  /** How many stored objects it has loaded. */
  loads = 0;
  readonly #parts: CacheSyncParts;
  /** The calls up to this number were made before the runner was last known to have the latest state. */
  #current = 0;
  /** Whether executors were queued for the commit lease at the last read. Their commits would outdate a prefetch. */
  #isContended = false;

  constructor(parts: CacheSyncParts) {
    this.#parts = parts;
  }

  /**
   * Brings the runner up to date, and reads what the next batch needs, unless that was prefetched.
   * @returns the number of the last call that the batch may run.
   */
  async prepare(): Promise<number> {
    const { queue, timers, prefetcher, committer } = this.#parts;
    const freshness = this.#freshness();
    const { refreshes, dueBy } = timers;
    if (freshness === "certain") this.#current = queue.last;
    if (freshness === "certain" && dueBy === undefined && !prefetcher.hasNeeds) return queue.last;
    const covered = prefetcher.coveredCalls(dueBy !== undefined);
    if (covered !== undefined && freshness !== "read-first" && committer.standing === "clear") return covered;
    prefetcher.clear();
    const request = prefetcher.request(await prefetcher.uncached(), timers.dueBy);
    const consistency = freshness === "read-first" && !queue.isEmpty ? "linearizable" : "local";
    const timeouts = queue.timeoutsOf(queue.waiting, request.needs.dueBy !== undefined);
    prefetcher.add(request, await this.#catchUp(request.needs, consistency, timeouts));
    timers.refreshed(refreshes);
    return freshness === "check-after" ? queue.last : this.#current;
  }

  /** Reads for the queued calls while a commit is in flight. @param onAnswer called if that has fetched anything. */
  async prefetch(onAnswer: () => void): Promise<void> {
    const { timers, prefetcher } = this.#parts;
    if (this.#isContended) return;
    const { refreshes } = timers;
    try {
      await prefetcher.prefetch((view) => {
        timers.refreshed(refreshes);
        onAnswer();
        return this.#absorb({ ...view, changes: [] });
      });
    } catch {
      // The next cycle reads for itself, and reports the error.
    }
  }

  /** Records that a commit was applied which was proposed after the calls up to this number were made. */
  committed(lastCall: number): void {
    this.#current = lastCall;
  }

  /** The position of the first call that may have seen a stale state; -1 if there is none. */
  firstStale(calls: readonly Call[]): number {
    return calls.findIndex((call) => call.number > this.#current && !isLocal(call));
  }

  /** Whether the runner has the latest state, by a linearizable read for these calls. If not, it catches up. */
  async isLatest(calls: readonly Call[]): Promise<boolean> {
    const { store, queue, timers } = this.#parts;
    const { last } = queue;
    const needs = { objects: [], receipts: [], classes: timers.classes, dueBy: undefined };
    const view = await store.view(needs, { consistency: "linearizable", timeoutMs: queue.timeoutFor(calls) });
    const isLatest = view.version === store.version;
    if (!isLatest) await this.#follow(view);
    this.#current = Math.max(this.#current, last);
    return isLatest;
  }

  #freshness(): Freshness {
    const { isAlone, committer, queue } = this.#parts;
    if (isAlone !== undefined) return committer.standing === "clear" && isAlone() ? "certain" : "read-first";
    return queue.waiting.every((call) => call.isRead && !isLocal(call)) ? "read-first" : "check-after";
  }

  /** Applies other executors' commits. If this executor is queued, it continues until it holds the commit lease. */
  async #catchUp(needs: Needs, consistency: Consistency, timeouts: Timeouts): Promise<View> {
    const { store, queue, clock, committer } = this.#parts;
    let last = 0;
    let view = await committer.readSettled(timeouts.timeoutMs, () => {
      last = queue.last;
      return store.view(needs, { consistency, timeoutMs: timeouts.timeoutMs() });
    });
    for (let holder = "", until = 0; ; ) {
      const { turn: lease, index } = view;
      await this.#follow(view);
      if (consistency !== "local") this.#current = Math.max(this.#current, last);
      if (committer.standing !== "queued" || lease === undefined || lease[0] === store.id) return view;
      if (lease[0] !== holder) [holder, until] = [lease[0], clock.now() + lease[1]];
      const timeoutMs = Math.max(0, until - clock.now());
      timeouts.progress(timeoutMs);
      const options = { consistency: "local", minIndex: index + 1, timeoutMs } as const;
      const next = await store.view({ ...needs, objects: [] }, options).catch(unlessTransient);
      timeouts.progress();
      // The holder may have died. The next commit ends its lease.
      if (next === undefined) return view;
      view = next;
    }
  }

  async #follow(view: View): Promise<void> {
    const { store, queue, prefetcher, commitFeed } = this.#parts;
    prefetcher.clear();
    if (view.version !== store.version && commitFeed.isComplete) commitFeed.committed(undefined);
    store.moveTo(view);
    this.#isContended = view.turn !== undefined;
    await queue.whilePaused(() => this.#absorb(view));
  }

  /** Passes a view on to the timers and the runner. */
  async #absorb(view: View): Promise<void> {
    const { timers, runner } = this.#parts;
    timers.read(view);
    for (const [, , rows, next] of view.pages) if (rows !== "" && next === null) this.loads++;
    if (view.changes?.length !== 0 || view.pages.length > 0) await runner.update(view);
  }
}
