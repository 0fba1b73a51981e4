import { RaftError } from "../../../base/errors/errors.ts";
import { type Clock, sleep } from "../../../base/time/clock.ts";
import { isTransient } from "../../../cluster/client/call-errors.ts";
import type { QueryOptions } from "../../../cluster/client/call-options.ts";
import type { Description } from "../classes/description.ts";
import { emptyContext } from "../common/async-context.ts";
import type { Tally } from "../executor/executor.ts";
import type { FeatureHost } from "../executor/feature-host.ts";
import { ask } from "../executor/store-reads.ts";
import { callBuiltin, type Target } from "../executor/stubs.ts";
import { lagOf, wantedBy } from "../runner/unmigrated.ts";
import type { Behind, BehindRequest } from "../store/behind-protocol.ts";
import type { Layouts, Version } from "../store/protocol.ts";
import { MAX_LOADS, Pass } from "./pass.ts";

/*
 * A pass removes the layout of another release only if that writes no object in it meanwhile, so beside a busy release no pass
 * would end the refusal of queries. Therefore a process also keeps a version of the store, `since`. The replica's recent changes
 * tell which objects were written after it (store/behind.ts), and later rounds, queries and unique keys load only those.
 *
 * Invariant: each object that is behind was written after `since`, if that is defined.
 */

/** `open` waits for this many steps, so that a small class is migrated before its first call. */
const OPENING_STEPS = 6;
/** Beside calls, each step is followed by a pause of this many times its duration. So the calls have three quarters of the time. */
const PAUSE_FACTOR = 3;
/** A step may have lasted so long because of an outage or a slow method. */
const MAX_PAUSE_MS = 5_000;
const RETRY_MS = 200;

/** What it needs of the objects that a process serves; see `Served`. */
export interface CatchUpHost extends FeatureHost, Target {
  readonly backend: { readonly clock: Clock; readonly isAlone: unknown; readonly isImmediate?: boolean };
  readonly tally: () => Tally;
}

/** Why a round runs: the process has started, the store has changed, or a query or a unique key needs it. */
type Cause = "start" | "change" | "need";

/** Migrates the objects of one class without an operator, in rounds that run one at a time. A round never rejects. */
export class CatchUp {
  /** Always undefined for the sole owner of a store, whose passes end with no object behind. */
  since: Version | undefined;
  /** Whether this process has had to migrate the class, and so should look for further objects. */
  isActive = false;
  /** Whether objects were written since the last pass began. Otherwise two releases could end passes in turn forever. */
  #isWritten = false;
  readonly #host: CatchUpHost;
  readonly #name: string;
  readonly #class: Description;
  readonly #isShared: boolean;
  #rounds: Promise<void> | undefined;
  #needed: Promise<void> | undefined;
  /** The calls of `migrateAll`, for which rounds wait. */
  #manual: Promise<unknown> | undefined;
  /** The latest pass over all objects, for its progress. */
  #pass: Pass | undefined;
  /** An object that the last round has skipped, or has failed to load. Another pass is pointless while that stays so. */
  #obstacle: { readonly object: string; readonly error?: RaftError } | undefined;
  /** Defined while `open` waits. */
  #opening: { steps: number; readonly resolve: () => void } | undefined;
  #loads = 0;

  constructor(host: CatchUpHost, className: string) {
    this.#host = host;
    this.#name = className;
    this.#class = host.descriptions.get(className) as Description;
    this.#isShared = host.backend.isAlone === undefined;
  }

  /** Resolves when the rounds so far have ended; undefined if they have. */
  get running(): Promise<void> | undefined {
    return this.#rounds;
  }

  /** Whether the last round has left an object behind. */
  get hasObstacle(): boolean {
    return this.#obstacle !== undefined;
  }

  /** Whether another round may remove layouts, even if the store does not change. */
  get isUnsettled(): boolean {
    return this.#isWritten && this.since !== undefined;
  }

  /**
   * Starts the first round. It resolves after the first steps, or at an outage.
   * @param isNeeded whether a unique index needs the pass. A call cannot wait for that, so this does.
   */
  async start(isNeeded: boolean): Promise<void> {
    const { promise, resolve } = Promise.withResolvers<void>();
    const isWhole = isNeeded || this.#host.backend.isImmediate;
    this.#opening = { steps: isWhole ? Number.POSITIVE_INFINITY : OPENING_STEPS, resolve };
    await Promise.race([promise, this.#enqueue(isNeeded ? "need" : "start")]);
    this.#opening = undefined;
  }

  /** Starts a round after a change of the store, unless one is running. */
  follow(): void {
    if (this.#rounds === undefined) void this.#enqueue("change");
  }

  /** Runs a round for a query. For the sole owner of a store, it also stores migrations that lock an earlier release out. */
  need(): Promise<void> {
    if (this.#host.isReadOnly) return Promise.resolve();
    this.#needed ??= this.#enqueue("need").finally(() => {
      this.#needed = undefined;
    });
    return this.#needed;
  }

  /** `since`, for a call that needs all objects. Without one the call is refused, and a round starts. */
  sinceForCall(): Version | undefined {
    this.isActive = true;
    if (this.since === undefined) void this.need();
    return this.since;
  }

  /** Implements `migrateAll`. @throws RaftError as a call does. */
  async migrateAll(options: Pick<QueryOptions, "signal">): ReturnType<Pass["loadAll"]> {
    const pass = new Pass(this.#host, this.#name, options);
    const { promise, resolve } = Promise.withResolvers<void>();
    this.#pass = pass;
    this.#manual = this.#manual?.then(() => promise) ?? promise;
    try {
      return await pass.loadAll();
    } finally {
      this.#obstacle = undefined;
      resolve();
    }
  }

  /** The error of a query whose deadline has passed during a round. */
  lateError(): RaftError {
    const progress = `${this.#name} is still being migrated, and the pass has visited ${this.#pass?.visited ?? 0} objects so far`;
    const advice = "It goes on while the app runs: try again later, or pass a longer timeoutMs";
    return new RaftError("ERR_INDEX_UNAVAILABLE", `${progress}. ${advice}`);
  }

  /** The error of a query whose refusal a round has not ended. */
  lastingError(refusal: RaftError): RaftError {
    if (this.#host.stopping.aborted) return new RaftError("ERR_STOPPED", "the objects have stopped");
    if (this.#obstacle === undefined) return refusal;
    const { error: cause } = this.#obstacle;
    const reason = cause?.message ?? "The migration is not compatible, or drops a field, so it does not run by itself";
    return new RaftError(refusal.code, `${refusal.message}. ${reason}`, cause && { cause });
  }

  #enqueue(cause: Cause): Promise<void> {
    const { stopping, warn } = this.#host;
    const before = this.#rounds;
    const run = async () => {
      await before;
      await this.#round(cause).catch((error: RaftError) => {
        this.since = undefined;
        if (!stopping.aborted && error.code !== "ERR_STOPPED") warn(error);
      });
      if (this.#rounds === rounds) this.#rounds = undefined;
    };
    // A round outlives the request that has caused it.
    const rounds: Promise<void> = emptyContext().runInAsyncScope(run);
    this.#rounds = rounds;
    return rounds;
  }

  async #round(cause: Cause): Promise<void> {
    if (!(await this.#hasWork(cause))) return;
    this.isActive = true;
    const mayLockOut = cause === "need" && !this.#isShared;
    const { object } = this.#obstacle ?? {};
    if (object !== undefined && cause !== "need") return;
    if (object !== undefined && !(await this.#retry(() => this.#load(object, mayLockOut)))) return;
    await this.#migrate(cause, mayLockOut);
    const error = this.#obstacle?.error;
    if (error !== undefined) this.#host.warn(error);
  }

  async #migrate(cause: Cause, mayLockOut: boolean): Promise<void> {
    const pass = new Pass(this.#host, this.#name, { signal: this.#host.stopping });
    this.#obstacle = undefined;
    if (this.since !== undefined) await this.#loadWritten(pass);
    if (this.since === undefined && this.#obstacle === undefined) await this.#scan(pass, cause, mayLockOut);
  }

  /** Whether objects may be behind, and this cause may start their migration. */
  async #hasWork(cause: Cause): Promise<boolean> {
    await this.#manual;
    const { version, layouts } = await this.#retry(() => this.#ask({}, cause === "change"));
    const listed = layouts === undefined ? [] : (JSON.parse(layouts) as Layouts).listed;
    const lags = new Set(listed.map(([, layout]) => lagOf(layout, this.#class)));
    lags.delete("none");
    if (cause !== "start") lags.delete("unsure");
    if (lags.size === 0) {
      this.since = this.#isShared ? version : undefined;
      this.#obstacle = undefined;
      this.#isWritten = false;
      return false;
    }
    const mayStart =
      cause === "need" ? !(this.#isShared && lags.has("locks out")) : lags.has("harmless") || lags.has("unsure");
    if (mayStart && !lags.has("ahead")) return true;
    this.since = undefined;
    return false;
  }

  /** Loads what was written after `since`. Once the other release writes no more, a pass without a scan removes its layout. */
  async #loadWritten(pass: Pass): Promise<void> {
    const step = async () => {
      this.since = (await this.#retry(() => this.#step(this.since, [], false))).next;
    };
    await step();
    if (!this.isUnsettled) return;
    this.#isWritten = false;
    await this.#retry(() => pass.begin());
    await step();
    if (this.since !== undefined) await this.#retry(() => pass.end());
  }

  /** Visits all objects. That would push other writes out of the replica's recent changes, so each step also takes those so far. */
  async #scan(pass: Pass, cause: Cause, mayLockOut: boolean): Promise<void> {
    const { backend, stopping, tally } = this.#host;
    const { clock } = backend;
    const first = await this.#retry(() => pass.begin());
    let since = this.#isShared ? first : undefined;
    const load = async (names: readonly string[]) => {
      const { next, loaded } = await this.#step(since, names, mayLockOut);
      since = next;
      return loaded;
    };
    const otherCalls = () => tally().ok + tally().failed - this.#loads;
    for (let calls = otherCalls(); ;) {
      this.#pass = pass;
      const began = clock.now();
      if (!(await this.#retry(() => pass.step(load)))) break;
      // The calls of other processes cannot be counted.
      const hasCalls = this.#isShared || calls !== otherCalls();
      calls = otherCalls();
      const pauseMs = hasCalls ? Math.min(MAX_PAUSE_MS, PAUSE_FACTOR * (clock.now() - began)) : 0;
      if (this.#opening === undefined) await sleep(clock, pauseMs, stopping);
      else if (--this.#opening.steps === 0) this.#opening.resolve();
      // Another process, or `migrateAll`, may have completed a pass.
      if (!(await this.#hasWork(cause))) return;
    }
    if (this.#obstacle !== undefined) return;
    await this.#retry(() => pass.end());
    this.since = since;
  }

  /** Loads the objects that are behind, among these and those written after `since`. @returns the next `since`. */
  async #step(since: Version | undefined, among: readonly string[], mayLockOut: boolean) {
    const { version, objects, written } = await this.#ask({ since, among });
    // Unless the fields are fixed, only an object's own constructor can tell whether it lacks one.
    const names = this.#class.constructed.isFixed ? objects : [...new Set([...among, ...objects])];
    this.#isWritten ||= Boolean(written);
    for (let at = 0; at < names.length; at += MAX_LOADS)
      await Promise.all(names.slice(at, at + MAX_LOADS).map((object) => this.#load(object, mayLockOut)));
    const isComplete = written !== undefined && this.#obstacle === undefined;
    return { next: isComplete ? version : undefined, loaded: names.length };
  }

  /** @returns false if the object is an obstacle. @throws an error that the next objects may have too. */
  async #load(object: string, mayLockOut: boolean): Promise<boolean> {
    const options = { signal: this.#host.stopping, outlastsOverload: true };
    try {
      if ((await callBuiltin(this.#host, mayLockOut ? "load" : "load harmless", object, options)) !== false)
        return true;
      this.#obstacle ??= { object };
    } catch (thrown) {
      if (isTransient(thrown)) throw thrown;
      const error = thrown as RaftError;
      if (this.#obstacle?.error === undefined) this.#obstacle = { object, error };
      if (error.code !== "ERR_MACHINE_MODULE") throw error;
    } finally {
      this.#loads++;
    }
    return false;
  }

  #ask(request: Omit<BehindRequest, "wanted">, mayBeStale = false): Promise<Behind> {
    const { session, stopping: signal } = this.#host;
    const query = { ask: "behind", class: this.#name, wanted: wantedBy(this.#class), ...request } as const;
    return ask(session, query, { signal, consistency: mayBeStale ? "local" : "linearizable" });
  }

  /** Repeats a request during an outage, until the objects stop. */
  async #retry<Result>(request: () => Promise<Result>): Promise<Result> {
    const { backend, stopping } = this.#host;
    for (; ; await sleep(backend.clock, RETRY_MS, stopping)) {
      try {
        stopping.throwIfAborted();
        return await request();
      } catch (error) {
        if (stopping.aborted || !isTransient(error)) throw error;
        this.#opening?.resolve();
      }
    }
  }
}
