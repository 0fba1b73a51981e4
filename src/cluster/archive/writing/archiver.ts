import { RaftError } from "../../../base/errors/errors.ts";
import { forgetAbort, whenAborted } from "../../../base/time/abort.ts";
import { type Backoff, backoff } from "../../../base/time/backoff.ts";
import { type Clock, sleep } from "../../../base/time/clock.ts";
import type { Identity } from "../../directory/identity.ts";
import { type ArchiveSettings, waitsForArchive } from "../archived-log.ts";
import type { Bucket } from "../buckets/bucket.ts";
import { type Coverage, coverageOf, notSent } from "../coverage.ts";
import { ArchiveFiles } from "../files.ts";
import { LaterFormat, type LogSegment } from "../format.ts";
import { FailureLog } from "./failure-log.ts";
import { settledIn } from "./members.ts";
import { Mismatch } from "./mismatch.ts";
import { Sequence } from "./sequence.ts";
import { LEADER_POLL_MS, Upkeep, type UpkeepOptions } from "./upkeep.ts";
import { WriterClock } from "./writer-clock.ts";
import type { Writers } from "./writers.ts";

/** The size of a segment's log when the archive catches up. */
const SEGMENT_BYTES = 1 << 20;
/** How long a start waits to learn whether it may continue the archive. */
const CONNECT_MS = 3_000;
/** How long it waits for that and its first base together, and a stop for the rest of the log. */
const PATIENCE_MS = 4_000;
/** Replaces both for a start that calls are waiting for, since those time out after five seconds by default. */
const OWNER_CHANGE_MS = 500;
/** How long a stop waits for entries that are expendable. */
const EXPENDABLE_MS = 200;
const SHIPPING_RETRY_MS: Backoff = [100, 2_000];
const MAX_WASTED_MS = 10_000;
const ATTEMPTS = 3;
/** How often an archiver that is standing by looks for a change, while a reader waits for it. That sends no request. */
const STANDBY_POLL_MS = 100;

export interface ArchiverOptions extends UpkeepOptions {
  readonly settings: Pick<ArchiveSettings, "everyMs" | "retainMs" | "wait">;
  readonly bucket: Bucket;
  readonly writers: Writers;
  /** Reads `cluster.json`. Without it, segments have no `settled`. */
  readonly readIdentity?: () => Promise<Identity>;
  /** Whether this process changes nothing. The archiver then stands by until another process needs it. */
  readonly isReadOnly?: boolean | undefined;
  /** Whether this process takes over from another owner of the directory. */
  readonly replacesOwner?: boolean | undefined;
  /** The cluster must stop serving. */
  readonly onTakeover: (error: RaftError) => void;
}

type Waiter = PromiseWithResolvers<void>;
/** What one waits for: the next round, only its entries that are not expendable, a base, or `awaitCoverage`. */
type Goal = "round" | "required" | "base" | "coverage";

/**
 * Sends a cluster's committed log to its archive, as a slow follower would receive it. Each round of shipping appends
 * segments, and begins a history if the archive is empty or the log has been compacted. {@link Upkeep} runs beside that.
 *
 * Invariant: a round of shipping releases only the waiters that came before it, and only when a restore would contain all
 * that was committed at its start. A caller of {@link archived} may be released earlier: when the head has reached
 * `log.required`, and requests that were sent after the call show that it is still the archive's last segment.
 */
export class Archiver {
  /** A read-only owner applies that of the last writing owner, and never its own. Undefined if none is recorded. */
  readonly retainMs: number | undefined;
  readonly #options: ArchiverOptions;
  readonly #clock: Clock;
  readonly #files: ArchiveFiles;
  readonly #sequence: Sequence;
  readonly #writerClock: WriterClock;
  readonly #upkeep: Upkeep;
  readonly #shippingFailures: FailureLog;
  /** Aborted with the error that ends the archiver. */
  readonly #ended = new AbortController();
  readonly #tasks: Promise<unknown>[] = [];
  readonly #waiters: Record<Goal, Set<Waiter>> = {
    round: new Set(),
    required: new Set(),
    base: new Set(),
    coverage: new Set(),
  };
  /** Whether {@link #releaseEarly} is running. */
  #isConfirming = false;
  /** Whether a stop is sending expendable entries. That is not retried, and its failure is not reported. */
  #isLastAttempt = false;
  /** Ends the pause before the next round. */
  #pause = new AbortController();
  /** The last entry before the latest gap that was reported. */
  #gapAfter: number | undefined;
  /** How long the last base has taken, if it has failed. */
  #wastedMs = 0;
  /** When all that is required was last known to be archived, on the monotonic clock. */
  #caughtUpAt: number;
  /** How much longer the start may wait for the archive. */
  #patienceMs: number;
  /** When a stop gives up, unless more than `bytes` have been uploaded by then. */
  #stopLimit: { readonly bytes: number; readonly deadline: number } | undefined;
  /** Whether it has written nothing, since it is read-only. */
  #isStandingBy: boolean;
  /** What it has found while standing by. The log gets no command in that time, so it looks once. */
  #coverage: Coverage | undefined;

  constructor(options: ArchiverOptions) {
    const { bucket, clock, writers, report } = options;
    this.#options = options;
    this.#clock = clock;
    this.retainMs = options.isReadOnly ? writers.retainMsOf(bucket.url) : options.settings.retainMs;
    this.#files = new ArchiveFiles(bucket, { attempts: ATTEMPTS, signal: this.#ended.signal, clock });
    const warn = (warning: RaftError) => report("warn", warning);
    const writerClock = new WriterClock(clock, bucket.url, warn);
    this.#writerClock = writerClock;
    this.#sequence = new Sequence({ files: this.#files, writers, writerClock, trustMs: bucket.trustMs, warn });
    this.#shippingFailures = new FailureLog(`archiving to ${bucket.url}`, clock, report);
    this.#upkeep = new Upkeep(options, {
      files: this.#files,
      sequence: this.#sequence,
      writerClock,
      ended: this.#ended.signal,
      failures: this.#shippingFailures,
      retainMs: this.retainMs,
      round: () => this.#wait("round"),
      onPoll: () => {
        if (!this.#lacksRequired) this.#caughtUpAt = clock.now();
        if (!this.#upkeep.needsBase) for (const waiter of this.#waiters.base) waiter.resolve();
      },
    });
    this.#caughtUpAt = clock.now();
    this.#patienceMs = options.replacesOwner ? OWNER_CHANGE_MS : PATIENCE_MS;
    this.#isStandingBy = options.isReadOnly ?? false;
  }

  /** Why it is behind, if a request has failed since the last success, or it is standing by. */
  get lastFailure(): RaftError | undefined {
    if (this.#isStandingBy && this.#coverage === "incomplete") return notSent(this.#files.url);
    return this.#shippingFailures.last ?? this.#upkeep.lastFailure;
  }

  /** The same for segments alone. */
  get shippingFailure(): RaftError | undefined {
    return this.#shippingFailures.last;
  }

  /** Why old files are not deleted, or missing ones not searched for. No call fails because of it. */
  get upkeepFailure(): string | undefined {
    if (this.retainMs !== undefined || this.#isStandingBy) return this.#upkeep.checkFailures.last?.message;
    const problem =
      `no file of ${this.#files.url} expires, since the directory's owner is read-only, and no writing one has ` +
      "recorded its retainMs";
    return `${problem}. Stop the read-only owner, so that a process without readOnly owns the directory`;
  }

  /** Whether all that is required has been archived. It sends no request, so it does not notice a takeover. */
  get isUpToDate(): boolean {
    if (this.#hasEnded || this.#isStandingBy) return false;
    return this.#options.log.committed > 0 && !this.#lacksRequired && !this.#upkeep.needsBase;
  }

  /** For how long commands have been waiting at most, the requests that have failed, and the bytes that were uploaded. */
  get status(): { readonly lagMs: number; readonly failures: number; readonly bytes: number } {
    const { failures, created } = this.#files.counts;
    return { lagMs: this.#lacksRequired ? this.#clock.now() - this.#caughtUpAt : 0, failures, bytes: created };
  }

  /**
   * Reads the archive before the cluster starts. If that is slow, it goes on beside the start.
   * @throws RaftError `ERR_ARCHIVE_MISMATCH`, or `ERR_STORAGE_LOST` if it has a later format.
   */
  async connect(): Promise<void> {
    if (this.#isStandingBy) return;
    const [settled, began] = [new AbortController(), this.#clock.now()];
    let refusal: RaftError | undefined;
    const onError = (error: unknown) => {
      if (isFinal(error)) refusal = error;
      else if (!this.#ended.signal.aborted) this.#shippingFailures.failed(error);
    };
    const cancelWarning = this.#clock.after(CONNECT_MS, () => {
      const problem = `it is slow or unreachable, and was not read within ${CONNECT_MS} ms`;
      onError(new RaftError("ERR_ARCHIVE_FAILED", problem));
    });
    const onSettled = () => {
      cancelWarning();
      settled.abort();
    };
    this.#tasks.push(this.#sequence.check().catch(onError).finally(onSettled));
    await sleep(this.#clock, Math.min(CONNECT_MS, this.#patienceMs), settled.signal);
    this.#patienceMs -= this.#clock.now() - began;
    refusal ??= this.#sequence.refusal;
    if (refusal !== undefined) throw refusal;
  }

  /**
   * Starts archiving. If a base is due, it waits briefly, so that the base precedes the app's first command.
   * @param hasMigrated whether this start has migrated the state. Like the first base, this one is then awaited briefly.
   */
  async begin(hasMigrated = false): Promise<void> {
    if (this.#isStandingBy) return void this.#tasks.push(this.#standBy());
    const deadline = this.#clock.now() + this.#patienceMs;
    if (!this.#hasEnded) await this.#options.writers.recordRetention(this.#files.url, this.#options.settings.retainMs);
    const isEmpty = this.#sequence.isConnected && this.#sequence.head === undefined;
    const waits = isEmpty || this.#upkeep.needsBase;
    while (waits && this.#options.log.committed === 0 && this.#clock.now() < deadline && !this.#hasEnded) {
      await sleep(this.#clock, LEADER_POLL_MS);
    }
    // The first check may still be in flight.
    const [connecting] = this.#tasks;
    const ship = () => this.#ship();
    this.#tasks.push(connecting?.then(ship) ?? ship(), this.#upkeep.run(isEmpty));
    if (isEmpty || hasMigrated) await this.#within(deadline - this.#clock.now(), (signal) => this.archived(signal));
  }

  /**
   * Resolves when a restore would contain every command that was acknowledged before the call, except expendable ones.
   * @param isReadOnly whether the caller's process is. It never makes an archiver write that is standing by.
   * @throws RaftError `ERR_ARCHIVE_MISMATCH`, `ERR_STOPPED` or `ERR_ABORTED`.
   */
  async archived(signal?: AbortSignal, isReadOnly = false): Promise<void> {
    if (isReadOnly && this.#isUnchanged && !this.#hasEnded) return;
    await this.#wait("required", signal);
    if (this.#upkeep.needsBase) await this.#wait("base", signal);
  }

  /**
   * Waits while it is standing by and the archive lacks commands of an earlier owner, which {@link archived} ignores for a
   * read-only process. It never makes the archiver write.
   * @throws RaftError as {@link archived} does.
   */
  async awaitCoverage(signal?: AbortSignal): Promise<void> {
    if (this.#isStandingBy) await this.#wait("coverage", signal);
  }

  /**
   * Begins the next round at once, if the archive is behind.
   * @returns the last segment that is known to be written.
   * @throws RaftError why the archiver has ended.
   */
  hurry(): LogSegment | undefined {
    this.#ended.signal.throwIfAborted();
    if (this.#isBehind) this.#pause.abort();
    return this.#sequence.head;
  }

  /** See `Upkeep.requestBase`. */
  requestBase(segment: number): boolean {
    return this.#upkeep.requestBase(segment);
  }

  /**
   * See `Upkeep.requestState`. An archiver that is standing by writes no base, and returns true.
   * @throws RaftError why the archiver has ended.
   */
  requestState(index: number): boolean {
    this.#ended.signal.throwIfAborted();
    return this.#isUnchanged || this.#upkeep.requestState(index);
  }

  /**
   * How much longer a stop may wait for the archive. Its waits share one limit, which begins at the first call, and again
   * at each call that finds more uploaded.
   */
  stopPatienceMs(): number {
    const [now, { bytes }] = [this.#clock.now(), this.status];
    if (this.#stopLimit?.bytes !== bytes) this.#stopLimit = { bytes, deadline: now + PATIENCE_MS };
    return Math.max(0, this.#stopLimit.deadline - now);
  }

  /** Ends all requests, after it has tried for a few seconds to send the rest. It never rejects. */
  async stop(sendsRest: boolean): Promise<void> {
    const patienceMs = this.stopPatienceMs();
    const deadline = this.#clock.now() + patienceMs;
    // Until a leader has committed, it is unknown what an earlier run has left.
    const hasWork = this.#options.log.committed === 0 || this.#lacksRequired || this.#upkeep.needsBase;
    const waits = sendsRest && hasWork && !this.#hasEnded && !this.#isUnchanged;
    if (waits && !(await this.#within(patienceMs, (signal) => this.archived(signal))) && !this.#hasEnded) {
      const cause = this.lastFailure;
      const problem = `the last commands are not in the archive ${this.#files.url} after ${PATIENCE_MS} ms`;
      const message = `${problem}${cause ? `: ${cause.message}` : ""}. Keep this directory; its next start sends them`;
      this.#options.report("warn", new RaftError("ERR_ARCHIVE_FAILED", message, { cause }));
    }
    if (sendsRest) await this.#upkeep.finish(deadline);
    if (sendsRest && this.#lacksOnlyExpendable) {
      this.#isLastAttempt = true;
      await this.#within(EXPENDABLE_MS, (signal) => this.#wait("round", signal));
    }
    this.#end(stopped());
    await Promise.all(this.#tasks);
    this.#options.bucket.close();
  }

  get #hasEnded(): boolean {
    return this.#ended.signal.aborted;
  }

  /** Whether it is standing by, and no process has made a change. */
  get #isUnchanged(): boolean {
    return this.#isStandingBy && !this.#options.log.hasProposals;
  }

  get #isBehind(): boolean {
    return !this.#isUnchanged && (this.#sequence.head?.lastIndex ?? 0) < this.#options.log.committed;
  }

  get #lacksRequired(): boolean {
    return !this.#isUnchanged && (this.#sequence.head?.lastIndex ?? 0) < this.#options.log.required;
  }

  get #lacksOnlyExpendable(): boolean {
    return this.#isBehind && !this.#lacksRequired;
  }

  /** @returns whether the wait has succeeded in time. */
  async #within(ms: number, wait: (signal: AbortSignal) => Promise<void>): Promise<boolean> {
    const timeout = new AbortController();
    const cancel = this.#clock.after(ms, () => timeout.abort());
    const [outcome] = await Promise.allSettled([wait(timeout.signal)]);
    cancel();
    return outcome.status === "fulfilled";
  }

  async #wait(what: Goal, signal?: AbortSignal): Promise<void> {
    this.#ended.signal.throwIfAborted();
    const waiter = Promise.withResolvers<void>();
    const abort = () => waiter.reject(new RaftError("ERR_ABORTED", "the wait for the archive was aborted"));
    this.#waiters[what].add(waiter);
    this.#pause.abort();
    void this.#releaseEarly();
    if (signal?.aborted) abort();
    whenAborted(signal, abort);
    try {
      await waiter.promise;
    } finally {
      forgetAbort(signal, abort);
      this.#waiters[what].delete(waiter);
    }
  }

  /**
   * Keeps an upload of expendable entries, which may be slow or refused, from delaying the callers of `archived`. They get
   * the check for a takeover that they would get without those entries. If that fails, they wait for the round.
   */
  async #releaseEarly(): Promise<void> {
    if (this.#isConfirming) return;
    this.#isConfirming = true;
    const { required } = this.#waiters;
    while (required.size > 0 && this.#lacksOnlyExpendable) {
      const waiters = [...required];
      if (!(await this.#sequence.confirmHead())) break;
      for (const waiter of waiters) {
        required.delete(waiter);
        waiter.resolve();
      }
    }
    this.#isConfirming = false;
  }

  #end(reason: RaftError): void {
    if (this.#hasEnded) return;
    this.#ended.abort(reason);
    this.#pause.abort();
    for (const waiters of Object.values(this.#waiters)) for (const waiter of waiters) waiter.reject(reason);
  }

  /**
   * Writes nothing, since the directory may be a copy, whose first segment would lock the original out. It begins to archive
   * when another process makes a change, or waits for commands that an earlier owner has not sent.
   */
  async #standBy(): Promise<void> {
    const { log, writers, settings } = this.#options;
    const { required: waiters, coverage: readers } = this.#waiters;
    while (this.#isUnchanged && !this.#hasEnded) {
      this.#pause = new AbortController();
      this.#caughtUpAt = this.#clock.now();
      try {
        if (log.committed === 0) await sleep(this.#clock, LEADER_POLL_MS, this.#pause.signal);
        else if (this.#coverage === undefined && waiters.size + readers.size > 0) {
          this.#coverage = await coverageOf(this.#files, writers, log);
          this.#shippingFailures.succeeded();
        } else {
          if (waiters.size > 0 && this.#coverage !== "complete") break;
          if (this.#coverage !== "incomplete") for (const waiter of [...waiters, ...readers]) waiter.resolve();
          await sleep(this.#clock, readers.size > 0 ? STANDBY_POLL_MS : settings.everyMs, this.#pause.signal);
        }
      } catch (error) {
        await this.#recover(error);
      }
    }
    if (this.#hasEnded) return;
    this.#isStandingBy = false;
    for (const reader of readers) reader.resolve();
    await Promise.all([this.#ship(), this.#upkeep.run(false)]);
  }

  async #ship(): Promise<void> {
    const { log, settings } = this.#options;
    while (!this.#hasEnded) {
      const began = this.#clock.now();
      this.#pause = new AbortController();
      try {
        if (log.committed === 0) await sleep(this.#clock, LEADER_POLL_MS, this.#ended.signal);
        else {
          await this.#round();
          await sleep(this.#clock, began + settings.everyMs - this.#clock.now(), this.#pause.signal);
        }
      } catch (error) {
        await this.#recover(error);
      }
    }
  }

  /** Ends the archiver if an error is final, and otherwise waits for the next attempt. */
  async #recover(error: unknown): Promise<void> {
    if (this.#hasEnded) return;
    if (isFinal(error)) return this.#giveUp(error);
    if (this.#isLastAttempt) return this.#end(stopped());
    this.#sequence.distrust(true);
    const retryMs = backoff(SHIPPING_RETRY_MS, this.#shippingFailures.failed(error));
    // A store that is full would otherwise keep a core busy with reading the state.
    await sleep(this.#clock, Math.max(retryMs, this.#wastedMs), this.#ended.signal);
    this.#wastedMs = 0;
  }

  /** Sends what is committed now. With nothing to send and nobody waiting, it makes no request. */
  async #round(): Promise<void> {
    const [{ log }, sequence] = [this.#options, this.#sequence];
    const waiters = [...this.#waiters.round, ...this.#waiters.required];
    const target = log.committed;
    const began = this.#clock.now();
    const isBehind = this.#isBehind;
    const endRound = this.#writerClock.beginRound(isBehind);
    // No segment will reveal a takeover, so the check must. It covers the base too.
    if (waiters.length > 0 && !isBehind) sequence.distrust();
    if (waiters.length > 0 || isBehind) await sequence.check();
    const verified = waiters.length > 0 && isBehind ? sequence.verifyBase() : undefined;
    await this.#sendUpTo(target).finally(() => verified);
    // `verifyBase` runs beside the uploads to save a round trip, so it may disconnect after they have ended. The waiters
    // must then wait until the archive has been read again, and has what it lacked. Otherwise this makes no request.
    await this.#sendUpTo(target);
    log.hold(sequence.head?.lastIndex ?? 0);
    this.#caughtUpAt = Math.max(this.#caughtUpAt, began);
    endRound();
    if (this.#shippingFailures.last !== undefined) this.#upkeep.retryCheck();
    this.#shippingFailures.succeeded();
    for (const waiter of waiters) waiter.resolve();
  }

  async #sendUpTo(target: number): Promise<void> {
    const sequence = this.#sequence;
    while (!sequence.isConnected || (sequence.head?.lastIndex ?? 0) < target) {
      await (sequence.isConnected ? this.#sendNext() : sequence.check());
    }
  }

  async #sendNext(): Promise<void> {
    const [{ log, readIdentity }, sequence] = [this.#options, this.#sequence];
    const { head } = sequence;
    if (head === undefined) return this.#beginHistory();
    void this.#releaseEarly();
    log.hold(head.lastIndex);
    const { committed } = log;
    const page = await log.read(head.lastIndex + 1, SEGMENT_BYTES);
    if (page !== undefined)
      return sequence.append(page, committed, readIdentity && (await settledIn(page.batches, readIdentity)));
    const problem = `the entries after ${head.lastIndex} were compacted before they reached ${this.#files.url}`;
    const advice =
      "To avoid gaps, raise maxLogBytes, and give the option archive to every process that opens the directory";
    const message = `${problem}, so the archive has a gap, and continues from a new base. ${advice}`;
    if (this.#gapAfter !== head.lastIndex) this.#options.report("warn", new RaftError("ERR_ARCHIVE_FAILED", message));
    this.#gapAfter = head.lastIndex;
    await this.#beginHistory();
  }

  async #beginHistory(): Promise<void> {
    const { log } = this.#options;
    log.hold(log.committed);
    const began = this.#clock.now();
    await this.#upkeep.beginHistory().catch((error: unknown) => {
      this.#wastedMs = Math.min(MAX_WASTED_MS, this.#clock.now() - began);
      throw error;
    });
  }

  #giveUp(error: RaftError): void {
    const isSuperseded = error instanceof Mismatch && error.isSuperseded;
    this.#options.log.hold(Number.POSITIVE_INFINITY);
    this.#files.counts.failures++;
    this.#end(error);
    if (isSuperseded || waitsForArchive(this.#options.settings)) this.#options.onTakeover(error);
    else this.#options.report("error", new RaftError(error.code, `archiving has stopped: ${error.message}`));
  }
}

function stopped(): RaftError {
  return new RaftError("ERR_STOPPED", "the cluster was stopped");
}

/** Whether no later attempt can succeed: the archive is another's, or has a later format. */
function isFinal(error: unknown): error is RaftError {
  return error instanceof Mismatch || error instanceof LaterFormat;
}
