import { readManifest } from "./base.ts";
import { listBases } from "./catalog.ts";
import { type ArchiveFiles, all, DamagedFile } from "./files.ts";
import { type BaseName, baseFile, numberIn, pieceFile, pieceIn, segmentFile, TAKEOVER_WINDOW } from "./format.ts";

/** How many files one request deletes. */
const DELETIONS = 1_000;

/**
 * Deletes the files that no restore of the last `retainMs` needs. A base is unlisted before anything that it needs is
 * deleted, so an interruption leaves only files that the next call deletes.
 * @param swept the result of the last call, or 0.
 * @returns the number of the first segment that is kept. Takeovers before it are kept too, since the writer that one has
 * fenced may be idle, and must still find its next number taken.
 */
export async function enforceRetention(files: ArchiveFiles, retainMs: number, swept: number): Promise<number> {
  const bases = await listBases(files);
  const pieces = new Set(await all(files.list("data", (name) => (pieceIn(name) ? name : undefined))));
  let first = firstNeeded(bases, files.clock.wall(), retainMs);
  while (first > 0 && !(await isComplete(files, bases[first] as BaseName, pieces))) first--;
  const after = bases[first]?.after ?? 0;
  const expired = bases.slice(0, first);
  await files.delete(expired.map(baseFile));

  const keptIds = new Set(bases.slice(first).map(({ id }) => id));
  const expiredIds = new Set(expired.map(({ id }) => id));
  const unused = [...pieces].filter((name) => {
    const { id, began } = pieceIn(name) as { id: string; began: number };
    // A later base that is not listed may be that of a takeover which is still uploading it.
    return !keptIds.has(id) && (expiredIds.has(id) || began < after);
  });
  await files.delete(unused.map((name) => `data/${name}`));
  if (after > swept) await deleteSegments(files, swept, after);
  return Math.max(swept, after);
}

/**
 * The position of the base that serves the oldest retained time. Times need not ascend, since a clock may have been wrong.
 * So no base is passed that is still retained, unless its time lies in the future.
 */
export function firstNeeded(bases: readonly BaseName[], now: number, retainMs: number): number {
  let first = 0;
  for (const [at, { time }] of bases.entries()) {
    if (time <= now - retainMs) first = at;
    else if (time <= now) break;
  }
  return first;
}

async function isComplete(files: ArchiveFiles, { id }: BaseName, pieces: ReadonlySet<string>): Promise<boolean> {
  try {
    const { pieces: count } = await readManifest(files, id);
    const names = Array.from({ length: count }, (_, at) => pieceFile(id, at + 1).slice("data/".length));
    return names.every((name) => pieces.has(name));
  } catch (error) {
    if (error instanceof DamagedFile) return false;
    throw error;
  }
}

/** Deletes the segments from `first` up to, but not including, `end`, except for takeovers. */
async function deleteSegments(files: ArchiveFiles, first: number, end: number): Promise<void> {
  const windows = await all(files.list("takeovers", numberIn));
  const mayBeTakeover = (number: number) => windows.some((from) => from <= number && number < from + TAKEOVER_WINDOW);
  const names: string[] = [];
  for await (const number of files.list("log", numberIn)) {
    if (number >= end) break;
    if (mayBeTakeover(number) && (number < first || (await isTakeover(files, number)))) continue;
    if (names.push(segmentFile(number)) === DELETIONS) await files.delete(names.splice(0));
  }
  await files.delete(names);
}

/** A damaged segment fences a writer as well as a sound one does. */
async function isTakeover(files: ArchiveFiles, number: number): Promise<boolean> {
  const segment = await files.segment(number);
  return segment instanceof DamagedFile || segment.kind === "takeover";
}
