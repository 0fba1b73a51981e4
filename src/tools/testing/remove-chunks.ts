/**
 * Shortens a list that makes a run fail, by trying to leave out ever smaller parts of it (delta debugging, Zeller &
 * Hildebrandt, 2002). It makes one pass, after which another may remove more.
 *
 * @param attempt runs a shorter list. Returns undefined if the run no longer fails, and otherwise the list to continue
 * with, which must not be longer. The caller keeps the best run, and limits the number of runs.
 */
export async function removeChunks<Item>(
  list: readonly Item[],
  attempt: (fewer: readonly Item[]) => Promise<readonly Item[] | undefined>,
): Promise<void> {
  let best = list;
  for (let size = Math.ceil(best.length / 2); size >= 1; size = size === 1 ? 0 : Math.ceil(size / 2)) {
    let from = 0;
    while (from < best.length) {
      const fewer = await attempt(best.toSpliced(from, size));
      if (fewer === undefined) from += size;
      else best = fewer;
    }
  }
}
