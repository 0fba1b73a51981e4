import { forgetAbort, whenAborted } from "../base/abort.ts";
import { type Backoff, backoff } from "../base/backoff.ts";
import { type Clock, sleep } from "../base/clock.ts";
import { deferred } from "../base/deferred.ts";
import { RaftError } from "../base/errors.ts";
import type { OpenBackup } from "../storage/backup/read-backup.ts";
import type { ArchivedLog, ArchiveSettings } from "./archived-log.ts";
import { BaseUpload, readManifest, uploadBackup } from "./base.ts";
import type { Bucket } from "./bucket.ts";
import type { Catalog } from "./catalog.ts";
import { FailureLog, type Report } from "./failure-log.ts";
import { ArchiveFiles, DamagedFile } from "./files.ts";
import { type BaseName, LaterFormat, type Manifest } from "./format.ts";
import { enforceRetention } from "./retention.ts";
import { Mismatch, Sequence } from "./sequence.ts";
import type { Writers } from "./writers.ts";

/** The size of a segment's log when the archive catches up. */
const SEGMENT_BYTES = 1 << 20;
/** A base is due when the log since the last one is as large as that base and this, which bounds the replay of a restore. */
const MIN_LOG_BYTES = 16 << 20;
const [HOUR_MS, DAY_MS] = [3_600_000, 86_400_000];
/** How long a start waits for a request or for its first base, and a stop for the rest of the log. */
const PATIENCE_MS = 4_000;
/** How often it looks whether a leader has committed, and whether a base or retention is due. Neither sends a request. */
const [LEADER_POLL_MS, UPKEEP_POLL_MS] = [10, 1_000];
const SHIPPING_RETRY_MS: Backoff = [100, 2_000];
const UPKEEP_RETRY_MS: Backoff = [1_000, HOUR_MS];
const MAX_WASTED_MS = 10_000;
const ATTEMPTS = 3;

export interface ArchiverOptions {
  readonly bucket: Bucket;
  readonly settings: Pick<ArchiveSettings, "everyMs" | "retainMs">;
  readonly writers: Writers;
  readonly log: ArchivedLog;
  /** Passes a backup of the running cluster to `use`, which need not read it to its end. */
  readonly withBackup: <Result>(signal: AbortSignal, use: (backup: OpenBackup) => Promise<Result>) => Promise<Result>;
  readonly clock: Clock;
  readonly report: Report;
  /** The cluster must stop serving. */
  readonly onTakeover: (error: RaftError) => void;
  /** Default: {@link MIN_LOG_BYTES}. */
  readonly minLogBytes?: number;
}

type Waiter = ReturnType<typeof deferred<void>>;

/**
 * Sends a cluster's committed log to its archive, as a slow follower would receive it. Two loops run side by side. Shipping
 * appends segments, and begins a history if the archive is empty or the log has been compacted. Upkeep uploads further bases
 * and enforces retention, which may take minutes.
 *
 * Invariant: a round of shipping releases only the waiters that came before it, and only when a restore would contain all
 * that was committed at its start.
 */
export class Archiver {
  readonly #options: ArchiverOptions;
  readonly #clock: Clock;
  readonly #files: ArchiveFiles;
  readonly #sequence: Sequence;
  readonly #shippingFailures: FailureLog;
  readonly #upkeepFailures: FailureLog;
  /** Aborted with the error that ends the archiver. */
  readonly #ended = new AbortController();
  readonly #tasks: Promise<unknown>[] = [];
  /** Those who wait for the next round, and for the base of this run. */
  readonly #waiters = { round: new Set<Waiter>(), base: new Set<Waiter>() };
  /** Ends the pause before the next round. */
  #pause = new AbortController();
  /** The latest base, unless its manifest is damaged. */
  #base: { readonly name: BaseName; readonly manifest: Manifest } | undefined;
  #hasUploadedBase = false;
  /** How long the last base has taken, if it has failed. */
  #wastedMs = 0;
  /** When all that was committed was last known to be archived, on the monotonic clock and on the wall clock. */
  #caughtUp: { readonly at: number; readonly wall: number | undefined };

  constructor(options: ArchiverOptions) {
    const { bucket, clock, writers, report } = options;
    this.#options = options;
    this.#clock = clock;
    this.#files = new ArchiveFiles(bucket, { attempts: ATTEMPTS, signal: this.#ended.signal, clock });
    this.#sequence = new Sequence({
      files: this.#files,
      writers,
      trustMs: bucket.trustMs,
      warn: (warning) => report("warn", warning),
      onCatalog: (catalog) => this.#loadBase(catalog),
    });
    this.#shippingFailures = new FailureLog(`archiving to ${bucket.url}`, clock, report);
    this.#upkeepFailures = new FailureLog(`uploading a base or deleting old files in ${bucket.url}`, clock, report);
    this.#caughtUp = { at: clock.now(), wall: undefined };
  }

  /** Why it is behind, if a request has failed since the last success. */
  get lastFailure(): RaftError | undefined {
    return this.#shippingFailures.last ?? this.#upkeepFailures.last;
  }

  /** For how long commands have been waiting at most, the requests that have failed, and the bytes that were uploaded. */
  get status(): { readonly lagMs: number; readonly failures: number; readonly bytes: number } {
    const { failures, created } = this.#files.counts;
    return { lagMs: this.#isBehind ? this.#clock.now() - this.#caughtUp.at : 0, failures, bytes: created };
  }

  /**
   * Reads the archive before the cluster starts, for as long as it answers. If it does not, shipping makes up for that.
   * @throws RaftError `ERR_ARCHIVE_MISMATCH`, or `ERR_STORAGE_LOST` if it has a later format.
   */
  async connect(): Promise<void> {
    const settled = new AbortController();
    let refusal: unknown;
    const onError = (error: unknown) => {
      if (isFinal(error)) refusal = error;
      else if (!this.#ended.signal.aborted) this.#shippingFailures.failed(error);
    };
    this.#tasks.push(
      this.#sequence
        .check()
        .catch(onError)
        .finally(() => settled.abort()),
    );
    for (let seen = -1; !settled.signal.aborted && seen < this.#files.counts.successes; ) {
      seen = this.#files.counts.successes;
      await sleep(this.#clock, PATIENCE_MS, settled.signal);
    }
    if (refusal !== undefined) throw refusal;
    if (!settled.signal.aborted) this.#shippingFailures.failed(new Error(`it has not answered for ${PATIENCE_MS} ms`));
    // A failure leaves the ends of earlier runs open, which only weakens the next start's check.
    await this.#options.writers.save().catch(() => {});
  }

  /** Starts archiving. If a base is due, it waits briefly, so that the base precedes the app's first command. */
  async begin(): Promise<void> {
    const isEmpty = this.#sequence.isConnected && this.#sequence.head === undefined;
    const deadline = this.#clock.now() + PATIENCE_MS;
    const waits = isEmpty || this.#needsOwnBase;
    while (waits && this.#options.log.committed === 0 && this.#clock.now() < deadline && !this.#hasEnded) {
      await sleep(this.#clock, LEADER_POLL_MS);
    }
    // The first check may still be in flight.
    const [connecting] = this.#tasks;
    const ship = () => this.#ship();
    this.#tasks.push(connecting?.then(ship) ?? ship(), this.#keepUp(isEmpty));
    if (isEmpty) await this.#within(deadline - this.#clock.now());
  }

  /**
   * Resolves when a restore would contain every command that was acknowledged before the call.
   * @throws RaftError `ERR_ARCHIVE_MISMATCH`, `ERR_STOPPED` or `ERR_ABORTED`.
   */
  async archived(signal?: AbortSignal): Promise<void> {
    await this.#wait("round", signal);
    if (this.#needsOwnBase) await this.#wait("base", signal);
  }

  /** A directory that was absent needs the list of writers. */
  peerStarted(): void {
    if (!this.#hasEnded) this.#options.writers.save().catch(() => {});
  }

  /** Ends all requests, after it has tried for a few seconds to send the rest. It never rejects. */
  async stop(sendsRest: boolean): Promise<void> {
    const hasWork = !this.#hasEnded && this.#options.log.committed > 0 && (this.#isBehind || this.#needsOwnBase);
    if (sendsRest && hasWork && !(await this.#within(PATIENCE_MS)) && !this.#hasEnded) {
      const cause = this.lastFailure;
      const problem = `the last commands are not in the archive ${this.#files.url} after ${PATIENCE_MS} ms`;
      const message = `${problem}${cause ? `: ${cause.message}` : ""}. Keep this directory; its next start sends them`;
      this.#options.report("warn", new RaftError("ERR_ARCHIVE_FAILED", message, { cause }));
    }
    this.#end(new RaftError("ERR_STOPPED", "the cluster was stopped"));
    await Promise.all(this.#tasks);
    this.#options.bucket.close();
  }

  get #hasEnded(): boolean {
    return this.#ended.signal.aborted;
  }

  get #isBehind(): boolean {
    return (this.#sequence.head?.lastIndex ?? 0) < this.#options.log.committed;
  }

  /** A user's state machine is replayed by the code that opens a copy, so no copy may need the log of an earlier run. */
  get #needsOwnBase(): boolean {
    if (this.#hasUploadedBase || this.#sequence.head === undefined) return false;
    return this.#base?.manifest.header.machineKinds?.includes("own") ?? true;
  }

  /** @returns whether everything was archived in time. */
  async #within(ms: number): Promise<boolean> {
    const timeout = new AbortController();
    const cancel = this.#clock.after(ms, () => timeout.abort());
    const [outcome] = await Promise.allSettled([this.archived(timeout.signal)]);
    cancel();
    return outcome.status === "fulfilled";
  }

  async #wait(what: "round" | "base", signal?: AbortSignal): Promise<void> {
    this.#ended.signal.throwIfAborted();
    const waiter = deferred();
    const abort = () => waiter.reject(new RaftError("ERR_ABORTED", "the wait for the archive was aborted"));
    this.#waiters[what].add(waiter);
    this.#pause.abort();
    if (signal?.aborted) abort();
    whenAborted(signal, abort);
    try {
      await waiter.promise;
    } finally {
      forgetAbort(signal, abort);
      this.#waiters[what].delete(waiter);
    }
  }

  #end(reason: RaftError): void {
    if (this.#hasEnded) return;
    this.#ended.abort(reason);
    this.#pause.abort();
    for (const waiter of [...this.#waiters.round, ...this.#waiters.base]) waiter.reject(reason);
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
        if (this.#hasEnded) return;
        if (isFinal(error)) return this.#giveUp(error);
        this.#sequence.distrust();
        const retryMs = backoff(SHIPPING_RETRY_MS, this.#shippingFailures.failed(error));
        // A store that is full would otherwise keep a core busy with reading the state.
        await sleep(this.#clock, Math.max(retryMs, this.#wastedMs), this.#ended.signal);
        this.#wastedMs = 0;
      }
    }
  }

  /** Sends what is committed now. With nothing to send and nobody waiting, it makes no request. */
  async #round(): Promise<void> {
    const [{ log }, sequence] = [this.#options, this.#sequence];
    const waiters = [...this.#waiters.round];
    const now = { at: this.#clock.now(), wall: sequence.wall() };
    const target = log.committed;
    const isDone = () => sequence.isConnected && (sequence.head?.lastIndex ?? 0) >= target;
    if (waiters.length > 0 || !isDone()) await sequence.check();
    while (!isDone()) {
      await this.#sendNext();
      if (!sequence.isConnected) await sequence.check();
    }
    log.hold(sequence.head?.lastIndex ?? 0);
    this.#caughtUp = now;
    this.#shippingFailures.succeeded();
    for (const waiter of waiters) waiter.resolve();
  }

  async #sendNext(): Promise<void> {
    const [{ log }, sequence] = [this.#options, this.#sequence];
    const { head } = sequence;
    if (head === undefined) return this.#beginHistory();
    log.hold(head.lastIndex);
    const page = await log.read(head.lastIndex + 1, SEGMENT_BYTES);
    if (page !== undefined) return sequence.append(page, this.#caughtUp.wall ?? head.since ?? head.time);
    await this.#beginHistory();
    const problem = `the entries after ${head.lastIndex} were compacted before they reached ${this.#files.url}`;
    const message = `${problem}, so the archive has a gap, and continues from a new base. To avoid gaps, raise maxLogBytes`;
    this.#options.report("warn", new RaftError("ERR_ARCHIVE_FAILED", message));
  }

  async #beginHistory(): Promise<void> {
    const sequence = this.#sequence;
    // The file of writers must be writable before a base is worth uploading.
    await this.#options.writers.enrol(this.#files.url);
    this.#options.log.hold(this.#options.log.committed);
    const { id, time, manifest } = await this.#uploadBase(0);
    const name = await sequence.begin(id, time, manifest);
    if (!sequence.isConnected) return;
    // If the base cannot be listed, the next catalog finds it.
    await sequence.list(name).catch((error: unknown) => {
      sequence.disconnect();
      throw error;
    });
    this.#uploaded(name, manifest);
  }

  /** Uploads the state with what is committed now. */
  async #uploadBase(position: number) {
    const [committed, began] = [this.#options.log.committed, this.#sequence.wall()];
    const beganAt = this.#clock.now();
    const upload = new BaseUpload(this.#files, this.#sequence.head?.number ?? 0);
    try {
      const { manifest, lastTime } = await this.#options.withBackup(this.#ended.signal, (backup) =>
        uploadBackup(upload, backup, committed, position),
      );
      // The saved state may be later than `committed`. The log's time may be ahead of the clock.
      const time = Math.ceil(Math.min(Math.max(began, lastTime), this.#sequence.wall()));
      return { id: upload.id, time, manifest };
    } catch (error) {
      this.#wastedMs = Math.min(MAX_WASTED_MS, this.#clock.now() - beganAt);
      await upload.discard();
      throw error;
    }
  }

  #uploaded(name: BaseName, manifest: Manifest): void {
    this.#base = { name, manifest };
    this.#hasUploadedBase = true;
    for (const waiter of this.#waiters.base) waiter.resolve();
  }

  async #loadBase({ bases }: Catalog): Promise<void> {
    const name = bases.at(-1);
    if (name?.id === this.#base?.name.id) return;
    try {
      this.#base = name && { name, manifest: await readManifest(this.#files, name.id) };
    } catch (error) {
      if (!(error instanceof DamagedFile)) throw error;
      this.#base = undefined;
      this.#options.report("warn", new RaftError(error.code, `${error.message}, so a new base is uploaded`));
    }
  }

  #giveUp(error: RaftError): void {
    const isTakeover = error instanceof Mismatch && error.isTakeover;
    this.#options.log.hold(Number.POSITIVE_INFINITY);
    this.#files.counts.failures++;
    this.#end(error);
    if (isTakeover) this.#options.onTakeover(error);
    else this.#options.report("error", new RaftError(error.code, `archiving has stopped: ${error.message}`));
  }

  /** @param isEmpty whether the archive was empty at the start, so that nothing can have expired. */
  async #keepUp(isEmpty: boolean): Promise<void> {
    const { log, settings } = this.#options;
    const everyMs = Math.min(HOUR_MS, Math.max(UPKEEP_POLL_MS, settings.retainMs / 2));
    let retentionAt = isEmpty ? this.#clock.now() + everyMs : Number.NEGATIVE_INFINITY;
    while (!this.#hasEnded) {
      let pauseMs = log.committed === 0 ? LEADER_POLL_MS : UPKEEP_POLL_MS;
      if (!this.#isBehind) this.#caughtUp = { ...this.#caughtUp, at: this.#clock.now() };
      try {
        const canRun = log.committed > 0 && this.#sequence.head !== undefined && !this.#shippingFailures.last;
        if (canRun && this.#isBaseDue) await this.#addBase();
        if (canRun && this.#clock.now() >= retentionAt) {
          // An idle writer learns here that it has been replaced. The start has only just read the archive.
          if (Number.isFinite(retentionAt)) await this.#wait("round");
          retentionAt = this.#clock.now() + everyMs;
          this.#sequence.firstRetained = await enforceRetention(
            this.#files,
            settings.retainMs,
            this.#sequence.firstRetained,
          );
          this.#upkeepFailures.succeeded();
        }
      } catch (error) {
        if (this.#hasEnded) return;
        pauseMs = Math.min(
          this.#needsOwnBase ? PATIENCE_MS : everyMs,
          backoff(UPKEEP_RETRY_MS, this.#upkeepFailures.failed(error)),
        );
      }
      await sleep(this.#clock, pauseMs, this.#ended.signal);
    }
  }

  get #isBaseDue(): boolean {
    const [base, { head }] = [this.#base, this.#sequence];
    if (base === undefined || head === undefined || this.#needsOwnBase) return true;
    const { minLogBytes = MIN_LOG_BYTES, settings } = this.#options;
    const logBytes = head.position - base.manifest.position;
    const isOld = Math.abs(this.#clock.wall() - base.name.time) >= Math.min(DAY_MS, settings.retainMs);
    return (
      logBytes >= Math.max(minLogBytes, base.manifest.bytes) ||
      (isOld && head.lastIndex > base.manifest.header.lastIndex)
    );
  }

  /** A base is listed only once the segments have reached its last entry, since a takeover would abandon any other. */
  async #addBase(): Promise<void> {
    const { head } = this.#sequence;
    if (head === undefined) return;
    const { id, time, manifest } = await this.#uploadBase(head.position);
    await this.#wait("round");
    const reached = this.#sequence.head;
    if (reached?.start.id !== head.start.id || reached.lastIndex < manifest.header.lastIndex) return;
    const name = { after: head.number, time, id };
    await this.#sequence.list(name);
    this.#uploaded(name, manifest);
    this.#upkeepFailures.succeeded();
  }
}

/** Whether no later attempt can succeed: the archive is another's, or has a later format. */
function isFinal(error: unknown): error is RaftError {
  return error instanceof Mismatch || error instanceof LaterFormat;
}
