import { firstPassing } from "../../../base/binary-search.ts";
import { quote } from "../common/limits.ts";

/** Returns how far a zone's clocks are ahead of UTC at a time. Both are in milliseconds. */
export type TimeZone = (time: number) => number;

/** A change of a zone's offset. `at` is the first time with the offset `after`. */
export interface ClockChange {
  readonly at: number;
  readonly before: number;
  readonly after: number;
}

/** More than there are zones. Names ignore case, so their spellings could fill any cache. */
const MAX_CACHED = 1_000;
const MAX_NAME_LENGTH = 256;
const OFFSET = /GMT([+−-])(\d+):(\d+)(?::(\d+))?/;

/** Creating a formatter takes as long as dozens of uses. */
const zones = new Map<string, TimeZone>();

/** @throws Error if Node does not know the name. */
export function timeZoneNamed(name: string): TimeZone {
  // The default does not need to load Node's data on zones.
  if (name === "UTC") return () => 0;
  const known = zones.get(name);
  if (known !== undefined) return known;
  const format = formatIn(name);
  const zone: TimeZone = (time) => {
    const [, sign = "+", hours = 0, minutes = 0, seconds = 0] = OFFSET.exec(format.format(time)) ?? [];
    return (sign === "+" ? 1_000 : -1_000) * (Number(hours) * 3_600 + Number(minutes) * 60 + Number(seconds));
  };
  if (zones.size === MAX_CACHED) zones.clear();
  zones.set(name, zone);
  return zone;
}

/**
 * The change between two whole seconds, which must be too close for a second change. If there is none, the result is a
 * change at `from` between equal offsets.
 */
export function changeBetween(zone: TimeZone, from: number, to: number): ClockChange {
  const [before, after] = [zone(from), zone(to)];
  if (before === after) return { at: from, before, after };
  const seconds = firstPassing(1, (to - from) / 1_000, (second) => zone(from + second * 1_000) !== before);
  return { at: from + seconds * 1_000, before, after };
}

function formatIn(timeZone: string): Intl.DateTimeFormat {
  try {
    if (typeof timeZone === "string" && timeZone.length <= MAX_NAME_LENGTH) {
      return new Intl.DateTimeFormat("en-US", { timeZone, timeZoneName: "longOffset" });
    }
  } catch {
    // Node's message does not say what a valid name looks like.
  }
  throw new Error(`timeZone: expected the name of a time zone, such as "Europe/Paris", got ${quote(timeZone)}`);
}
