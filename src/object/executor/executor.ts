import { type Clock, sleep } from "../../base/clock.ts";
import { invariant, RaftError } from "../../base/errors.ts";
import { DEFAULT_OPTIONS } from "../../client/call.ts";
import { isTransient, unlessTransient } from "../../client/call-errors.ts";
import type { Consistency } from "../../client/protocol.ts";
import type { StallCause } from "../../client/stall-cause.ts";
import { emptyContext } from "../common/async-context.ts";
import { type Batch, type Outcome, type Runner, RunnerLost, timerName, type Work } from "../runner/runner.ts";
import {
  type Cursor,
  type Effect,
  type FindQuery,
  FREE_KEYS_FORMAT,
  type KeyedTimer,
  type Needs,
  REQUIRE_FREE,
  type Version,
  type View,
} from "../store/protocol.ts";
import { BATCH_CALLS, type Call, CallQueue, isLocal } from "./call-queue.ts";
import { CommitFeed } from "./commit-feed.ts";
import { DirectLeases } from "./direct-leases.ts";
import { EarlyReads } from "./early-reads.ts";
import { Prefetcher } from "./prefetcher.ts";
import { notApplied, type StoreClient, type Timeouts } from "./store-client.ts";
import type { WatchedSession } from "./store-watch.ts";
import { TimerWatch } from "./timer-watch.ts";

/** Reads need no I/O, so a loop of them would starve the event loop. The executor yields after this long. */
const YIELD_MS = 2;
/** The base duration of the commit lease that an executor requests; twice the duration of its last attempt is added. */
const COMMIT_LEASE_MS = 250;
/** The delay before retrying a failed request. */
const RETRY_MS = 10;
/** The timeout of each request while opening; the peers may have a long log to apply first. */
export const OPEN_MS = 60_000;

/** Calls fail once the runner's thread has died this many times in a row before it could run them. */
const MAX_LOSSES = 3;

const NOT_RUN: Batch = {
  outcomes: [],
  independent: [],
  effects: [],
  missing: [],
  unanswered: undefined,
  assumed: [],
  assumedKeys: [],
  loads: 0,
  evictions: 0,
  warnings: [],
};

/**
 * What the store may hold of this executor, between two requests:
 * - `clear`: nothing.
 * - `queued`: a place in the queue for the commit lease, since its last commit had a conflict.
 * - `indeterminate`: such a place, staged parts, or a commit that is applied without this executor's knowledge.
 */
type Standing = "clear" | "queued" | "indeterminate";

/**
 * How a cycle ensures that its calls see the latest state:
 * - `certain`: no other executor can commit, so the runner has it.
 * - `read-first`: a linearizable read comes first, and only the calls that were made before it run.
 * - `check-after`: a local read comes first, which avoids most conflicts. The commit checks the version or, if the batch
 *   changes nothing, a linearizable read does.
 */
type Freshness = "certain" | "read-first" | "check-after";

/** An executor's counters: calls by their outcome, conflicts, and objects that were loaded and evicted. */
export type Tally = Readonly<Record<"ok" | "failed" | "conflicts" | "loads" | "evictions", number>>;

export interface ExecutorOptions {
  readonly runner: Runner;
  readonly store: StoreClient;
  /** The session of `store`, through which it learns of other executors' timers. */
  readonly session: WatchedSession;
  readonly clock: Clock;
  /** The classes whose timers this executor runs. */
  readonly timerClasses: readonly string[];
  /** Called with each timer that has thrown, once its failure is committed. */
  readonly onTimerFailure?: (timer: KeyedTimer) => void;
  /** Called with the runner's warnings for the logger. */
  readonly onWarning?: (warning: RaftError) => void;
  readonly maxPendingBytes: number;
  /** Whether no other executor can commit right now. Undefined if the store is shared. */
  readonly isAlone: (() => boolean) | undefined;
  /** Why the cluster is currently not responding, for the errors of calls that time out. */
  readonly stallCause?: () => StallCause;
}

/**
 * Runs an app's calls and the timers that are due, and commits their effects. It repeats one cycle: bring the cached
 * objects up to date and read what the work needs, run it as a batch, commit the batch, release the outcomes. While the
 * commit is in flight, it prefetches for the next batch, which then needs no read.
 *
 * Invariants:
 * - At most one commit is in flight. Apart from that commit, the runner has the committed state at `store.version`.
 * - A commit applies only if the store still has that version. After a conflict, its calls and timers run again.
 * - An outcome is released once the state that the call saw is committed, and was the latest at some point after the
 *   call was made. Calls are therefore strictly serializable.
 * - Calls run in order. Only the sole owner of a store releases a read before the commit of earlier calls, and only if
 *   those have changed nothing that the read has used.
 */
export class Executor {
  readonly commitFeed: CommitFeed;
  /** Undefined if the store is shared. */
  readonly directLeases: DirectLeases | undefined;
  readonly #options: ExecutorOptions;
  readonly #runner: Runner;
  readonly #store: StoreClient;
  readonly #clock: Clock;
  readonly #queue: CallQueue;
  readonly #timers: TimerWatch;
  readonly #stopping = new AbortController();
  readonly #prefetcher: Prefetcher;
  readonly #earlyReads: EarlyReads;
  /** The commit in flight. It is final if only a failure can make its calls run again. */
  #inFlight: { isFinal: boolean } | undefined;
  #willWorkAhead = false;
  /** Whether executors were queued for the commit lease at the last read. Their commits would outdate a prefetch. */
  #isContended = false;
  #standing: Standing;
  /** The calls up to this number were made before the runner was last known to have the latest state. */
  #current = 0;
  /** The time from the start of the last batch to the end of its commit, if that commit had a conflict. */
  #attemptMs = 0;
  /** How many times the runner's thread has died since it last ran a batch, with no call identified as the cause. */
  #losses = 0;
  #wake: (() => void) | undefined;
  #yieldedAt = 0;
  /** How many times `refresh` was called, and how many of those calls were followed by a read. */
  #refreshes = 0;
  #refreshed = 0;
  readonly #counts = { conflicts: 0, loads: 0, evictions: 0 };
  /** Why calls are no longer accepted. */
  #stopReason: RaftError | undefined;
  #stopped: Promise<void> | undefined;
  /** See `Head.heir`. It is known once `open` has resolved. */
  heir: string | undefined;

  constructor(options: ExecutorOptions) {
    this.#options = options;
    this.#runner = options.runner;
    this.#store = options.store;
    this.#clock = options.clock;
    this.commitFeed = new CommitFeed(options.isAlone !== undefined, options.clock);
    this.directLeases = options.isAlone && new DirectLeases();
    this.#queue = new CallQueue(options.clock, options.maxPendingBytes, options.stallCause);
    const { timerClasses, clock, onTimerFailure = () => {} } = options;
    this.#timers = new TimerWatch(timerClasses, clock, onTimerFailure);
    const [runner, store, queue] = [this.#runner, this.#store, this.#queue];
    this.#prefetcher = new Prefetcher(runner, store, queue, this.#timers);
    const onError = (error: unknown, calls: readonly Call[]) => this.#blame(error, [], calls);
    this.#earlyReads = new EarlyReads({ runner, store, queue, clock, onError });
    // The directory's last owner may have left a commit lease or staged parts.
    this.#standing = options.isAlone === undefined ? "clear" : "indeterminate";
  }

  /** Finds the store's version, and starts serving calls and timers. @throws RaftError as `Session` does. */
  async open(): Promise<void> {
    if (this.#standing === "indeterminate") await this.#leaveQueue(OPEN_MS);
    const head = await this.#store.head(this.#timers.classes, { consistency: "linearizable", timeoutMs: OPEN_MS });
    this.#standing = "clear";
    this.heir = head.heir;
    this.#store.moveTo(head);
    this.#timers.read(head);
    // The loops outlive the request in which the app may have opened its objects.
    emptyContext().runInAsyncScope(() => {
      const { isAlone, session } = this.#options;
      void this.#serve();
      if (isAlone === undefined) void this.#timers.follow(session, this.#stopping.signal, () => this.#wake?.());
    });
  }

  /** Adds a call. @throws RaftError `ERR_STOPPED`, and as `CallQueue.add` does. */
  submit(call: Call): void {
    if (this.#stopReason !== undefined) throw this.#stopReason;
    this.#queue.add(call);
    this.#wake?.();
    this.#workAheadSoon();
    if (isLocal(call)) this.#earlyReads.answerLocalSoon();
  }

  /**
   * Makes later calls wait for a read of the store, after a command of the same session has changed the version or set a
   * timer.
   */
  refresh(): void {
    this.#refreshes++;
    this.#wake?.();
    this.#workAheadSoon();
  }

  /** The text that a small object has in a version of the store, if the cache can tell. */
  cachedText(object: string, version: Version): string | undefined {
    return this.#store.isOwn(version) ? this.#runner.storedText?.(object) : undefined;
  }

  get tally(): Tally {
    return { ...this.#queue.settled, ...this.#counts };
  }

  /** Rejects further calls with this error. Resolves once the earlier calls are settled and the runner is closed. */
  stop(reason: RaftError): Promise<void> {
    this.#stopReason ??= reason;
    this.#stopped ??= this.#finish();
    return this.#stopped;
  }

  async #finish(): Promise<void> {
    this.#stopping.abort();
    this.#runner.hurry();
    await this.#queue.drain();
    this.#earlyReads.stop();
    this.#prefetcher.clear();
    this.commitFeed.end();
    this.#wake?.();
    await this.#runner.close();
  }

  /** The time up to which timers should run now; undefined if none can be due. */
  get #dueBy(): number | undefined {
    if (this.#stopReason !== undefined) return undefined;
    return this.#refreshed < this.#refreshes ? this.#clock.wall() : this.#timers.dueBy;
  }

  get #isIdle(): boolean {
    return this.#queue.isEmpty && this.#dueBy === undefined;
  }

  async #serve(): Promise<void> {
    while (!this.#queue.isEmpty || this.#stopReason === undefined) {
      try {
        if (this.#isIdle) await this.#sleep();
        if (this.#clock.now() - this.#yieldedAt > YIELD_MS) await this.#yield();
        if (!this.#isIdle) await this.#cycle();
      } catch (error) {
        await this.#recover(error);
      }
    }
  }

  /** Waits for a call or a timer. */
  async #sleep(): Promise<void> {
    const { sleepMs } = this.#timers;
    let cancel: (() => void) | undefined;
    await new Promise<void>((wake) => {
      this.#wake = wake;
      if (sleepMs !== undefined) cancel = this.#clock.after(sleepMs, wake);
    });
    this.#wake = undefined;
    cancel?.();
  }

  async #yield(): Promise<void> {
    await sleep(this.#clock, 0);
    this.#yieldedAt = this.#clock.now();
  }

  async #cycle(): Promise<void> {
    const queue = this.#queue;
    const lastCall = await this.#prepare();
    if (this.#stopReason !== undefined && queue.isEmpty) return;

    const taken = queue.take(BATCH_CALLS, lastCall);
    const read = this.#prefetcher.take();
    const { nextId: id, version, format, lastEvent, keepsRows, indexes, holders } = this.#store;
    const { crashed, mayChain } = this.#timers;
    const began = this.#clock.now();
    const work = {
      id,
      version,
      format,
      mayChain,
      crashed,
      calls: taken,
      lastEvent,
      keepsRows,
      indexes,
      holders,
      ...read,
    };
    const ran = await this.#paused(() => this.#run(work, taken));
    const timeouts = this.#timeoutsOf(taken, read.timers.length > 0);
    const batch = this.#needsCheck(ran) ? await this.#checkAssumptions(ran, timeouts) : ran;
    const calls = taken.slice(0, batch.outcomes.length);
    this.#prefetcher.missing = batch.missing;
    queue.putBack(calls.length);
    if (batch.effects.length === 0) await this.#releaseUnchanged(calls, batch.outcomes);
    else {
      const answers = await this.#commitCalls(batch, calls, began, timeouts);
      if (answers !== undefined) queue.release(calls, withAnswers(calls, batch.outcomes, answers));
    }
    queue.putBack();
    if (calls.length > 0 || batch.effects.length > 0) this.#store.forgetAnswers();
    if (batch.unanswered !== undefined && batch.effects.length === 0)
      await this.#answer(batch.unanswered, began, timeouts);
    if (this.#standing === "queued" && !this.#needsCommitLease(batch))
      await this.#leaveQueue(DEFAULT_OPTIONS.timeoutMs);
  }

  #freshness(): Freshness {
    const { isAlone } = this.#options;
    if (isAlone !== undefined) return this.#standing === "clear" && isAlone() ? "certain" : "read-first";
    return this.#queue.waiting.every((call) => call.isRead && !isLocal(call)) ? "read-first" : "check-after";
  }

  /**
   * Brings the runner up to date, and reads what the next batch needs, unless that was prefetched.
   * @returns the number of the last call that the batch may run.
   */
  async #prepare(): Promise<number> {
    const queue = this.#queue;
    const prefetcher = this.#prefetcher;
    const freshness = this.#freshness();
    const refreshes = this.#refreshes;
    const dueBy = this.#dueBy;
    if (freshness === "certain") this.#current = queue.last;
    if (freshness === "certain" && dueBy === undefined && !prefetcher.hasNeeds) return queue.last;
    const covered = prefetcher.coveredCalls(dueBy !== undefined);
    if (covered !== undefined && freshness !== "read-first" && this.#standing === "clear") return covered;
    prefetcher.clear();
    const request = prefetcher.request(await prefetcher.uncached(), this.#dueBy);
    const consistency = freshness === "read-first" && !queue.isEmpty ? "linearizable" : "local";
    const timeouts = this.#timeoutsOf(queue.waiting, request.needs.dueBy !== undefined);
    prefetcher.add(request, await this.#catchUp(request.needs, consistency, timeouts));
    this.#refreshed = refreshes;
    return freshness === "check-after" ? queue.last : this.#current;
  }

  /** Works ahead once the calls that are being made now are queued. */
  #workAheadSoon(): void {
    if (this.#inFlight === undefined || this.#willWorkAhead) return;
    this.#willWorkAhead = true;
    emptyContext().runInAsyncScope(() => this.#clock.immediate(() => void this.#workAhead()));
  }

  /** Answers queued reads, and prefetches for the other calls, while a commit is in flight. */
  async #workAhead(): Promise<void> {
    this.#willWorkAhead = false;
    if (this.#inFlight?.isFinal && this.#options.isAlone?.()) await this.#earlyReads.answerLeading();
    if (this.#inFlight === undefined || this.#isContended) return;
    const refreshes = this.#refreshes;
    try {
      await this.#prefetcher.prefetch(
        () => this.#dueBy,
        (view) => {
          this.#refreshed = refreshes;
          this.#workAheadSoon();
          return this.#absorb({ ...view, changes: [] });
        },
      );
    } catch {
      // The next cycle reads for itself, and reports the error.
    }
  }

  /**
   * Gets the answer that a method lacked. If another executor has committed meanwhile, it commits nothing, which has a
   * conflict. So it queues for the commit lease, during which the store's version stays.
   */
  async #answer(query: FindQuery, began: number, timeouts: Timeouts): Promise<void> {
    if (!(await this.#store.answerAhead(query, timeouts.timeoutMs()))) await this.#commit([], began, timeouts);
  }

  /** Whether the work that follows this batch will probably be committed, or needs the version to stay. */
  #needsCommitLease({ effects, missing, unanswered }: Batch): boolean {
    return !this.#isIdle && (effects.length + missing.length > 0 || unanswered !== undefined);
  }

  async #run(work: Work, calls: readonly Call[]): Promise<Batch> {
    try {
      const batch = await this.#runner.run(work, this.#store.source);
      invariant(
        batch.outcomes.length <= calls.length,
        () => `${calls.length} calls have ${batch.outcomes.length} outcomes`,
      );
      this.#losses = 0;
      this.#counts.loads += batch.loads;
      this.#counts.evictions += batch.evictions;
      for (const [code, message] of batch.warnings) this.#options.onWarning?.(new RaftError(code, message));
      return batch;
    } catch (error) {
      if (!this.#blame(error, work.timers, calls)) throw error;
      return NOT_RUN;
    }
  }

  /** Whether a batch has assumptions that its commit does not check. */
  #needsCheck({ assumed, assumedKeys, effects }: Batch): boolean {
    const isCheckedByCommit = effects.length > 0 && this.#store.format >= FREE_KEYS_FORMAT;
    return assumed.length > 0 || (assumedKeys.length > 0 && !isCheckedByCommit);
  }

  /** @returns the batch if its assumptions hold. Otherwise it is rolled back, and the next one uses what was read. */
  async #checkAssumptions(batch: Batch, timeouts: Timeouts): Promise<Batch> {
    const { assumed, assumedKeys, effects } = batch;
    const objects = assumed.map((object): Cursor => [object, ""]);
    let areTrue = false;
    try {
      const areAbsent = objects.length === 0 || (await this.#store.areAbsent(objects, timeouts.timeoutMs()));
      // If the store has a later version, the commit has a conflict, which queues this executor for the commit lease.
      areTrue = areAbsent && ((await this.#store.areFree(assumedKeys, timeouts)) ?? effects.length > 0);
    } finally {
      if (!areTrue) await this.#runner.rollBack();
      else if (effects.length === 0) this.#runner.keep();
    }
    return areTrue ? { ...batch, assumed: [], assumedKeys: [] } : { ...NOT_RUN, missing: objects };
  }

  /** Applies other executors' commits. If this executor is queued, it continues until it holds the commit lease. */
  async #catchUp(needs: Needs, consistency: Consistency, timeouts: Timeouts): Promise<View> {
    const store = this.#store;
    if (this.#standing === "indeterminate") await this.#leaveQueue(timeouts.timeoutMs());
    const last = this.#queue.last;
    let view = await store.view(needs, { consistency, timeoutMs: timeouts.timeoutMs() });
    if (this.#standing === "indeterminate") this.#standing = "clear";
    for (let holder = "", until = 0; ; ) {
      const { turn: lease, index } = view;
      await this.#follow(view);
      if (consistency !== "local") this.#current = Math.max(this.#current, last);
      if (this.#standing !== "queued" || lease === undefined || lease[0] === store.id) return view;
      if (lease[0] !== holder) [holder, until] = [lease[0], this.#clock.now() + lease[1]];
      const timeoutMs = Math.max(0, until - this.#clock.now());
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
    this.#prefetcher.clear();
    if (view.version !== this.#store.version && this.commitFeed.isComplete) this.commitFeed.committed(undefined);
    this.#store.moveTo(view);
    this.#isContended = view.turn !== undefined;
    await this.#paused(() => this.#absorb(view));
  }

  /** Passes a view on to the timers and the runner. */
  async #absorb(view: View): Promise<void> {
    this.#timers.read(view);
    for (const [, , rows, next] of view.pages) if (rows !== "" && next === null) this.#counts.loads++;
    if (view.changes?.length !== 0 || view.pages.length > 0) await this.#runner.update(view);
  }

  /** Releases the outcomes of calls that changed nothing, provided that they saw the latest state. */
  async #releaseUnchanged(calls: readonly Call[], outcomes: readonly Outcome[]): Promise<void> {
    const stale = calls.findIndex((call) => call.number > this.#current && !isLocal(call));
    this.#queue.release(calls, stale < 0 ? outcomes : outcomes.slice(0, stale));
    if (stale < 0) return;
    const last = this.#queue.last;
    const needs = { objects: [], receipts: [], classes: this.#timers.classes, dueBy: undefined };
    const view = await this.#store.view(needs, {
      consistency: "linearizable",
      timeoutMs: this.#queue.timeoutFor(calls),
    });
    if (view.version === this.#store.version) this.#queue.release(calls, outcomes);
    else await this.#follow(view);
    this.#current = Math.max(this.#current, last);
  }

  /** @returns the answers of the commit; undefined if the calls that were not rejected must run again. */
  async #commitCalls(
    batch: Batch,
    calls: readonly Call[],
    began: number,
    timeouts: Timeouts,
  ): Promise<readonly boolean[] | undefined> {
    const { effects, assumedKeys } = batch;
    try {
      const required = assumedKeys.map((entry): Effect => [REQUIRE_FREE, entry]);
      const committed = this.#commit(required.length === 0 ? effects : [...required, ...effects], began, timeouts);
      const confirmed = this.#confirm(batch, calls, timeouts);
      const answers = await committed;
      // The next run needs to know who holds the keys.
      if (answers === undefined) await confirmed;
      return answers;
    } catch (error) {
      const { code, outcome } = error as RaftError;
      if (code === "ERR_SESSION_EXPIRED" && outcome === "not-applied") return undefined;
      for (const call of calls) if (!call.isRead) this.#queue.fail(call, error);
      throw error;
    }
  }

  /**
   * Looks up the keys that the commit in flight requires to be free. If they are, its calls will not run again, so the
   * sole owner releases the reads that do not depend on it.
   */
  async #confirm(
    { assumedKeys, independent, outcomes }: Batch,
    calls: readonly Call[],
    timeouts: Timeouts,
  ): Promise<void> {
    const inFlight = this.#inFlight;
    const areFree = assumedKeys.length === 0 || (await this.#store.areFree(assumedKeys, timeouts).catch(() => false));
    if (!areFree || this.#inFlight !== inFlight || inFlight === undefined || this.#options.isAlone === undefined)
      return;
    inFlight.isFinal = true;
    for (const at of independent) this.#queue.settle(calls[at] as Call, outcomes[at]);
    if (this.#queue.first !== undefined) this.#workAheadSoon();
  }

  /** Commits a batch, or rolls it back. @param began when the batch began to run. @returns as `StoreClient.commit` does. */
  async #commit(
    planned: readonly Effect[],
    began: number,
    timeouts: Timeouts,
  ): Promise<readonly boolean[] | undefined> {
    invariant(this.#standing !== "indeterminate", () => "a commit follows one whose outcome is unknown");
    const last = this.#queue.last;
    const commitLeaseMs = Math.ceil(COMMIT_LEASE_MS + 2 * Math.max(this.#attemptMs, this.#clock.now() - began));
    const now = this.#clock.wall();
    const { effects, leases } = this.directLeases?.grant(planned, now) ?? { effects: planned, leases: [] };
    let answers: readonly boolean[] | undefined;
    let isApplied = false;
    try {
      this.#inFlight = { isFinal: false };
      if (this.#queue.first !== undefined) this.#workAheadSoon();
      answers = await this.#store.commit(effects, commitLeaseMs, now, timeouts);
      isApplied = answers !== undefined;
      timeouts.progress();
      this.#standing = isApplied ? "clear" : "queued";
      // A commit lease must also cover staging, which this attempt has measured.
      this.#attemptMs = isApplied ? 0 : this.#clock.now() - began;
    } catch (error) {
      if ((error as RaftError).outcome === "unknown") {
        this.#standing = "indeterminate";
        // It may have added timers, tasks or events, which must not wait for the next call.
        this.#refreshes++;
      }
      throw error;
    } finally {
      this.#inFlight = undefined;
      this.#yieldedAt = this.#clock.now();
      for (const { settle } of leases) settle(isApplied);
      if (isApplied) this.#prefetcher.committed(effects);
      else this.#prefetcher.clear();
      if (isApplied) this.#runner.keep();
      else await this.#runner.rollBack();
    }
    if (!isApplied) {
      this.#counts.conflicts++;
      return undefined;
    }
    this.#current = last;
    this.#timers.committed(effects);
    this.commitFeed.committed(effects);
    return answers;
  }

  async #leaveQueue(timeoutMs: number): Promise<void> {
    if (this.#standing === "queued") this.#standing = "clear";
    await this.#store.release(this.#options.isAlone !== undefined, timeoutMs);
  }

  /** Handles the error that aborted a cycle. The calls that it left unsettled were not applied. */
  async #recover(thrown: unknown): Promise<void> {
    const queue = this.#queue;
    queue.putBack();
    if (thrown instanceof RunnerLost && ++this.#losses % MAX_LOSSES !== 0) return;
    const error = thrown instanceof RunnerLost ? thrown.error : thrown;
    if (isTransient(error)) {
      queue.expire(notApplied(error));
      if (!this.#isIdle) await sleep(this.#clock, RETRY_MS);
    } else {
      queue.rejectWaiting(error instanceof RaftError ? notApplied(error) : error);
      this.#refreshed = this.#refreshes;
      this.#timers.postpone();
    }
  }

  /**
   * Fails the timer or the call that killed the runner's thread; the others run again.
   * @returns whether one was identified.
   */
  #blame(lost: unknown, timers: readonly KeyedTimer[], calls: readonly Call[]): boolean {
    if (!(lost instanceof RunnerLost) || lost.culprit === undefined) return false;
    const { code, message, cause } = lost.error;
    const timer = timers[lost.culprit];
    const call = calls[lost.culprit - timers.length];
    if (timer !== undefined) this.#timers.crashed.set(timerName(timer[0], timer[1]), message);
    else if (call === undefined) this.#timers.mayChain = false;
    else if (call.isBuiltin) this.#queue.reject(call, lost.error);
    else
      this.#queue.reject(
        call,
        new RaftError(code, `${call.method}(): ${message}`, cause === undefined ? {} : { cause }),
      );
    return true;
  }

  /** @param hasTimers whether the requests are also for timers, which have no deadline of their own. */
  #timeoutsOf(calls: readonly Call[], hasTimers: boolean): Timeouts {
    const queue = this.#queue;
    let extraMs = 0;
    return {
      timeoutMs: () => Math.max(queue.timeoutFor(calls), hasTimers ? DEFAULT_OPTIONS.timeoutMs + extraMs : 0),
      progress: (ms = 0) => {
        extraMs = ms;
        queue.progress(ms);
      },
    };
  }

  async #paused<Result>(work: () => Result | Promise<Result>): Promise<Result> {
    this.#queue.pause();
    try {
      return await work();
    } finally {
      this.#queue.progress();
    }
  }
}

/** The outcomes, with the store's answers for the calls that cancel or retry a task. Each of those has one, in order. */
function withAnswers(
  calls: readonly Call[],
  outcomes: readonly Outcome[],
  answers: readonly boolean[],
): readonly Outcome[] {
  if (answers.length === 0) return outcomes;
  let next = 0;
  return calls.map(({ isBuiltin, method }, at) =>
    isBuiltin && (method === "cancel task" || method === "retry task") ? answers[next++] : outcomes[at],
  );
}
