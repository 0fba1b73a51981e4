import { invariant, RaftError } from "../base/errors.ts";
import type { LogPage } from "./archived-log.ts";
import { checkBase } from "./base.ts";
import { type Catalog, findTakeoverOf, listAndProbe, readCatalog } from "./catalog.ts";
import { type ArchiveFiles, DamagedFile } from "./files.ts";
import {
  type BaseName,
  baseFile,
  checksumOf,
  type LogHeader,
  type LogSegment,
  type Manifest,
  pieceFile,
  segmentFile,
  type TakeoverHeader,
} from "./format.ts";
import { timeText } from "./times.ts";
import type { SegmentTimes, TimedEntries, WriterClock } from "./writer-clock.ts";
import type { Writers } from "./writers.ts";

/** The archive does not continue this directory's history. Nothing more may be written to it. */
export class Mismatch extends RaftError {
  readonly isTakeover: boolean;

  constructor(message: string, isTakeover = false) {
    super("ERR_ARCHIVE_MISMATCH", message);
    this.isTakeover = isTakeover;
  }
}

export interface SequenceOptions {
  readonly files: ArchiveFiles;
  readonly writers: Writers;
  readonly writerClock: WriterClock;
  /** See `Bucket.trustMs`. */
  readonly trustMs: number;
  readonly warn: (warning: RaftError) => void;
}

/**
 * Appends segments to an archive, one at a time.
 *
 * Invariant: a segment is created only under the number after one that this directory has written, or as the first. So
 * whoever creates that number first fences this writer. Whenever the archive is not as expected, as after a request whose
 * outcome is unknown, the writer reads its end again, and continues from there if that is its own.
 */
export class Sequence {
  readonly #options: SequenceOptions;
  readonly #files: ArchiveFiles;
  #base: { readonly name: BaseName; readonly manifest: Manifest } | undefined;
  #head: LogSegment | undefined;
  /** When `#head` was last seen to be the archive's end, on the monotonic clock; undefined until the catalog is read. */
  #checkedAt: number | undefined;
  #isProbed = false;
  #hasSeenEmpty = false;

  constructor(options: SequenceOptions) {
    this.#options = options;
    this.#files = options.files;
  }

  /** The last segment that is known to be written. Undefined if there is none, or the archive has not been read. */
  get head(): LogSegment | undefined {
    return this.#head;
  }

  /** The latest base. Undefined if there is none, or a file of it or a segment after it is missing. */
  get base(): { readonly name: BaseName; readonly manifest: Manifest } | undefined {
    return this.#base;
  }

  /** Whether the archive has been read, and no request has had a surprising outcome since. */
  get isConnected(): boolean {
    return this.#checkedAt !== undefined;
  }

  /** Ensures that `head` is the archive's last segment, as of `trustMs` ago at most. @throws Mismatch */
  async check(): Promise<void> {
    const now = this.#files.clock.now();
    if (this.#checkedAt !== undefined && now - this.#checkedAt < this.#options.trustMs) return;
    if (this.#checkedAt === undefined || !(await this.#isHeadLast())) {
      this.#checkedAt = undefined;
      await this.#connect();
    }
    this.#checkedAt = now;
  }

  /**
   * Disconnects unless the base is still there. Appending to an archive that has been emptied succeeds, so it may run beside
   * that. It never rejects.
   */
  async verifyBase(): Promise<void> {
    if (!(await this.#hasBase().catch(() => false))) this.#checkedAt = undefined;
  }

  /** Makes the next `check` list the archive, which reveals missing files. */
  disconnect(): void {
    this.#checkedAt = undefined;
  }

  /** Makes the next `check` send requests. */
  distrust(): void {
    if (this.#checkedAt !== undefined) this.#checkedAt = Number.NEGATIVE_INFINITY;
  }

  /**
   * Appends committed entries, unless the number is taken. Call `check` before, and again afterwards if it is not connected.
   * @param committed the last entry that was committed when they were read.
   * @throws Mismatch if they do not follow those of `head`.
   */
  async append({ batches, previousTerm }: LogPage, committed: number): Promise<void> {
    const [head, first, last] = [this.#head, batches[0], batches.at(-1)];
    invariant(head !== undefined && last !== undefined, () => "entries are appended to no history");
    invariant(first?.firstIndex === head.lastIndex + 1, () => `entries do not follow entry ${head.lastIndex}`);
    if (previousTerm !== head.lastTerm) throw this.#mismatch(`has another entry ${head.lastIndex} than this directory`);
    const position = batches.reduce((sum, { bytes }) => sum + bytes.byteLength, head.position);
    const end = { start: head.start, lastIndex: last.lastIndex, lastTerm: last.term, position };
    await this.#write(end, { batches, committed });
  }

  /** Begins a history with a base that has been uploaded, unless the number is taken. */
  async begin(id: string, time: number, manifest: Manifest): Promise<void> {
    const { header, lastTerm } = manifest;
    const start = { after: (this.#head?.number ?? 0) + 1, time, id };
    await this.#write({ start, lastIndex: header.lastIndex, lastTerm, position: 0 });
    if (this.#head?.start.id !== id) return;
    this.#base = { name: start, manifest };
    await this.adopt(start).catch((error: unknown) => {
      // The next catalog finds the base.
      this.#checkedAt = undefined;
      throw error;
    });
  }

  /** Makes a base the latest one, and lists it, if it is complete. */
  async adopt(name: BaseName, isListed = false): Promise<void> {
    const manifest = await checkBase(this.#files, name.id);
    if (manifest instanceof DamagedFile) return this.#loseBase(manifest);
    if (!isListed) await this.#list(name);
    // A store that is full may refuse the probe, and retention must still run.
    else if (!this.#isProbed) await this.#list(name).catch(() => {});
    this.#base = { name, manifest };
  }

  /** No restore from the latest base can reach the head without this file. */
  #loseBase({ code, message }: DamagedFile): void {
    this.#base = undefined;
    const advice = "Check that nothing else deletes the archive's files";
    this.#options.warn(new RaftError(code, `${message}, so a new base is uploaded. ${advice}`));
  }

  /** Lists a base. The first one also reveals whether the store can fence a writer. */
  async #list(base: BaseName): Promise<void> {
    const isConditional = await listAndProbe(this.#files, base);
    if (!isConditional && !this.#isProbed) {
      const problem = `the store of ${this.#files.url} ignores conditional writes (If-None-Match)`;
      const advice = "Two writers would overwrite each other's files, and no takeover is possible. Run only one";
      this.#options.warn(new RaftError("ERR_ARCHIVE_FAILED", `${problem}. ${advice}, or use another store`));
    }
    this.#isProbed = true;
  }

  async #write(
    facts: Omit<LogHeader, "kind" | "cluster" | "writer" | "previous" | keyof SegmentTimes>,
    entries?: TimedEntries,
  ) {
    const { writers, writerClock } = this.#options;
    const head = this.#head;
    const { times, created } = writerClock.stamp(head, entries);
    const number = (head?.number ?? 0) + 1;
    await writers.enrol(this.#files.url, head?.writer);
    const names = { cluster: writers.cluster, writer: writers.id };
    const header: LogHeader = { kind: "log", ...names, previous: head?.checksum ?? 0, ...times, ...facts };
    const payload = entries?.batches.map(({ bytes }) => bytes);
    const { isCreated, checksum } = await this.#files.create(segmentFile(number), header, payload);
    if (!isCreated) {
      this.#checkedAt = undefined;
      return;
    }
    [this.#head, this.#hasSeenEmpty] = [{ ...header, number, checksum }, false];
    created();
  }

  /** A missing head means that the archive was emptied, or that a successor's retention has passed it. */
  async #isHeadLast(): Promise<boolean> {
    const head = this.#head;
    if (head === undefined) return false;
    const name = segmentFile(head.number);
    const [own, next, hasBase] = await Promise.all([
      this.#files.get(name),
      this.#files.get(segmentFile(head.number + 1)),
      this.#hasBase(),
    ]);
    return hasBase && own !== undefined && next === undefined && checksumOf(name, own) === head.checksum;
  }

  /** True also if it is known to have none. */
  async #hasBase(): Promise<boolean> {
    return this.#base === undefined || (await this.#files.get(pieceFile(this.#base.name.id, 0))) !== undefined;
  }

  async #connect(): Promise<void> {
    const catalog = await this.#readCatalog();
    const head = await this.#ownHead(catalog);
    const { url } = this.#files;
    const hasShrunk = catalog.last < (this.#head?.number ?? 0);
    if (head === undefined && !this.#hasSeenEmpty && (hasShrunk || this.#options.writers.hasWritten(url))) {
      const problem = `the archive ${url} is empty, although this directory has written to it`;
      const advice = "It begins again with a base. If its disk is not mounted, mount it";
      this.#options.warn(new RaftError("ERR_ARCHIVE_FAILED", `${problem}. ${advice}`));
    } else if (head !== undefined && hasShrunk) {
      this.#options.warn(new RaftError("ERR_ARCHIVE_FAILED", `${url} has lost the segments after ${head.number}`));
    }
    this.#hasSeenEmpty = head === undefined;
    const base = catalog.bases.at(-1);
    if (base === undefined) this.#base = undefined;
    else await this.adopt(base, !catalog.unlisted.includes(base));
    if (this.#base !== undefined && catalog.missing > this.#base.name.after) {
      this.#loseBase(new DamagedFile(`${url}/${segmentFile(catalog.missing)}`, "is missing"));
    }
    this.#options.writerClock.resume(head);
    this.#head = head;
  }

  /**
   * An archive that is emptied between two requests seems to have lost its last segment, so such a catalog is read again.
   * If this writer has listed its base after the base was deleted, it first deletes that listing.
   */
  async #readCatalog(): Promise<Catalog> {
    const [catalog, base] = [await readCatalog(this.#files), this.#base];
    if (!(catalog.tail instanceof DamagedFile)) return catalog;
    const isOrphaned = base !== undefined && catalog.latest === undefined && !(await this.#hasBase());
    if (isOrphaned) await this.#files.delete([baseFile(base.name)]);
    return readCatalog(this.#files);
  }

  /** @returns undefined if the archive is empty. @throws Mismatch unless this directory has written its last segment. */
  async #ownHead({ tail, latest }: Catalog): Promise<LogSegment | undefined> {
    const { writers } = this.#options;
    if (tail === undefined) return undefined;
    if (tail instanceof DamagedFile) throw this.#mismatch(`cannot be continued: ${tail.message}`);
    if (tail.kind === "log" && writers.owns(tail)) {
      const { batches: _batches, ...head } = tail;
      return head;
    }
    const isOwnFence =
      tail.kind === "takeover" && (tail.from === writers.cluster || latest?.cluster === writers.cluster);
    const takeover = isOwnFence ? tail : await findTakeoverOf(this.#files, writers.cluster);
    if (takeover !== undefined) throw this.#takenOver(takeover);
    if (tail.cluster !== writers.cluster) {
      throw this.#mismatch(`is written by the cluster ${tail.cluster}, and this directory has ${writers.cluster}`);
    }
    throw this.#mismatch("has been continued by another copy of this directory, or has entries that this one has lost");
  }

  #takenOver({ cluster, time }: TakeoverHeader): Mismatch {
    const problem = `the cluster ${cluster} has taken the archive ${this.#files.url} over at ${timeText(time)}`;
    const advice =
      "This directory is outdated, and must not serve any more. Calls that it had not archived are only here: " +
      "`flotilla objects` reads them. To run here again, restore the archive into an empty directory with a takeover";
    return new Mismatch(`${problem}. ${advice}`, true);
  }

  #mismatch(problem: string): Mismatch {
    const advice =
      "If this directory is a copy, start it without the option archive, or with an empty archive. If it has the data that " +
      "counts, give it an empty archive too. If the archive has, restore that into an empty directory with a takeover";
    return new Mismatch(`the archive ${this.#files.url} ${problem}. ${advice}`);
  }
}
