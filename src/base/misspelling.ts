/** The unit at the end of a normalized name. */
const UNIT = /(?<=.)(ms|msecs?|millis|milliseconds|secs?|seconds|minutes|bytes)$/;

/**
 * The known name of which `name` is a misspelling, if there is one. Apart from letter case and separators, the two differ
 * by at most one edit or transposition, or only in their units: `timeout` and `timeout_seconds` both mean `timeoutMs`.
 */
export function intendedName(name: string, known: Iterable<string>): string | undefined {
  const stem = normalized(name).replace(UNIT, "");
  return nearest(name, known, 1) ?? [...known].find((one) => normalized(one).replace(UNIT, "") === stem);
}

/** The known name that is most similar to `name`, if it is similar enough for a suggestion. */
export function similarName(name: string, known: Iterable<string>): string | undefined {
  // One edit in three characters. A short name may have two, as long as half of it is right.
  return nearest(name, known, Math.max(Math.min(2, name.length / 2), name.length / 3));
}

function nearest(name: string, known: Iterable<string>, maxEdits: number): string | undefined {
  const typed = normalized(name);
  let best: string | undefined;
  let fewest = Math.floor(maxEdits) + 1;
  for (const candidate of known) {
    const other = normalized(candidate);
    const count = Math.abs(typed.length - other.length) < fewest ? edits(typed, other) : fewest;
    if (count < fewest) [best, fewest] = [candidate, count];
  }
  return best;
}

function normalized(name: string): string {
  return name.toLowerCase().replace(/[-_\s]/g, "");
}

/** The optimal string alignment distance: Levenshtein's, in which swapping two neighbours counts as one edit. */
function edits(from: string, to: string): number {
  let above: number[] = [];
  let row = Array.from({ length: to.length + 1 }, (_, at) => at);
  for (let line = 1; line <= from.length; line++) {
    const twoAbove = above;
    [above, row] = [row, [line]];
    for (let column = 1; column <= to.length; column++) {
      const replaced = (above[column - 1] ?? 0) + (from[line - 1] === to[column - 1] ? 0 : 1);
      const isSwap = line > 1 && column > 1 && from[line - 1] === to[column - 2] && from[line - 2] === to[column - 1];
      const swapped = isSwap ? (twoAbove[column - 2] ?? 0) + 1 : replaced;
      row.push(Math.min(replaced, swapped, (above[column] ?? 0) + 1, (row[column - 1] ?? 0) + 1));
    }
  }
  return row.at(-1) ?? 0;
}
