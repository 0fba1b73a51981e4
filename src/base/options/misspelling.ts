import { distance } from "fastest-levenshtein";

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

/** Levenshtein's distance, except that a swap of two neighbours at the first difference is one edit instead of two. */
function edits(from: string, to: string): number {
  const at = from.split("").findIndex((letter, index) => letter !== to[index]);
  const swapped = from.slice(0, at) + from.charAt(at + 1) + from.charAt(at) + from.slice(at + 2);
  return at < 0 ? distance(from, to) : Math.min(distance(from, to), 1 + distance(swapped, to));
}
