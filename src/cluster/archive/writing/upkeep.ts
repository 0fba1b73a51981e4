import { invariant, RaftError } from "../../../base/errors/errors.ts";
import { whenAborted } from "../../../base/time/abort.ts";
import { type Backoff, backoff } from "../../../base/time/backoff.ts";
import { type Clock, sleep } from "../../../base/time/clock.ts";
import type { OpenBackup } from "../../../storage/backup/read-backup.ts";
import type { ArchivedLog } from "../archived-log.ts";
import { type BaseUpload, uploadBackup } from "../base.ts";
import type { ArchiveFiles } from "../files.ts";
import { LATEST_FORMAT } from "../format.ts";
import { FailureLog, type Report } from "./failure-log.ts";
import { enforceRetention } from "./retention.ts";
import type { Sequence } from "./sequence.ts";
import { abandonedPieces, writerUpload } from "./unfinished-bases.ts";
import type { WriterClock } from "./writer-clock.ts";

/** A base is due when the log since the last one is as large as that base and this, which bounds the replay of a restore. */
const MIN_LOG_BYTES = 16 << 20;
const [HOUR_MS, DAY_MS] = [3_600_000, 86_400_000];
/** How often it looks whether a leader has committed. That sends no request. */
export const LEADER_POLL_MS = 10;
/** The same for whether a base or retention is due. */
const POLL_MS = 1_000;
const RETRY_MS: Backoff = [1_000, HOUR_MS];
/** The longest delay after a failure while `archived()`, `snapshot()` or a purge depends on a base. */
const URGENT_MS = 4_000;

export interface UpkeepOptions {
  readonly log: ArchivedLog;
  /** Passes a backup of the running cluster to `use`, which need not read it to its end. */
  readonly withBackup: <Result>(signal: AbortSignal, use: (backup: OpenBackup) => Promise<Result>) => Promise<Result>;
  readonly clock: Clock;
  readonly report: Report;
  /** Default: {@link MIN_LOG_BYTES}. */
  readonly minLogBytes?: number;
}

/** What upkeep needs of the archiver that ships the log. */
interface Shipping {
  readonly files: ArchiveFiles;
  readonly sequence: Sequence;
  readonly writerClock: WriterClock;
  readonly ended: AbortSignal;
  readonly failures: FailureLog;
  /** See `Archiver.retainMs`. */
  readonly retainMs: number | undefined;
  /** Resolves when the segments have all that is committed. */
  round(): Promise<void>;
  /** Called about once a second, and after each base. */
  onPoll(): void;
}

/**
 * Uploads bases, and checks the archive for missing and expired files, either of which may take minutes. Each has its
 * own loop, so that a store that is too full for a base still loses its expired files.
 */
export class Upkeep {
  readonly #options: UpkeepOptions;
  readonly #shipping: Shipping;
  readonly #baseFailures: FailureLog;
  /** The failures of retention and of the search for missing files. No call depends on either. */
  readonly checkFailures: FailureLog;
  readonly #retentionMs: number;
  /** The ids of this run's bases, also during their upload. One can be the latest before it is listed. */
  readonly #uploads = new Set<string>();
  /** What {@link finish} waits for: the first turn of each loop, and a base in flight. */
  readonly #pending = new Set<"base" | "retention">();
  /** The number of a segment from which on a base is wanted; see {@link requestBase}. */
  #requested = 0;
  /** An entry that the state of the latest base is to include; see {@link requestState}. */
  #requestedIndex = 0;
  /** Ends the pause before the next look at whether a base is due. */
  #pause = new AbortController();
  /** Ends the pause after the current check, if that fails. */
  #checkBackoff = new AbortController();

  constructor(options: UpkeepOptions, shipping: Shipping) {
    this.#options = options;
    this.#shipping = shipping;
    const { url } = shipping.files;
    const { clock, report } = options;
    this.#baseFailures = new FailureLog(`uploading a base to ${url}`, clock, report);
    this.checkFailures = new FailureLog(`deleting old files or finding missing ones in ${url}`, clock, report);
    this.#retentionMs = Math.min(HOUR_MS, Math.max(POLL_MS, (shipping.retainMs ?? DAY_MS) / 2));
    whenAborted(shipping.ended, () => {
      this.#pause.abort();
      this.#checkBackoff.abort();
    });
  }

  /** Why a base is overdue. */
  get lastFailure(): RaftError | undefined {
    return this.#baseFailures.last;
  }

  /**
   * Whether a restore needs a new base besides the segments: the latest one is damaged, or is of an earlier run of a user's
   * state machine. That is replayed by the code that opens a copy, which may have changed since.
   */
  get needsBase(): boolean {
    const { head, base } = this.#shipping.sequence;
    if (head === undefined || base === undefined) return head !== undefined;
    return !this.#uploads.has(base.name.id) && (base.manifest.header.machineKinds?.includes("own") ?? true);
  }

  /**
   * Requests a base whose upload begins once this segment exists, so that retention can delete all earlier bases and segments.
   * @returns whether the archive has one.
   */
  requestBase(segment: number): boolean {
    const { head, base } = this.#shipping.sequence;
    if (head === undefined) return false;
    // The numbers begin again in an archive that has been emptied.
    if (base !== undefined && (base.name.after >= segment || head.number < segment - 1)) return true;
    if (segment > this.#requested) this.#pause.abort();
    this.#requested = Math.max(this.#requested, segment);
    return false;
  }

  /**
   * Requests a base whose state includes this entry, so that a restore replays none up to it. Every store must have a
   * snapshot with that entry.
   * @returns whether the archive has one.
   */
  requestState(index: number): boolean {
    if (index > this.#requestedIndex) this.#pause.abort();
    this.#requestedIndex = Math.max(this.#requestedIndex, index);
    return this.#hasState(index);
  }

  #hasState(index: number): boolean {
    return (this.#shipping.sequence.base?.manifest.header.state?.index ?? 0) >= index;
  }

  get #isRequested(): boolean {
    const { head, base } = this.#shipping.sequence;
    if (!this.#hasState(this.#requestedIndex)) return true;
    return (base?.name.after ?? 0) < this.#requested && this.#requested <= (head?.number ?? 0);
  }

  /**
   * Runs until the archiver ends. It never rejects.
   * @param isEmpty whether the archive was empty at the start, so that nothing can have expired.
   */
  async run(isEmpty: boolean): Promise<void> {
    if (!isEmpty) this.#pending.add("base").add("retention");
    await Promise.all([this.#addBases(), this.#retain(isEmpty)]);
  }

  /**
   * Waits for the work that a stop would cut short, unless shipping fails. Without that, an app with only short runs would
   * never complete a base or delete a file.
   * @param deadline on the monotonic clock.
   */
  async finish(deadline: number): Promise<void> {
    const [{ clock }, { ended, failures }] = [this.#options, this.#shipping];
    while (this.#pending.size > 0 || this.needsBase) {
      if (clock.now() >= deadline || ended.aborted || failures.last !== undefined) return;
      await sleep(clock, LEADER_POLL_MS, ended);
    }
  }

  /** Call it when an outage has ended. A check that has failed, or is in flight and fails, is repeated at once. */
  retryCheck(): void {
    this.#checkBackoff.abort();
  }

  /** Uploads a base, and appends a segment that begins a history with it, unless its number is taken. */
  async beginHistory(): Promise<void> {
    const { id, time, manifest } = await this.#upload(0);
    await this.#shipping.sequence.begin(id, time, manifest);
  }

  async #addBases(): Promise<void> {
    const { log, clock } = this.#options;
    const { sequence, ended, failures, onPoll } = this.#shipping;
    while (!ended.aborted) {
      const isInformed = log.committed > 0 && sequence.isConnected;
      let pauseMs = this.#pollMs;
      this.#pause = new AbortController();
      try {
        if (log.committed > 0 && failures.last === undefined && this.#isBaseDue) {
          this.#pending.add("base");
          await this.#addBase().finally(() => this.#pending.delete("base"));
        }
      } catch (error) {
        if (ended.aborted) return;
        const maxMs = this.needsBase || this.#isRequested ? URGENT_MS : this.#retentionMs;
        pauseMs = Math.min(maxMs, backoff(RETRY_MS, this.#baseFailures.failed(error)));
      }
      if (isInformed) this.#pending.delete("base");
      onPoll();
      await sleep(clock, pauseMs, this.#pause.signal);
    }
  }

  /** Short at the start, until a leader has committed and the archive has been read. */
  get #pollMs(): number {
    const { sequence, failures } = this.#shipping;
    const isConnecting = this.#pending.size > 0 && !sequence.isConnected && failures.last === undefined;
    return this.#options.log.committed === 0 || isConnecting ? LEADER_POLL_MS : POLL_MS;
  }

  get #isBaseDue(): boolean {
    const { base, head } = this.#shipping.sequence;
    if (base === undefined || head === undefined || this.needsBase) return this.needsBase;
    if (base.manifest.format < LATEST_FORMAT) return true;
    const { minLogBytes = MIN_LOG_BYTES, clock } = this.#options;
    const isLong = head.position - base.manifest.position >= Math.max(minLogBytes, base.manifest.bytes);
    const isOld = Math.abs(clock.wall() - base.name.time) >= Math.min(DAY_MS, this.#shipping.retainMs ?? DAY_MS);
    return this.#isRequested || ((isLong || isOld) && head.lastIndex > base.manifest.header.lastIndex);
  }

  /** A base is listed only once the segments have reached its last entry, since a takeover would abandon any other. */
  async #addBase(): Promise<void> {
    const { sequence, round } = this.#shipping;
    const { head, base } = sequence;
    invariant(head !== undefined, () => "a base is due for no history");
    const { id, time, manifest } = await this.#upload(head.position);
    await round();
    const reached = sequence.head;
    // After a gap or a loss of files, the segments since `head` do not lead to the base.
    const isUnbroken = reached?.start.id === head.start.id && sequence.base?.name.id === base?.name.id;
    if (!isUnbroken || reached.lastIndex < manifest.header.lastIndex) return;
    await sequence.adopt({ after: head.number, time, id });
    this.#baseFailures.succeeded();
  }

  /** Uploads the state with what is committed now. */
  async #upload(position: number) {
    const { files, sequence, writerClock, ended } = this.#shipping;
    const [committed, began, head] = [this.#options.log.committed, writerClock.wall(), sequence.head];
    let upload: BaseUpload | undefined;
    try {
      return await this.#options.withBackup(ended, async (backup) => {
        const opened = writerClock.wall();
        await this.#deleteAbandoned(backup.header.cluster);
        upload = writerUpload(files, head, backup.header.cluster);
        this.#uploads.add(upload.id);
        const { manifest, lastTime } = await uploadBackup(upload, backup, committed, position);
        // A saved state that is later than `committed` arose while the backup was being opened. The log's time can only
        // narrow that down, since it may be ahead of the clock.
        const reached = manifest.header.lastIndex > committed ? Math.min(Math.max(began, lastTime), opened) : began;
        // The clock may have been set back since.
        const time = Math.ceil(Math.min(reached, writerClock.wall()));
        return { id: upload.id, time, manifest };
      });
    } catch (error) {
      await upload?.discard();
      if (upload !== undefined) this.#uploads.delete(upload.id);
      throw error;
    }
  }

  async #deleteAbandoned(cluster: string): Promise<void> {
    const { files, sequence } = this.#shipping;
    const pieces = await abandonedPieces(files, sequence.head, cluster, (id) => this.#uploads.has(id));
    if (pieces.length === 0) return;
    const problem = `several uploads of a base to ${files.url} were interrupted, and old files are kept until one is complete`;
    const advice = "If the app's runs are short, let one last for as long as the upload of its data takes";
    this.#options.report("warn", new RaftError("ERR_ARCHIVE_FAILED", `${problem}. ${advice}`));
    // A writer without the right to delete still needs its base. Retention reports the lack of that right.
    await files.delete(pieces).catch(() => {});
  }

  async #retain(isEmpty: boolean): Promise<void> {
    const { log, clock } = this.#options;
    const { files, sequence, writerClock, ended, round, retainMs } = this.#shipping;
    const refused = new Map<string, number>();
    const until = async (holds: () => boolean) => {
      while (!holds() && !ended.aborted) await sleep(clock, this.#pollMs, ended);
    };
    const enforce = async () => {
      await until(() => log.committed > 0);
      if (retainMs === undefined) return;
      writerClock.firstRetained = await enforceRetention(files, retainMs, writerClock.firstRetained, refused);
    };
    const pause = async (ms = this.#retentionMs, signal = ended) => {
      await sleep(clock, ms, signal);
      if (this.#shipping.failures.last !== undefined) return;
      // Here a writer learns that its base is no longer listed, and an idle writer learns of a takeover.
      sequence.disconnect();
      round().catch(() => {});
    };
    if (isEmpty) await pause();
    while (!ended.aborted) {
      await until(() => sequence.isConnected);
      this.#checkBackoff = new AbortController();
      const searched = sequence.search(() => this.#pause.abort());
      const outcomes = await Promise.allSettled([enforce(), searched]);
      const failure = outcomes.find((one) => one.status === "rejected");
      if (ended.aborted) return;
      this.#pending.delete("retention");
      if (failure === undefined) {
        this.checkFailures.succeeded();
        await pause();
      } else {
        const attempt = this.checkFailures.failed(failure.reason);
        await pause(Math.min(this.#retentionMs, backoff(RETRY_MS, attempt)), this.#checkBackoff.signal);
      }
    }
  }
}
