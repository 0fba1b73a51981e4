import type { Clock } from "../../../base/time/clock.ts";
import { unlessTransient } from "../../../cluster/client/call-errors.ts";
import type { Consistency } from "../../../cluster/client/protocol.ts";
import type { Batch, Runner, Work } from "../runner/runner.ts";
import type { Cursor, Needs, View } from "../store/protocol.ts";
import { BATCH_CALLS, type CallQueue, isLocal, type QueuedCall } from "./call-queue.ts";
import type { CommitFeed } from "./commit-feed.ts";
import type { Committer } from "./committer.ts";
import { ReceiptFilter } from "./receipt-filter.ts";
import type { Hold, StoreClient, Timeouts } from "./store-client.ts";
import type { TimerWatch } from "./timer-watch.ts";

/**
 * How a cycle ensures that its calls see the latest state:
 * - `certain`: no other executor can commit, so the runner has it.
 * - `read-first`: a linearizable read comes first, and only the calls that were made before it run.
 * - `check-after`: a local read comes first, which avoids most conflicts. The commit checks the version or, if the batch
 *   changes nothing, a linearizable read does.
 * - `snapshot`: the runner stays at the version that the replica holds for these calls. A linearizable read checks it
 *   afterwards, unless it came from one.
 */
type Freshness = "certain" | "read-first" | "check-after" | "snapshot";

/** What a batch takes from the store, apart from objects. */
export interface Prepared extends Pick<Work, "timers" | "dueBy" | "receipts"> {
  /** The number of the last call that it may run. */
  readonly lastCall: number;
}

export interface CacheSyncParts {
  readonly runner: Runner;
  readonly store: StoreClient;
  readonly clock: Clock;
  readonly queue: CallQueue;
  readonly timers: TimerWatch;
  readonly committer: Committer;
  readonly commitFeed: CommitFeed;
  /** See `ExecutorOptions.isAlone`. */
  readonly isAlone: (() => boolean) | undefined;
  readonly isReadOnly: boolean;
}

/**
 * Reads the store for an executor: keeps the runner's cache up to date, and knows for which calls it is fresh enough.
 *
 * A method that reads the store while it runs is interrupted if the version has changed, which beside a busy writer it always
 * has. A read-only executor cannot queue for the commit lease to prevent that. So after an interruption it has the replica
 * hold a snapshot, and runs all calls that are waiting then on that one.
 */
export class CacheSync {
  /** How many stored objects it has loaded. */
  loads = 0;
  /** The objects that the last batch needed and were not loaded. */
  missing: readonly Cursor[] = [];
  /** Whether it is waiting for another executor's commit lease to end. */
  awaitsLease = false;
  readonly #parts: CacheSyncParts;
  /** The calls up to this number were made before the runner was last known to have the latest state. */
  #current = 0;
  /** Whether the last batch has ended with an item that lacked an object or an answer. */
  #wasInterrupted = false;
  /** The calls up to this number were made before the last snapshot, and run on it. */
  #lastInSnapshot = 0;
  /** Only the sole owner has one, from its first call with an idempotency key on. */
  #filter: ReceiptFilter | undefined;

  constructor(parts: CacheSyncParts) {
    this.#parts = parts;
  }

  /** Brings the runner up to date, and reads what the next batch needs. The sole owner may need no read for that. */
  async prepare(): Promise<Prepared> {
    const { queue, timers } = this.#parts;
    const freshness = this.#freshness();
    const calls = queue.waiting.slice(0, BATCH_CALLS).filter(({ isSettled }) => !isSettled);
    const keys = calls.flatMap(({ idempotency }) => idempotency?.[0] ?? []);
    if (freshness === "certain") {
      this.#current = queue.last;
      if (timers.dueBy === undefined && this.missing.length + keys.length === 0) return this.#withoutRead(keys);
    }
    const objects = await this.#objectsFor(calls);
    const { refreshes, dueBy, classes } = timers;
    const filter = freshness === "certain" && keys.length > 0 ? this.#receiptFilter() : undefined;
    if (filter && dueBy === undefined && objects.length === 0 && keys.every((key) => filter.lacks(key)))
      return this.#withoutRead(keys);
    const scan = filter?.scanFrom !== undefined && { receiptKeysFrom: filter.scanFrom };
    const consistency = freshness === "read-first" && !queue.isEmpty ? "linearizable" : "local";
    const timeouts = queue.timeoutsOf(queue.waiting, dueBy !== undefined);
    const { last } = queue;
    const hold = freshness === "snapshot" ? "same" : this.#needsSnapshot ? "new" : undefined;
    const view = await this.#catchUp({ objects, receipts: keys, classes, dueBy, ...scan }, consistency, timeouts, hold);
    if (view.receiptKeys !== undefined) filter?.addPage(view.receiptKeys);
    if (hold === "new") this.#lastInSnapshot = last;
    this.missing = [];
    timers.refreshed(refreshes);
    return {
      lastCall: freshness === "check-after" ? queue.last : hold === "same" ? this.#lastInSnapshot : this.#current,
      timers: view.timers,
      dueBy: dueBy ?? 0,
      receipts: new Map(view.receipts.map((receipt, at) => [keys[at] as string, receipt])),
    };
  }

  /** Records what a batch has lacked, and the receipts that its commit will store. */
  ran({ missing, unanswered, effects }: Batch): void {
    this.#filter?.addEffects(effects);
    this.missing = missing;
    this.#wasInterrupted = missing.length > 0 || unanswered !== undefined;
  }

  /** Records that a commit was applied which was proposed after the calls up to this number were made. */
  committed(lastCall: number): void {
    this.#current = lastCall;
  }

  /** The position of the first call that may have seen a stale state; -1 if there is none. */
  firstStale(calls: readonly QueuedCall[]): number {
    return calls.findIndex((call) => call.number > this.#current && !isLocal(call));
  }

  /** Whether the runner has the latest state, by a linearizable read for these calls. If not, it catches up. */
  async isLatest(calls: readonly QueuedCall[]): Promise<boolean> {
    const { store, queue, timers } = this.#parts;
    const { last } = queue;
    const needs = { objects: [], receipts: [], classes: timers.classes, dueBy: undefined };
    const view = await store.view(needs, { consistency: "linearizable", timeoutMs: queue.timeoutFor(calls) });
    const isLatest = view.version === store.version;
    if (!isLatest) await this.#follow(view);
    this.#current = Math.max(this.#current, last);
    return isLatest;
  }

  /** @param keys idempotency keys that have no receipt. */
  #withoutRead(keys: readonly string[]): Prepared {
    return { lastCall: this.#current, timers: [], dueBy: 0, receipts: new Map(keys.map((key) => [key, null])) };
  }

  #receiptFilter(): ReceiptFilter {
    if (this.#filter === undefined || this.#filter.isFull) this.#filter = new ReceiptFilter();
    return this.#filter;
  }

  /** What the last batch has lacked, and then the objects of these calls, as far as the runner lacks them. */
  async #objectsFor(calls: readonly QueuedCall[]): Promise<readonly Cursor[]> {
    const names = new Set(calls.filter(({ isBuiltin }) => !isBuiltin).map(({ object }) => object));
    for (const [object] of this.missing) names.delete(object);
    const uncached = names.size === 0 ? [] : await this.#parts.runner.uncached([...names]);
    return [...this.missing, ...uncached].slice(0, BATCH_CALLS);
  }

  get #needsSnapshot(): boolean {
    return this.#wasInterrupted && this.#parts.isReadOnly && this.#parts.isAlone === undefined;
  }

  #freshness(): Freshness {
    const { isAlone, committer, queue } = this.#parts;
    if (isAlone !== undefined) return committer.standing === "clear" && isAlone() ? "certain" : "read-first";
    if ((queue.first?.number ?? Number.POSITIVE_INFINITY) <= this.#lastInSnapshot) return "snapshot";
    return queue.waiting.every((call) => call.isRead && !isLocal(call)) ? "read-first" : "check-after";
  }

  /** Applies other executors' commits. If this executor is queued, it continues until it holds the commit lease. */
  async #catchUp(needs: Needs, consistency: Consistency, timeouts: Timeouts, hold: Hold): Promise<View> {
    const { store, queue, clock, committer } = this.#parts;
    let last = 0;
    let view = await committer.readSettled(timeouts.timeoutMs, () => {
      last = queue.last;
      return store.view(needs, { consistency, timeoutMs: timeouts.timeoutMs() }, hold);
    });
    for (let holder = "", until = 0; ;) {
      const { commitLease: lease, index } = view;
      await this.#follow(view);
      if (consistency !== "local") this.#current = Math.max(this.#current, last);
      if (committer.standing !== "queued" || lease === undefined || lease[0] === store.id) return view;
      if (lease[0] !== holder) [holder, until] = [lease[0], clock.now() + lease[1]];
      const timeoutMs = Math.max(0, until - clock.now());
      timeouts.progress(timeoutMs);
      const options = { consistency: "local", minIndex: index + 1, timeoutMs } as const;
      this.awaitsLease = true;
      const next = await store
        .view({ ...needs, objects: [] }, options)
        .catch(unlessTransient)
        .finally(() => {
          this.awaitsLease = false;
        });
      timeouts.progress();
      // The holder may have died. The next commit ends its lease.
      if (next === undefined) return view;
      view = next;
    }
  }

  /** Passes a view on to the timers and the runner. */
  async #follow(view: View): Promise<void> {
    const { store, queue, timers, runner, commitFeed } = this.#parts;
    if (view.version !== store.version) {
      this.#filter = undefined;
      if (commitFeed.isComplete) commitFeed.committed(undefined);
    }
    store.moveTo(view);
    timers.read(view);
    for (const [, , rows, next] of view.pages) if (rows !== "" && next === null) this.loads++;
    if (view.changes?.length !== 0 || view.pages.length > 0) await queue.whilePaused(async () => runner.update(view));
  }
}
