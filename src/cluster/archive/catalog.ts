import { type ArchiveFiles, all, DamagedFile } from "./files.ts";
import {
  type BaseName,
  baseFile,
  baseIn,
  type LogSegment,
  numberIn,
  padded,
  type Segment,
  segmentFile,
  startIn,
  TAKEOVER_WINDOW,
  type TakeoverHeader,
} from "./format.ts";
import { findLogEnd } from "./writing/log-end.ts";

/** How many takeovers are searched for the one that has replaced a writer. Each costs dozens of requests. */
const RECENT_TAKEOVERS = 100;
/** How long the search for the end follows the pages of a listing before it probes ahead. */
const PAGING_MS = 250;
/** How many numbers it probes at once. Five such rounds cover a million segments. */
const PROBES = 16;

/** What an archive holds at one moment. */
export interface Catalog {
  /**
   * The number of the last segment; 0 if the archive is empty. If the log is missing from the last base's segment on, its
   * end is unknown. Then this is one beyond that segment, so that a restore of any later time finds a file missing.
   */
  readonly last: number;
  /** The last segment. */
  readonly tail: Segment | DamagedFile | undefined;
  /** The last segment of the log that can be read. */
  readonly latest: LogSegment | undefined;
  /** In the order of the segments that they come after. */
  readonly bases: readonly BaseName[];
  /** Those among them that a segment begins with, and whose writer has ended before it could list them. */
  readonly unlisted: readonly BaseName[];
}

/** What a writer needs to know to continue an archive. */
export type ArchiveEnd = Omit<Catalog, "last">;

/** Lists the bases, and the segments since the last one. */
export async function readCatalog(files: ArchiveFiles): Promise<Catalog> {
  const listed = await listBases(files);
  const known = listed.at(-1)?.after ?? 0;
  const { last, missing } = await listSegments(files, known);
  const found = await readTail(files, listed, last);
  const hasLostEnd = last === known && found.tail instanceof DamagedFile && found.tail.problem === "is missing";
  // The numbers before a takeover's barrier may be free.
  const end = missing > 0 ? Math.min(last, (await findLogEnd(files, known)).end) : last;
  return { ...found, last: hasLostEnd ? last + 1 : end };
}

/**
 * Reads the end in a few requests, however long the log is.
 * @param own the last segment that the caller has written.
 */
export async function readEnd(files: ArchiveFiles, own = 0): Promise<ArchiveEnd> {
  const listed = await listBases(files);
  const known = listed.at(-1)?.after ?? 0;
  const fromOwn = own > known ? await lastAfter(files, own - 1) : undefined;
  return readTail(files, listed, fromOwn ?? (await lastAfter(files, known)) ?? known);
}

/**
 * The highest number after `after` that a segment has. Probes only skip ahead: a free number may be a hole, so a
 * listing decides.
 */
export async function lastAfter(files: ArchiveFiles, after: number): Promise<number | undefined> {
  let last: number | undefined;
  let deadline: number | undefined;
  let isLong = false;
  const wantsMore = () => {
    deadline ??= files.clock.now() + PAGING_MS;
    isLong = last !== undefined && files.clock.now() >= deadline;
    return !isLong;
  };
  for await (const number of files.list("log", numberIn, padded(after), wantsMore)) last = number;
  if (last === undefined || !isLong) return last;
  let taken = last;
  for (let step = PROBES ** 4; step >= 1; step /= PROBES) {
    const probes = Array.from({ length: PROBES }, (_, at) => files.probe(segmentFile(taken + step * (at + 1))));
    taken += step * ((await Promise.all(probes)).lastIndexOf(true) + 1);
  }
  return (await lastAfter(files, taken)) ?? taken;
}

async function readTail(files: ArchiveFiles, listed: readonly BaseName[], last: number): Promise<ArchiveEnd> {
  const known = listed.at(-1)?.after ?? 0;
  const starts: BaseName[] = [];
  let tail: Catalog["tail"];
  let latest: LogSegment | undefined;
  for (let number = last; latest === undefined && number >= Math.max(1, known - 1); number--) {
    const segment = await files.segment(number);
    tail ??= segment;
    if (segment instanceof DamagedFile) continue;
    if (segment.kind === "log") latest = segment;
    const start = segment.kind === "log" ? segment.start : startIn(segment);
    if (start !== undefined) starts.unshift(start);
  }
  const unlisted = starts.filter(({ after }) => after > known);
  return { tail, latest, bases: [...listed, ...unlisted], unlisted };
}

export function listBases(files: ArchiveFiles): Promise<BaseName[]> {
  return all(files.list("bases", baseIn));
}

/** Lists the log. `missing` is the last number that is free although a later one is taken, or 0. */
async function listSegments(files: ArchiveFiles, after: number) {
  let [last, missing] = [after, 0];
  for await (const number of files.list("log", numberIn, padded(after))) {
    if (number > last + 1) missing = number - 1;
    last = number;
  }
  return { last, missing };
}

/** Lists a base. @returns whether the store honours conditional writes, which listing it a second time reveals. */
export async function listAndProbe(files: ArchiveFiles, base: BaseName): Promise<boolean> {
  return !(await files.mark(baseFile(base))) || !(await files.mark(baseFile(base)));
}

/**
 * A recent takeover that has replaced a cluster as the writer; undefined if there is none. It is the one that names the
 * cluster, or else the one after the cluster's own, since two takeovers that run at once name the same writer.
 */
export async function findTakeoverOf(files: ArchiveFiles, cluster: string): Promise<TakeoverHeader | undefined> {
  let later: TakeoverHeader | undefined;
  let end = Number.POSITIVE_INFINITY;
  for (const first of (await all(files.list("takeovers", numberIn))).slice(-RECENT_TAKEOVERS).toReversed()) {
    const takeovers: TakeoverHeader[] = [];
    for await (const segment of files.segments(first, Math.min(end, first + TAKEOVER_WINDOW) - 1)) {
      if (!(segment instanceof DamagedFile) && segment.kind === "takeover") takeovers.unshift(segment);
    }
    for (const takeover of takeovers) {
      if (takeover.cluster === cluster) return later;
      if (takeover.from === cluster) return takeover;
      later = takeover;
    }
    end = first;
  }
  return undefined;
}
