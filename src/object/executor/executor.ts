import { DEFAULT_OPTIONS } from "../../actors/client/call.ts";
import type { Trouble } from "../../actors/client/troubles.ts";
import type { Consistency } from "../../actors/shared/protocol.ts";
import { RaftError, type RaftErrorCode } from "../../base/errors.ts";
import { type Batch, type Outcome, type Runner, RunnerLost } from "../runner/runner.ts";
import type { Changes } from "../store/protocol.ts";
import type { Classes } from "../values/classes.ts";
import { deserialize } from "../values/copy.ts";
import { isObject } from "../values/format.ts";
import { type Call, CallQueue } from "./call-queue.ts";
import type { Clock } from "./clock.ts";
import { notApplied, type StoreClient, type Timeouts } from "./store-client.ts";

/** The maximum number of calls in a batch. */
const BATCH_CALLS = 1_024;
/** Reads need no I/O, so a loop of them would starve the event loop. The executor yields after this long. */
const YIELD_MS = 2;
/** How long a local read waits in the queue before it is answered from the committed state. */
const PEEK_MS = 20;
/** The base length of the turn that an executor requests; twice the duration of its last attempt is added. */
const TURN_MS = 250;
/** The delay before retrying a failed request. */
const RETRY_MS = 10;
/** The timeout of each request while opening; the peers may have a long log to apply first. */
const OPEN_MS = 60_000;

/** Calls fail once the runner's thread has died this many times in a row before it could run them. */
const MAX_LOSSES = 3;

/** Request errors that are worth retrying. */
const TRANSIENT: ReadonlySet<RaftErrorCode> = new Set([
  "ERR_TIMEOUT",
  "ERR_NOT_LEADER",
  "ERR_PEER_DOWN",
  "ERR_UNKNOWN_OUTCOME",
  "ERR_SESSION_EXPIRED",
]);

/** The dependencies and limits of an {@link Executor}. */
export interface ExecutorOptions {
  readonly runner: Runner;
  readonly store: StoreClient;
  readonly clock: Clock;
  /** The classes for decoding results. */
  readonly classes: Classes;
  readonly maxPendingBytes: number;
  /** Whether no other executor can commit right now. Undefined if the object is shared. */
  readonly isAlone: (() => boolean) | undefined;
  /** Why the cluster is currently not responding, for the errors of calls that time out. */
  readonly trouble?: () => Trouble;
}

/**
 * Runs an app's calls on an instance and commits their changes. It repeats one cycle: bring the instance up to date,
 * run the queued calls as a batch, commit the batch, release the outcomes.
 *
 * Invariants:
 * - At most one commit is in flight. Apart from that commit, the instance is the committed state at `store.version`.
 * - A commit applies only if the object still has that version. After a conflict, its calls run again.
 * - An outcome is released once the state that the call saw is committed, and was the latest at some point after the
 *   call was made. Calls are therefore linearizable.
 */
export class Executor {
  readonly #options: ExecutorOptions;
  readonly #runner: Runner;
  readonly #store: StoreClient;
  readonly #clock: Clock;
  readonly #queue: CallQueue;
  /** Whether the instance is loaded and the changes from `adopt` are committed. */
  #isAdopted = false;
  /** Whether a commit may be applied without this executor's knowledge. */
  #isIndeterminate: boolean;
  /** Whether this executor is in the store's queue for a turn. */
  #isQueued = false;
  /** The calls up to this number were made before the instance was last known to be the latest state. */
  #current = 0;
  /** The time from the start of the last batch to the end of its commit, if that commit had a conflict. */
  #attemptMs = 0;
  /** How many times the runner's thread has died since it last ran a batch, with no call to blame. */
  #losses = 0;
  #wake: (() => void) | undefined;
  #cancelPeek: (() => void) | undefined;
  #yieldedAt = 0;
  /** Why no more calls are accepted. */
  #stopReason: RaftError | undefined;
  #stopped: Promise<void> | undefined;

  constructor(options: ExecutorOptions) {
    this.#options = options;
    this.#runner = options.runner;
    this.#store = options.store;
    this.#clock = options.clock;
    this.#queue = new CallQueue(options.clock, options.maxPendingBytes, options.trouble);
    // The directory's last owner may have left a turn or staged parts.
    this.#isIndeterminate = options.isAlone !== undefined;
  }

  /**
   * Loads the object, creates or migrates it if necessary, and starts serving calls.
   * @throws RaftError `ERR_MACHINE_MODULE` if the class is incompatible with the stored state; the errors of `Session`.
   */
  async open(): Promise<void> {
    let timeoutMs = OPEN_MS;
    const progress = (extraMs = 0) => {
      timeoutMs = OPEN_MS + extraMs;
    };
    const timeouts = { timeoutMs: () => timeoutMs, progress };
    try {
      do await this.#prepare("linearizable", timeouts);
      while (!this.#isReady);
    } catch (error) {
      throw error instanceof RunnerLost ? error.error : error;
    }
    void this.#serve();
  }

  /** Adds a call. @throws RaftError `ERR_STOPPED`, and as `CallQueue.add` does. */
  submit(call: Call): void {
    if (this.#stopReason !== undefined) throw this.#stopReason;
    this.#queue.add(call);
    this.#wake?.();
    this.#wake = undefined;
    if (isLocal(call)) this.#peekSoon();
  }

  /** Rejects further calls with this error. Resolves once the earlier calls are settled and the runner is closed. */
  stop(reason: RaftError): Promise<void> {
    this.#stopReason ??= reason;
    this.#stopped ??= this.#finish();
    return this.#stopped;
  }

  async #finish(): Promise<void> {
    this.#runner.hurry();
    await this.#queue.drain();
    this.#cancelPeek?.();
    this.#wake?.();
    await this.#runner.close();
  }

  get #isReady(): boolean {
    return this.#isAdopted && this.#runner.isLoaded;
  }

  async #serve(): Promise<void> {
    const queue = this.#queue;
    for (;;) {
      if (queue.isEmpty && this.#stopReason === undefined) await new Promise<void>((wake) => (this.#wake = wake));
      if (queue.isEmpty && this.#stopReason !== undefined) return;
      try {
        if (this.#clock.now() - this.#yieldedAt > YIELD_MS) await this.#yield();
        await this.#cycle();
      } catch (error) {
        await this.#recover(error);
      }
    }
  }

  async #yield(): Promise<void> {
    await this.#clock.nextIteration();
    this.#yieldedAt = this.#clock.now();
  }

  async #cycle(): Promise<void> {
    const queue = this.#queue;
    const { isAlone } = this.#options;
    if (queue.isEmpty) return;
    // A commit checks the version anyway, so before a write a local read suffices. It avoids most conflicts.
    const isExact = isAlone !== undefined || queue.waiting.every((call) => call.isRead && !isLocal(call));
    if (this.#isReady && !this.#isIndeterminate && !this.#isQueued && isAlone?.()) this.#current = queue.last;
    else await this.#prepare(isExact ? "linearizable" : "local", this.#timeoutsOf(queue.waiting));
    if (!this.#isReady) return;

    const taken = queue.take(BATCH_CALLS, isExact ? this.#current : queue.last);
    const began = this.#clock.now();
    const batch = await this.#paused(() => this.#run(taken));
    const calls = taken.slice(0, batch.outcomes.length);
    queue.putBack(calls.length);
    if (isEmpty(batch)) await this.#releaseUnchanged(calls, batch.outcomes);
    else if (await this.#commitCalls(batch, calls, began)) this.#release(calls, batch.outcomes);
    queue.putBack();
    if (this.#isQueued && (isEmpty(batch) || queue.isEmpty)) await this.#leaveQueue(DEFAULT_OPTIONS.timeoutMs);
  }

  async #run(calls: readonly Call[]): Promise<Batch> {
    try {
      const batch = await this.#runner.run(calls);
      this.#losses = 0;
      return batch;
    } catch (error) {
      if (!this.#blame(error, calls)) throw error;
      return { outcomes: [], rows: "", events: [] };
    }
  }

  /** Brings the instance up to date. It is not ready afterwards if a conflict or a lost instance needs another attempt. */
  async #prepare(consistency: Consistency, timeouts: Timeouts): Promise<void> {
    if (this.#isIndeterminate) await this.#leaveQueue(timeouts.timeoutMs());
    if (this.#runner.isLoaded) await this.#catchUp(consistency, timeouts);
    else await this.#load(timeouts);
    this.#isIndeterminate = false;
    if (this.#isAdopted || !this.#runner.isLoaded) return;
    const began = this.#clock.now();
    const batch = await this.#paused(() => this.#runner.adopt());
    if (isEmpty(batch)) this.#runner.keep();
    this.#isAdopted = isEmpty(batch) || (await this.#commit(batch, began, timeouts));
    if (this.#isAdopted && this.#isQueued) await this.#leaveQueue(timeouts.timeoutMs());
  }

  async #load({ timeoutMs, progress }: Timeouts): Promise<void> {
    const last = this.#queue.last;
    // Loading continues after the calls have timed out; otherwise calls with short timeouts could never succeed.
    const stored = await this.#store.readAll({
      timeoutMs: () => Math.max(timeoutMs(), DEFAULT_OPTIONS.timeoutMs),
      progress,
    });
    this.#isAdopted = false;
    await this.#paused(() => this.#runner.load(stored.rows, stored.mayRepeat));
    this.#store.version = stored.version;
    this.#current = last;
  }

  /** Applies what others have committed to the instance, or loads a new one. */
  async #follow({ rows, version }: Changes, timeouts: Timeouts): Promise<void> {
    if (rows === undefined || !this.#runner.isLoaded) return this.#load(timeouts);
    if (rows !== "") await this.#paused(() => this.#runner.patch(rows));
    this.#store.version = version;
  }

  /** Follows what others have committed. If this executor is queued, it keeps following until it has the turn. */
  async #catchUp(consistency: Consistency, timeouts: Timeouts): Promise<void> {
    const store = this.#store;
    const last = this.#queue.last;
    let changes = await store.changes({ consistency, timeoutMs: timeouts.timeoutMs() });
    for (let holder = "", until = 0; ; ) {
      const { turn, index } = changes;
      await this.#follow(changes, timeouts);
      if (consistency !== "local") this.#current = Math.max(this.#current, last);
      if (!this.#isQueued || !this.#runner.isLoaded || turn === undefined || turn[0] === store.id) return;
      if (turn[0] !== holder) [holder, until] = [turn[0], this.#clock.now() + turn[1]];
      const timeoutMs = Math.max(0, until - this.#clock.now());
      timeouts.progress(timeoutMs);
      const next = await store.changes({ consistency: "local", minIndex: index + 1, timeoutMs }).catch(unlessTransient);
      timeouts.progress();
      // The holder may have died. The next commit ends its turn.
      if (next === undefined) return;
      changes = next;
    }
  }

  /** Releases the outcomes of calls that changed nothing, provided that they saw the latest state. */
  async #releaseUnchanged(calls: readonly Call[], outcomes: readonly Outcome[]): Promise<void> {
    const stale = calls.findIndex((call) => call.number > this.#current && !isLocal(call));
    this.#release(calls, stale < 0 ? outcomes : outcomes.slice(0, stale));
    if (stale < 0) return;
    const last = this.#queue.last;
    const timeouts = this.#timeoutsOf(calls);
    const changes = await this.#store.changes({ consistency: "linearizable", timeoutMs: timeouts.timeoutMs() });
    if (changes.version === this.#store.version) this.#release(calls, outcomes);
    else await this.#follow(changes, timeouts);
    this.#current = Math.max(this.#current, last);
  }

  /** @returns false if the calls that were not rejected must run again. */
  async #commitCalls(batch: Batch, calls: readonly Call[], began: number): Promise<boolean> {
    try {
      return await this.#commit(batch, began, this.#timeoutsOf(calls));
    } catch (error) {
      const { code, outcome } = error as RaftError;
      if (code === "ERR_SESSION_EXPIRED" && outcome === "not-applied") return false;
      for (const call of calls) if (!call.isRead) this.#queue.fail(call, error);
      throw error;
    }
  }

  /** Commits a batch, or rolls it back. @param began when the batch began to run. @returns false after a conflict. */
  async #commit(batch: Batch, began: number, timeouts: Timeouts): Promise<boolean> {
    const last = this.#queue.last;
    const turnMs = Math.ceil(TURN_MS + 2 * Math.max(this.#attemptMs, this.#clock.now() - began));
    let isApplied = false;
    try {
      isApplied = await this.#store.commit(batch, turnMs, timeouts);
      timeouts.progress();
      this.#isQueued = !isApplied;
      // A turn must also cover staging, which this attempt has measured.
      this.#attemptMs = isApplied ? 0 : this.#clock.now() - began;
    } catch (error) {
      this.#isIndeterminate ||= (error as RaftError).outcome === "unknown";
      throw error;
    } finally {
      this.#yieldedAt = this.#clock.now();
      if (isApplied) this.#runner.keep();
      else await this.#runner.rollBack();
    }
    if (isApplied) this.#current = last;
    return isApplied;
  }

  async #leaveQueue(timeoutMs: number): Promise<void> {
    this.#isQueued = false;
    await this.#store.release(this.#options.isAlone !== undefined, timeoutMs);
  }

  /** Handles the error that aborted a cycle. The calls that it left unsettled were not applied. */
  async #recover(thrown: unknown): Promise<void> {
    const queue = this.#queue;
    queue.putBack();
    if (thrown instanceof RunnerLost && ++this.#losses % MAX_LOSSES !== 0) return;
    const error = thrown instanceof RunnerLost ? thrown.error : thrown;
    if (error instanceof RaftError && TRANSIENT.has(error.code)) {
      queue.expire(notApplied(error));
      if (!queue.isEmpty) await new Promise<void>((resolve) => this.#clock.after(RETRY_MS, resolve));
    } else {
      queue.rejectWaiting(error instanceof RaftError ? notApplied(error) : error);
    }
  }

  #peekSoon(): void {
    this.#cancelPeek ??= this.#clock.after(PEEK_MS, () => void this.#peek());
  }

  /** Answers the local reads that are held up by a request to the cluster. */
  async #peek(): Promise<void> {
    const reads = () => this.#queue.unsettled().filter(isLocal);
    const calls = this.#isReady ? reads() : [];
    try {
      if (calls.length > 0) this.#release(calls, await this.#runner.peek(calls));
    } catch (error) {
      this.#blame(error, calls);
    }
    this.#cancelPeek = undefined;
    if (reads().length > 0) this.#peekSoon();
  }

  #release(calls: readonly Call[], outcomes: readonly Outcome[]): void {
    const queue = this.#queue;
    for (let at = 0; at < outcomes.length; at++) {
      const call = calls[at] as Call;
      const outcome = outcomes[at];
      if (!isObject(outcome)) queue.resolve(call, outcome);
      else if ("thrown" in outcome) queue.reject(call, outcome.thrown);
      else queue.resolve(call, deserialize(outcome.serialized, this.#options.classes));
    }
  }

  /**
   * Rejects the call that killed the runner's thread; the others run again.
   * @returns whether a call was to blame.
   */
  #blame(lost: unknown, calls: readonly Call[]): boolean {
    const call = lost instanceof RunnerLost ? calls[lost.culprit ?? -1] : undefined;
    if (call === undefined) return false;
    const { code, message, cause } = (lost as RunnerLost).error;
    this.#queue.reject(call, new RaftError(code, `${call.method}(): ${message}`, cause === undefined ? {} : { cause }));
    return true;
  }

  #timeoutsOf(calls: readonly Call[]): Timeouts {
    return { timeoutMs: () => this.#queue.timeoutFor(calls), progress: (ms) => this.#queue.progress(ms) };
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

function isLocal({ isRead, options }: Call): boolean {
  return isRead && options.consistency === "local";
}

function isEmpty({ rows, events }: Batch): boolean {
  return rows === "" && events.length === 0;
}

function unlessTransient(error: unknown): undefined {
  if (error instanceof RaftError && TRANSIENT.has(error.code)) return undefined;
  throw error;
}
