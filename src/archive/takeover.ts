import { invariant, RaftError } from "../base/errors.ts";
import { type Catalog, listAndProbe } from "./catalog.ts";
import { type ArchiveFiles, DamagedFile } from "./files.ts";
import {
  baseFile,
  type LogHeader,
  type LogSegment,
  type Segment,
  segmentFile,
  TAKEOVER_WINDOW,
  type TakeoverHeader,
  takeoverFile,
} from "./format.ts";
import { timesOfSuccessor } from "./writer-clock.ts";

/*
 * A takeover writes two segments. The first fences the old writer, which finds its next number taken, and is never
 * deleted. The second says where the log stands, and is the one that the new directory recognizes as its own. A takeover
 * that ends between them leaves an archive without a writer, which the next takeover continues.
 */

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

/** Creates a takeover under the first free number after `last`. */
export async function fence(
  files: ArchiveFiles,
  last: number,
  facts: Pick<TakeoverHeader, "cluster" | "from" | "base">,
): Promise<Segment & TakeoverHeader> {
  for (let number = last + 1; ; number++) {
    if ((number - last - 1) % TAKEOVER_WINDOW === 0) await files.mark(takeoverFile(number));
    const header: TakeoverHeader = { kind: "takeover", ...facts, time: files.clock.wall() };
    const { isCreated, checksum } = await files.create(segmentFile(number), header);
    if (isCreated) return { ...header, number, checksum, batches: [] };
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
  end: Pick<LogHeader, "start" | "lastIndex" | "lastTerm" | "position">,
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
