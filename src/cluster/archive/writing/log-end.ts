import { type ArchiveFiles, all, DamagedFile } from "../files.ts";
import { numberIn, padded } from "../format.ts";

/** Where the log ends. The two numbers differ only while a barrier stands ahead of the writer; see takeover.ts. */
export interface LogEnd {
  /** The number of the last segment before the first number that is still free. */
  readonly end: number;
  /** The highest number that is taken. */
  readonly last: number;
}

/**
 * Finds the end of the log. A missing number is free if a barrier has reserved it and only barriers follow it. Any other is a
 * segment that was lost, and lies before `end`, so that a restore reports it.
 * @param known the number of a segment that has been written, or 0.
 */
export async function findLogEnd(files: ArchiveFiles, known: number): Promise<LogEnd> {
  const numbers = await all(files.list("log", numberIn, padded(known)));
  const last = numbers.at(-1) ?? known;
  let end = last;
  if (last === known + numbers.length) return { end, last };
  let reservedFrom = Number.POSITIVE_INFINITY;
  for (let at = numbers.length - 1; at >= 0; at--) {
    const [before = known, number = last] = [numbers[at - 1], numbers[at]];
    const segment = await files.segment(number);
    if (segment instanceof DamagedFile || segment.kind !== "takeover" || segment.reservedFrom === undefined) break;
    reservedFrom = Math.min(reservedFrom, segment.reservedFrom);
    const free = Math.max(before + 1, reservedFrom);
    if (free < number) end = free - 1;
  }
  return { end, last };
}
