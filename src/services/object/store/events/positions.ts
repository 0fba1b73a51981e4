import { RaftError } from "../../../../base/errors/errors.ts";

// The store, executors and consumers count events 1, 2, 3...: that is an event's number. Users see its position, which
// is the same until the first restore. Each restore leaves a gap in the positions, which covers those that the
// abandoned timeline has issued. So a position names one event, forever.

/** The positions on either side of a gap. No position between them names an event of this timeline. */
export type Gap = readonly [before: number, after: number];

/** The clock advances by this many positions in a millisecond, which is more than a cluster can emit. */
const PER_MS = 1_000;
/** A gap has at least this width, and up to as much again at random. The clock covers it in 19 hours. */
const WIDTH = 2 ** 36;
/** A clock beyond the year 2190 counts as that year, so that positions remain safe integers. */
const MAX_CLOCK = 7e15;
const MAX_POSITION = Number.MAX_SAFE_INTEGER - 2 ** 44;

/** The position of the event with this number; 0 for 0. @param gaps in ascending order. */
export function positionOf(gaps: readonly Gap[], number: number): number {
  let position = number;
  for (const [before, after] of gaps) if (position > before) position += after - before - 1;
  return position;
}

/** The inverse of {@link positionOf}; undefined for a position in a gap. */
export function numberOf(gaps: readonly Gap[], position: number): number | undefined {
  let number = position;
  for (const [before, after] of gaps) {
    if (position >= after) number -= after - before - 1;
    else if (position > before) return undefined;
  }
  return number;
}

/**
 * The gaps after a restore. The new one ends beyond the clock, so it also covers what earlier restores of the same
 * backup have issued. Its random width separates restores that the clock cannot distinguish.
 * @param last the number of the latest event.
 * @param now milliseconds since 1970.
 * @param random from 0 to 1.
 * @throws RaftError `ERR_LIMIT_EXCEEDED` if no safe integers are left, which requires an edited export.
 */
export function withGap(gaps: readonly Gap[], last: number, now: number, random: number): Gap[] {
  const before = positionOf(gaps, last);
  const floor = Math.max(positionOf(gaps, last + 1), Math.min(now * PER_MS, MAX_CLOCK));
  const after = Math.floor(floor + WIDTH * (1 + random));
  if (after > MAX_POSITION) {
    const message = `no positions are left after event ${before}: export the data, lower its positions, and import it`;
    throw new RaftError("ERR_LIMIT_EXCEEDED", message);
  }
  return [...gaps.filter(([other]) => other < before), [before, after]];
}
