import { checkBase } from "../base.ts";
import { listBases } from "../catalog.ts";
import { type ArchiveFiles, all, DamagedFile } from "../files.ts";
import { type BaseName, baseFile, numberIn, pieceIn, segmentFile, startIn, TAKEOVER_WINDOW } from "../format.ts";

/** How many segments are listed before they are deleted. */
const DELETIONS = 1_000;
/** After this many failures in a row it leaves a folder to the next call, since some writers may delete nothing. */
const MAX_FAILURES = 32;
/** How many segments are read at once, to find the takeovers among them. */
const READS = 32;

/**
 * Deletes the files that no restore of the last `retainMs` needs. A base is unlisted before anything that it needs is
 * deleted, so an interruption leaves only files that the next call deletes.
 *
 * A wrong clock must not destroy history, so the writer's clock and the store's must both find a base expired.
 * @param swept the result of the last call, or 0.
 * @param refused when each file last failed to be deleted. Pass the same map to each call.
 * @throws the first failure to delete a file, once it has deleted the others.
 * @returns the number of the first segment that is kept. Takeovers before it are kept too, since the writer that one has
 * fenced may be idle, and must still find its next number taken.
 */
export async function enforceRetention(files: ArchiveFiles, retainMs: number, swept: number, refused = new Map()) {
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
  const expired = bases.slice(0, first);
  const baseErrors = await deleteAll(files, [expired.map(baseFile)], refused);
  // A base that stays listed keeps its pieces and all later segments, and so each base with which one of those begins.
  const kept = baseErrors.length > 0 ? await listBases(files) : bases.slice(first);
  const after = kept[0]?.after ?? 0;
  const keptIds = new Set([...kept, ...bases.slice(first)].map(({ id }) => id));
  for (const base of expired.filter((base) => !keptIds.has(base.id) && base.after > after)) {
    const segment = await files.segment(base.after);
    if (segment instanceof DamagedFile || startIn(segment) !== undefined) keptIds.add(base.id);
  }
  const expiredIds = new Set(expired.map(({ id }) => id));
  // A base that is not listed may still be being uploaded.
  const unused = pieces.filter(
    ({ id, began, until }) => !keptIds.has(id) && (expiredIds.has(id) || (began < after && until < now)),
  );
  const pieceErrors = await deleteAll(files, [unused.map(({ file }) => file)], refused);
  // The numbers begin again in an archive that has been emptied.
  const segments = after === swept ? [] : expiredSegments(files, after > swept ? swept : 0, after);
  const segmentErrors = await deleteAll(files, segments, refused);
  const errors = [...baseErrors, ...pieceErrors, ...segmentErrors];
  if (errors.length > 0) throw errors[0];
  return after;
}

/** Files that were refused before come last, or enough of them would hide all others. @returns the failures. */
async function deleteAll(files: ArchiveFiles, due: AsyncIterable<string[]> | string[][], refused: Map<string, number>) {
  const errors: unknown[] = [];
  const retries: string[] = [];
  let inARow = 0;
  /** Resolves with false if too many deletions in a row have failed. */
  const tryToDelete = async (names: string[]) => {
    for await (const { name, error } of files.deleteEach(names)) {
      refused.delete(name);
      inARow = error === undefined ? 0 : inARow + 1;
      if (error === undefined) continue;
      refused.set(name, files.clock.now());
      errors.push(error);
      if (inARow === MAX_FAILURES) return false;
    }
    return true;
  };
  for await (const names of due) {
    for (const name of names) if (refused.has(name)) retries.push(name);
    const mayContinue = await tryToDelete(names.filter((name) => !refused.has(name)));
    if (!mayContinue) return errors;
  }
  retries.sort((one, other) => (refused.get(one) ?? 0) - (refused.get(other) ?? 0));
  await tryToDelete(retries);
  return errors;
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

/** The segments from `first` up to, but not including, `end`, except for takeovers. */
async function* expiredSegments(files: ArchiveFiles, first: number, end: number): AsyncGenerator<string[]> {
  const windows = await all(files.list("takeovers", numberIn));
  const mayBeTakeover = (number: number) => windows.some((from) => from <= number && number < from + TAKEOVER_WINDOW);
  const names: string[] = [];
  const unknown: number[] = [];
  for await (const number of files.list("log", numberIn)) {
    if (number >= end) break;
    if (!mayBeTakeover(number)) names.push(segmentFile(number));
    else if (number >= first) unknown.push(number);
    if (names.length === DELETIONS) yield names.splice(0);
  }
  yield names;
  // The latest come first: a short run would otherwise spend its time on the takeovers that earlier runs have kept.
  while (unknown.length > 0) {
    const numbers = unknown.splice(-READS);
    const isKept = await Promise.all(numbers.map((number) => isTakeover(files, number)));
    yield numbers.filter((_, at) => !isKept[at]).map(segmentFile);
  }
}

/** A damaged segment fences a writer as well as a sound one does. */
async function isTakeover(files: ArchiveFiles, number: number): Promise<boolean> {
  const segment = await files.segment(number);
  return segment instanceof DamagedFile || segment.kind === "takeover";
}
