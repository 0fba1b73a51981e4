import { invariant, RaftError } from "../../../base/errors/errors.ts";
import { type Catalog, listAndProbe } from "../catalog.ts";
import { type ArchiveFiles, all, DamagedFile, readAhead } from "../files.ts";
import {
  baseFile,
  type LogHeader,
  type LogSegment,
  type Segment,
  segmentFile,
  TAKEOVER_WINDOW,
  type TakeoverHeader,
  takeoverFile,
} from "../format.ts";
import { findLogEnd } from "../writing/log-end.ts";
import { timesOfSuccessor } from "../writing/writer-clock.ts";

/*
 * A takeover writes two segments. The first fences the old writer, which finds its next number taken, and is never
 * deleted. The second says where the log stands, and is the one that the new directory recognizes as its own. A takeover
 * that ends between them leaves an archive without a writer, which the next takeover continues.
 *
 * A writer whose round trip is shorter wins the race for every next number. Against such a writer, a takeover first creates
 * a barrier: a takeover segment further ahead, at which the writer must stop. It then fills the numbers that are still
 * free with barriers too, so that the log has no gap. If it ends before that, the next takeover fills them.
 */

/** How many numbers a takeover tries one by one before it sets a barrier, and how far ahead the first barrier is. */
const RACES = 16;
const BARRIERS_IN_FLIGHT = 32;

type Facts = Pick<TakeoverHeader, "cluster" | "from" | "base">;

/**
 * Lists the bases that an earlier writer has left unlisted, since only the last segments lead to those.
 * @throws RaftError `ERR_ARCHIVE_FAILED` if the store ignores conditional writes, and so cannot fence a writer.
 */
export async function prepareTakeover(files: ArchiveFiles, { bases, unlisted }: Catalog): Promise<void> {
  for (const base of unlisted) await files.mark(baseFile(base));
  const base = bases.at(-1);
  invariant(base !== undefined, () => "an archive without a base is taken over");
  if (await listAndProbe(files, base)) return;
  throw new RaftError(
    "ERR_ARCHIVE_FAILED",
    `${files.url} cannot be taken over: its store ignores conditional writes (If-None-Match), so the old writer could ` +
      "not be fenced. Stop that writer, restore without a takeover, and give the new directory an empty archive",
  );
}

/**
 * Creates a takeover as the last segment. All numbers before it are then taken.
 * @param known the number of a segment that has been written.
 */
export async function fence(files: ArchiveFiles, known: number, facts: Facts): Promise<Segment & TakeoverHeader> {
  const writer = new TakeoverWriter(files, facts);
  for (let last = known; ;) {
    last = await writer.fillReserved(last);
    for (let race = 0; race < RACES; race++) {
      const takeover = await writer.takeover(++last);
      if (takeover !== undefined) return takeover;
    }
    // The distance doubles until a barrier arrives before the writer does.
    for (let ahead = RACES; ; ahead *= 2) {
      const found = await findLogEnd(files, last);
      last = found.end;
      if (await writer.barrier(found.last + ahead, last + 1)) break;
    }
  }
}

/** Creates the segments of one takeover, each after the mark that makes retention keep it. */
class TakeoverWriter {
  readonly #files: ArchiveFiles;
  readonly #facts: Facts;
  /** By the first number of their windows. */
  readonly #marks = new Map<number, Promise<unknown>>();

  constructor(files: ArchiveFiles, facts: Facts) {
    this.#files = files;
    this.#facts = facts;
  }

  /** @returns undefined if the number is taken. */
  takeover(number: number): Promise<(Segment & TakeoverHeader) | undefined> {
    return this.#create(number, this.#facts);
  }

  /** A barrier has no base, since the writer may pass its time before it reaches it. @returns whether it was created. */
  async barrier(number: number, reservedFrom: number): Promise<boolean> {
    const { cluster, from } = this.#facts;
    return (await this.#create(number, { cluster, from, reservedFrom })) !== undefined;
  }

  /** Takes the free numbers before the barriers, unless the writer is faster. @returns the number of the last segment. */
  async fillReserved(known: number): Promise<number> {
    const { end, last } = await findLogEnd(this.#files, known);
    await all(readAhead(end + 1, last - 1, BARRIERS_IN_FLIGHT, (number) => this.barrier(number, end + 1)));
    return last;
  }

  async #create(number: number, facts: Omit<TakeoverHeader, "kind" | "time">) {
    const files = this.#files;
    const first = [...this.#marks.keys()].find((from) => from <= number && number < from + TAKEOVER_WINDOW) ?? number;
    if (!this.#marks.has(first)) this.#marks.set(first, files.mark(takeoverFile(first)));
    await this.#marks.get(first);
    const header: TakeoverHeader = { kind: "takeover", ...facts, time: files.clock.wall() };
    const { isCreated, checksum } = await files.create(segmentFile(number), header);
    return isCreated ? { ...header, number, checksum, batches: [] } : undefined;
  }
}

/**
 * Writes the second segment of a takeover.
 * @param before the last segment of the log before it.
 * @param latestTime the latest time in the archive, which may be that of an interrupted takeover.
 * @throws RaftError `ERR_ARCHIVE_MISMATCH` if another takeover has come in between.
 */
export async function confirm(
  files: ArchiveFiles,
  takeover: Segment,
  before: LogSegment | undefined,
  latestTime: number,
  end: Pick<LogHeader, "start" | "lastIndex" | "lastTerm" | "position" | "members">,
): Promise<void> {
  const { cluster, checksum: previous } = takeover;
  const times = timesOfSuccessor(takeover, before, latestTime);
  const header: LogHeader = { kind: "log", cluster, writer: cluster, previous, ...times, ...end };
  if ((await files.create(segmentFile(takeover.number + 1), header)).isCreated) return;
  const found = await files.segment(takeover.number + 1);
  if (!(found instanceof DamagedFile) && found.cluster === cluster) return;
  const advice = "If that one is not meant to be the writer, repeat this one";
  throw new RaftError(
    "ERR_ARCHIVE_MISMATCH",
    `another restore has taken ${files.url} over at the same time. ${advice}`,
  );
}
