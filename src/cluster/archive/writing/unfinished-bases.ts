import { crc32 } from "../../../base/bytes/crc32.ts";
import { BaseUpload } from "../base.ts";
import { listBases } from "../catalog.ts";
import { type ArchiveFiles, all } from "../files.ts";
import { type LogSegment, pieceFile, pieceIn } from "../format.ts";

/*
 * A run that ends during the upload of a base leaves pieces without a manifest. Retention deletes those only after a later
 * base is complete, which never happens if all runs are that short. So each upload first deletes what earlier ones have left.
 */

const TIME_DIGITS = 12;

/** An upload after `head`, whose id tells when it began, and in which cluster. */
export function writerUpload(files: ArchiveFiles, head: LogSegment | undefined, cluster: string): BaseUpload {
  const time = Math.max(0, Math.floor(files.clock.wall()));
  return new BaseUpload(files, head?.number ?? 0, 0, hex(time, TIME_DIGITS) + tagOf(cluster));
}

/**
 * The pieces of the uploads that will never be finished. An upload may still be in progress, and is left out, if it is:
 * - a takeover's, or began after `head`, as a successor's does;
 * - another cluster's, and no segment has followed its beginning, as when two first starts compete;
 * - the latest, since a copy of this directory may be running.
 * @param isOwn whether an upload is of this run.
 */
export async function abandonedPieces(
  files: ArchiveFiles,
  head: LogSegment | undefined,
  cluster: string,
  isOwn: (id: string) => boolean,
): Promise<string[]> {
  const last = head?.number ?? 0;
  const pieces = await all(files.list("data", pieceIn));
  const finished = new Set(pieces.filter(({ id, file }) => file === pieceFile(id, 0)).map(({ id }) => id));
  const isOfCluster = (id: string) => id.startsWith(tagOf(cluster), id.lastIndexOf("-") + 1 + TIME_DIGITS);
  const unfinished = pieces.filter(
    ({ id, began, until }) =>
      !finished.has(id) && !isOwn(id) && until === 0 && (began < last || (began === last && isOfCluster(id))),
  );
  const earlier = unfinished.filter(({ id }) => id !== unfinished.at(-1)?.id);
  if (earlier.length === 0) return [];
  // The lost manifest of a base can be brought back.
  const named = new Set([head?.start.id, ...(await listBases(files)).map(({ id }) => id)]);
  return earlier.filter(({ id }) => !named.has(id)).map(({ file }) => file);
}

function tagOf(cluster: string): string {
  return hex(crc32(cluster), 8);
}

function hex(number: number, digits: number): string {
  return number.toString(16).padStart(digits, "0");
}
