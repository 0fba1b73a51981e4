import { checkBase } from "./base.ts";
import { listBases } from "./catalog.ts";
import { type ArchiveFiles, all, DamagedFile } from "./files.ts";
import { type BaseName, baseFile, numberIn, pieceIn, segmentFile, TAKEOVER_WINDOW } from "./format.ts";

/** How many files one request deletes. */
const DELETIONS = 1_000;
/** How many segments are read at once, to find the takeovers among them. */
const READS = 32;

/**
 * Deletes the files that no restore of the last `retainMs` needs. A base is unlisted before anything that it needs is
 * deleted, so an interruption leaves only files that the next call deletes.
 *
 * A wrong clock must not destroy history, so the writer's clock and the store's must both find a base expired.
 * @param swept the result of the last call, or 0.
 * @returns the number of the first segment that is kept. Takeovers before it are kept too, since the writer that one has
 * fenced may be idle, and must still find its next number taken.
 */
export async function enforceRetention(files: ArchiveFiles, retainMs: number, swept: number): Promise<number> {
  const bases = await listBases(files);
  const pieces = await all(files.list("data", pieceIn));
  const storeNow = (await files.storeNow()) ?? Number.POSITIVE_INFINITY;
  const now = Math.min(files.clock.wall(), storeNow);
  let first = firstNeeded(bases, now, retainMs);
  /** The time in a base's name is too early if the writer's clock was behind, so the store's time of it counts too. */
  const servesOldest = async (base: BaseName) =>
    base.time <= now - retainMs &&
    ((await files.createdAt(baseFile(base))) ?? base.time) <= storeNow - retainMs &&
    !((await checkBase(files, base.id)) instanceof DamagedFile);
  while (first > 0 && !(await servesOldest(bases[first] as BaseName))) first--;
  const after = bases[first]?.after ?? 0;
  const expired = bases.slice(0, first);
  await files.delete(expired.map(baseFile));

  const keptIds = new Set(bases.slice(first).map(({ id }) => id));
  const expiredIds = new Set(expired.map(({ id }) => id));
  // A base that is not listed may still be being uploaded.
  const unused = pieces.filter(
    ({ id, began, until }) => !keptIds.has(id) && (expiredIds.has(id) || (began < after && until < now)),
  );
  await files.delete(unused.map(({ file }) => file));
  // The numbers begin again in an archive that has been emptied.
  if (after !== swept) await deleteSegments(files, after > swept ? swept : 0, after);
  return after;
}

/**
 * The position of the base that serves the oldest retained time. Times need not ascend, since a clock may have been wrong.
 * So no base is passed that is still retained, unless its time lies in the future.
 */
function firstNeeded(bases: readonly BaseName[], now: number, retainMs: number): number {
  let first = 0;
  for (const [at, { time }] of bases.entries()) {
    if (time <= now - retainMs) first = at;
    else if (time <= now) break;
  }
  return first;
}

/** Deletes the segments from `first` up to, but not including, `end`, except for takeovers. */
async function deleteSegments(files: ArchiveFiles, first: number, end: number): Promise<void> {
  const windows = await all(files.list("takeovers", numberIn));
  const mayBeTakeover = (number: number) => windows.some((from) => from <= number && number < from + TAKEOVER_WINDOW);
  const names: string[] = [];
  const unknown: number[] = [];
  for await (const number of files.list("log", numberIn)) {
    if (number >= end) break;
    if (!mayBeTakeover(number)) names.push(segmentFile(number));
    else if (number >= first) unknown.push(number);
    if (names.length === DELETIONS) await files.delete(names.splice(0));
  }
  await files.delete(names);
  // The latest come first: a short run would otherwise spend its time on the takeovers that earlier runs have kept.
  while (unknown.length > 0) {
    const numbers = unknown.splice(-READS);
    const isKept = await Promise.all(numbers.map((number) => isTakeover(files, number)));
    await files.delete(numbers.filter((_, at) => !isKept[at]).map(segmentFile));
  }
}

/** A damaged segment fences a writer as well as a sound one does. */
async function isTakeover(files: ArchiveFiles, number: number): Promise<boolean> {
  const segment = await files.segment(number);
  return segment instanceof DamagedFile || segment.kind === "takeover";
}
