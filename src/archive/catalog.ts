import { type ArchiveFiles, all, DamagedFile } from "./files.ts";
import {
  type BaseName,
  baseFile,
  baseIn,
  type LogSegment,
  numberIn,
  padded,
  type Segment,
  startIn,
  TAKEOVER_WINDOW,
  type TakeoverHeader,
} from "./format.ts";
import { findLogEnd } from "./log-end.ts";

/** How many takeovers are searched for the one that has replaced a writer. Each costs dozens of requests. */
const RECENT_TAKEOVERS = 100;

/** What an archive holds at one moment. */
export interface Catalog {
  /**
   * The number of the last segment; 0 if the archive is empty. If the log is missing from the last base's segment on, its
   * end is unknown. Then this is one beyond that segment, so that a restore of any later time finds a file missing.
   */
  readonly last: number;
  /** The last segment after the listed bases that is missing, although a later one exists; 0 if there is none. */
  readonly missing: number;
  /** The last segment. */
  readonly tail: Segment | DamagedFile | undefined;
  /** The last segment of the log that can be read. */
  readonly latest: LogSegment | undefined;
  /** In the order of the segments that they come after. */
  readonly bases: readonly BaseName[];
  /** Those among them that a segment begins with, and whose writer has ended before it could list them. */
  readonly unlisted: readonly BaseName[];
}

/** Lists the bases, and the segments since the last one. */
export async function readCatalog(files: ArchiveFiles): Promise<Catalog> {
  const listed = await listBases(files);
  const known = listed.at(-1)?.after ?? 0;
  const { last, missing } = await listSegments(files, known);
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
  const hasLostEnd = last === known && tail instanceof DamagedFile && tail.problem === "is missing";
  // The numbers before a takeover's barrier may be free.
  const end = missing > 0 ? Math.min(last, (await findLogEnd(files, known)).end) : last;
  return { last: hasLostEnd ? last + 1 : end, missing, tail, latest, bases: [...listed, ...unlisted], unlisted };
}

export function listBases(files: ArchiveFiles): Promise<BaseName[]> {
  return all(files.list("bases", baseIn));
}

async function listSegments(files: ArchiveFiles, after: number): Promise<Pick<Catalog, "last" | "missing">> {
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
