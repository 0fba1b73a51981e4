import { invariant, RaftError } from "../../../base/errors/errors.ts";
import type { LogPage } from "../archived-log.ts";
import { type ArchiveEnd, findTakeoverOf, lastAfter, readEnd } from "../catalog.ts";
import { type ArchiveFiles, DamagedFile } from "../files.ts";
import {
  type BaseName,
  baseFile,
  checksumOf,
  LATEST_FORMAT,
  type LogHeader,
  type LogSegment,
  type Manifest,
  type Segment,
  segmentFile,
} from "../format.ts";
import { type CompleteBase, LatestBase } from "./latest-base.ts";
import { damagedEnd, diverged, type Mismatch, takenOver, writtenByOther } from "./mismatch.ts";
import type { SegmentTimes, TimedEntries, WriterClock } from "./writer-clock.ts";
import type { Writers } from "./writers.ts";

/** A writer that has been silent for this long may have been replaced, and its next number may have become a hole. */
const SILENCE_MS = 60_000;

export interface SequenceOptions {
  readonly files: ArchiveFiles;
  readonly writers: Writers;
  readonly writerClock: WriterClock;
  /** See `Bucket.trustMs`. */
  readonly trustMs: number;
  readonly warn: (warning: RaftError) => void;
}

/** Where the archive ended when the writer last read or wrote it. */
type End =
  { readonly kind: "unknown" } | { readonly kind: "empty" } | { readonly kind: "own"; readonly head: LogSegment };

/**
 * How far the writer relies on that, which determines what `check` does.
 *
 *     disconnected ── the catalog ends with an own segment, or is empty ──▶ trusted
 *     disconnected ── it ends with anything else ─────────────────────────▶ refused
 *     trusted ─────── `trustMs` pass, or `distrust` ──────────────────────▶ doubted
 *     doubted ─────── the head is still the last segment ─────────────────▶ trusted
 *     either ──────── a number is taken, a file is gone, or `disconnect` ─▶ disconnected
 */
type State =
  | { readonly kind: "disconnected" }
  /** `until` is on the monotonic clock. */
  | { readonly kind: "trusted"; readonly until: number }
  | { readonly kind: "doubted" }
  | { readonly kind: "refused"; readonly reason: Mismatch };

/**
 * Appends segments to an archive, one at a time.
 *
 * Invariant: a segment is created only under the number after one that is of this directory's history, or as the first. So
 * whoever creates that number first fences this writer. Whenever the archive is not as expected, as after a request whose
 * outcome is unknown, the writer reads its end again, and continues from there if that is its own.
 */
export class Sequence {
  readonly #options: SequenceOptions;
  readonly #files: ArchiveFiles;
  readonly #base: LatestBase;
  #end: End = { kind: "unknown" };
  #state: State = { kind: "disconnected" };
  /** From this time of the monotonic clock on, only a listing shows that no segment follows the head. */
  #listsFrom = 0;
  /** See {@link #raiseFormat}. */
  #hasRaisedFormat = false;

  constructor(options: SequenceOptions) {
    this.#options = options;
    this.#files = options.files;
    this.#base = new LatestBase(options.files, options.writers, options.warn);
  }

  /** The last segment that is known to be written. Undefined if there is none, or the archive has not been read. */
  get head(): LogSegment | undefined {
    return this.#end.kind === "own" ? this.#end.head : undefined;
  }

  /** See `LatestBase.current`. */
  get base(): CompleteBase | undefined {
    return this.#base.current;
  }

  /** Whether the archive has been read, and no request has had a surprising outcome since. */
  get isConnected(): boolean {
    return this.#state.kind === "trusted" || this.#state.kind === "doubted";
  }

  /** Why the archive cannot be continued. It is known before `check` has found the best explanation, and throws that. */
  get refusal(): Mismatch | undefined {
    return this.#state.kind === "refused" ? this.#state.reason : undefined;
  }

  /** Ensures that `head` is the archive's last segment, as of `trustMs` ago at most. @throws Mismatch */
  async check(): Promise<void> {
    // Trust counts from before the requests: the store answers one, a takeover follows, and the answer arrives a minute later.
    const now = this.#files.clock.now();
    if (this.#state.kind === "trusted" && now < this.#state.until) return;
    const lists = !this.isConnected || now >= this.#listsFrom;
    if (!this.isConnected || !(await this.#isHeadLast(lists))) {
      this.disconnect();
      await this.#connect();
    }
    if (lists) this.#listsFrom = now + SILENCE_MS;
    this.#state = { kind: "trusted", until: now + this.#options.trustMs };
  }

  /**
   * Whether `head`, as it is now, is still the archive's last segment. False if that is unknown. It changes no state, so it
   * may run beside `append`, and never rejects.
   */
  async confirmHead(): Promise<boolean> {
    return this.isConnected && (await this.#isHeadLast().catch(() => false));
  }

  /**
   * Disconnects unless the base is still there. It may run beside `append`, and never rejects.
   *
   * 1. Somebody empties the archive while the writer trusts its head, segment 7.
   * 2. The writer creates segment 8. That number is free, so nothing seems wrong.
   * 3. `archived()` would resolve, although no restore is possible.
   */
  async verifyBase(): Promise<void> {
    if (await this.#base.isGone().catch(() => true)) this.disconnect();
  }

  /** See `LatestBase.search`. */
  search(onLoss: () => void): Promise<void> {
    return this.#base.search(this.head?.number ?? 0, onLoss);
  }

  /** Makes the next `check` read the end of the archive, and its latest base. */
  disconnect(): void {
    this.#state = { kind: "disconnected" };
  }

  /** Makes the next `check` send requests. After a failure, they include a listing. */
  distrust(hasFailed = false): void {
    if (hasFailed) this.#listsFrom = 0;
    if (this.#state.kind === "trusted") this.#state = { kind: "doubted" };
  }

  /**
   * Appends committed entries, unless the number is taken. Call `check` before, and again afterwards if it is not connected.
   * It may append a segment without them instead, so repeat it until `head` has reached them.
   * @param committed the last entry that was committed when they were read.
   * @throws Mismatch if they do not follow those of `head`.
   */
  async append(
    { batches, previousTerm }: LogPage,
    committed: number,
    notes?: Pick<LogHeader, "settled">,
  ): Promise<void> {
    const [head, first, last] = [this.head, batches[0], batches.at(-1)];
    invariant(head !== undefined && last !== undefined, () => "entries are appended to no history");
    invariant(first?.firstIndex === head.lastIndex + 1, () => `entries do not follow entry ${head.lastIndex}`);
    // 1. A copy is taken during a run. Only one of its stores has the entries that the run archives next.
    // 2. The copy starts. That store is read, so the archive counts as its own.
    // 3. That peer fails, and the others elect a leader, which commits other entries in their place.
    if (previousTerm !== head.lastTerm) {
      throw diverged(this.#files.url, `has another entry ${head.lastIndex} than this directory`);
    }
    if (this.#needsRaisedFormat) return this.#raiseFormat(head);
    const position = batches.reduce((sum, { bytes }) => sum + bytes.byteLength, head.position);
    const end = { start: head.start, lastIndex: last.lastIndex, lastTerm: last.term, position };
    await this.#write({ ...end, ...notes }, { batches, committed });
  }

  /** Whether an earlier build can read the latest base, but would misread this one's entries. */
  get #needsRaisedFormat(): boolean {
    const manifest = this.base?.manifest;
    if (manifest === undefined || this.#hasRaisedFormat) return false;
    return manifest.format < LATEST_FORMAT;
  }

  /** Appends an empty segment at which the restore of such a build stops. It vouches for no further time. */
  async #raiseFormat({ start, lastIndex, lastTerm, position, through = 0 }: LogSegment): Promise<void> {
    const end = { start, lastIndex, lastTerm, position, through };
    this.#hasRaisedFormat = await this.#write(end, undefined, LATEST_FORMAT);
  }

  /** Begins a history with a base that has been uploaded, unless the number is taken. */
  async begin(id: string, time: number, manifest: Manifest): Promise<void> {
    const { header, lastTerm } = manifest;
    const start = { after: (this.head?.number ?? 0) + 1, time, id };
    if (!(await this.#write({ start, lastIndex: header.lastIndex, lastTerm, position: 0 }))) return;
    await this.#base.begin({ name: start, manifest }).catch((error: unknown) => {
      // The segment is created, and listing its base fails. Nothing else would repeat that, but the next catalog does.
      this.disconnect();
      throw error;
    });
  }

  /** See `LatestBase.adopt`. */
  adopt(name: BaseName): Promise<void> {
    return this.#base.adopt(name);
  }

  /** @returns whether it has created the next segment. */
  async #write(
    facts: Omit<LogHeader, "kind" | "cluster" | "writer" | "previous" | keyof SegmentTimes> &
      Pick<LogHeader, "through">,
    entries?: TimedEntries,
    format?: number,
  ): Promise<boolean> {
    const { writers, writerClock } = this.#options;
    const { head } = this;
    const { times, created } = writerClock.stamp(head, entries);
    const number = (head?.number ?? 0) + 1;
    // In the other order, the store creates the segment, the process dies, and the next start finds a stranger's segment.
    await writers.record(this.#files.url, { term: facts.lastTerm, lastIndex: facts.lastIndex }, head);
    const names = { cluster: writers.cluster, writer: writers.id };
    const header: LogHeader = { kind: "log", ...names, previous: head?.checksum ?? 0, ...times, ...facts };
    const payload = entries?.batches.map(({ bytes }) => bytes);
    const { isCreated, checksum } = await this.#files.create(segmentFile(number), header, payload, format);
    if (!isCreated) {
      // That need not be another writer: the store creates the segment, its answer is lost, and the request is repeated.
      // Or the last request of a killed run arrives after this run has read the catalog.
      this.disconnect();
      return false;
    }
    this.#end = { kind: "own", head: { ...header, number, checksum } };
    const now = this.#files.clock.now();
    if (now < this.#listsFrom) this.#listsFrom = now + SILENCE_MS;
    created();
    return true;
  }

  /**
   * A free next number does not suffice:
   *
   * 1. The writer is idle after segment 7, and the archive is emptied.
   * 2. Another cluster writes segments 1 to 7, or none does.
   * 3. Number 8 is free. Only the head itself, with its checksum, shows that 8 would not continue it.
   */
  async #isHeadLast(lists = this.#files.clock.now() >= this.#listsFrom): Promise<boolean> {
    const { head } = this;
    if (head === undefined) return false;
    const name = segmentFile(head.number);
    const [own, next, isBaseGone] = await Promise.all([
      this.#files.get(name),
      lists ? lastAfter(this.#files, head.number) : this.#files.get(segmentFile(head.number + 1)),
      this.#base.isGone(),
    ]);
    return !isBaseGone && own !== undefined && next === undefined && checksumOf(name, own) === head.checksum;
  }

  /** Reads the end of the archive. @throws Mismatch unless that is empty, or of this directory's history. */
  async #connect(): Promise<void> {
    const catalog = await this.#readCatalog();
    const end = await this.#endOf(catalog);
    this.#warnOfLoss(end);
    await this.#base.findIn(catalog);
    // The head comes after the base. Upkeep polls during those requests, and would upload a base for a head without one.
    this.#end = end;
    this.#options.writerClock.resume(this.head);
  }

  /**
   * A catalog whose last segment is damaged is read again, since it may describe no single moment:
   *
   * 1. The listing has segment 7. The archive is emptied. Reading segment 7 finds it missing.
   *
   * Or the writer itself has left a trace in an emptied archive, which it deletes first:
   *
   * 1. It finds its new base complete. The archive is emptied. It lists that base.
   * 2. From then on, each catalog has a base whose segments are missing.
   */
  async #readCatalog(): Promise<ArchiveEnd> {
    const catalog = await readEnd(this.#files, this.head?.number);
    const { base } = this;
    if (!(catalog.tail instanceof DamagedFile)) return catalog;
    const isOrphaned = base !== undefined && catalog.latest === undefined && (await this.#base.isGone());
    if (isOrphaned) await this.#files.delete([baseFile(base.name)]);
    return readEnd(this.#files);
  }

  /** @throws Mismatch */
  async #endOf({ tail, latest }: ArchiveEnd): Promise<End> {
    const [{ writers }, { url }] = [this.#options, this.#files];
    if (tail === undefined) return { kind: "empty" };
    if (tail instanceof DamagedFile) throw damagedEnd(url, tail.message);
    if (tail.kind === "log" && writers.owns(tail)) {
      const { batches: _batches, ...head } = tail;
      return { kind: "own", head };
    }
    // Two takeovers read that A is the writer. B fences A and writes, and then C fences B, but still names A.
    const isOwnFence = tail.kind === "takeover" && [tail.from, latest?.cluster].includes(writers.cluster);
    if (isOwnFence) throw takenOver(url, tail);
    // The search takes many requests. A start that stops waiting for a slow archive must still be refused.
    const problem = `has been continued by the cluster ${tail.cluster}, as a copy of this directory or after a takeover`;
    this.#state = { kind: "refused", reason: diverged(url, problem) };
    const takeover = await findTakeoverOf(this.#files, writers.cluster);
    throw takeover === undefined ? this.#mismatchWith(tail) : takenOver(url, takeover);
  }

  #mismatchWith({ cluster }: Segment): Mismatch {
    const [{ writers }, { url }] = [this.#options, this.#files];
    if (cluster === writers.cluster) {
      return diverged(url, "has entries that this directory does not have, as when another copy of it has run");
    }
    // Two first starts find the archive empty, and each creates a cluster. The one that loses segment 1 must not serve.
    const hasWritten = this.#end.kind === "own" || writers.hasWritten(url);
    const past = hasWritten ? "written" : this.#end.kind === "empty" ? "foundEmpty" : "none";
    return writtenByOther(url, cluster, writers.cluster, past);
  }

  /** Warns if the archive ends earlier than it did. */
  #warnOfLoss(found: End): void {
    const [{ writers, warn }, { url }, known] = [this.#options, this.#files, this.#end];
    // An empty archive is read again until its first segment is written, and gets only one warning.
    const hadSegments = known.kind === "own" || (known.kind === "unknown" && writers.hasWritten(url));
    if (found.kind === "empty" && hadSegments) {
      const problem = `the archive ${url} is empty, although this directory has written to it`;
      const advice = "It begins again with a base. If its disk is not mounted, mount it";
      warn(new RaftError("ERR_ARCHIVE_FAILED", `${problem}. ${advice}`));
    } else if (found.kind === "own" && known.kind === "own" && found.head.number < known.head.number) {
      warn(new RaftError("ERR_ARCHIVE_FAILED", `${url} has lost the segments after ${found.head.number}`));
    }
  }
}
