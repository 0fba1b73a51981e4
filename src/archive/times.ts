import { types } from "node:util";
import { invalidOption } from "../base/invalid-option.ts";
import type { Setback } from "./format.ts";

/** A clock that is stepped by less than this is not wrong, in milliseconds. Times are exact to within such a step. */
export const TOLERANCE_MS = 1_000;

const TIME =
  /^(\d{4}-\d\d-\d\d)[T\s]+(\d\d?:\d\d)(:\d\d(?:[.,]\d+)?)?\s*(?:Z|UTC|GMT|(?:UTC|GMT)?([+-])(\d\d?):?(\d\d)?)$/;

/** The time that a user has named, in milliseconds since 1970. @throws RaftError `ERR_INVALID_OPTION` */
export function parseTime(name: string, input: unknown): number {
  const time = typeof input === "string" ? parseText(input) : types.isDate(input) ? input.getTime() : input;
  if (typeof time === "number" && !Number.isNaN(new Date(time).getTime())) return time;
  const examples = "such as 2026-12-24T10:15:00Z or 2026-12-24T11:15:00+01:00";
  throw invalidOption(name, `a Date, or a date and time with a zone, ${examples}`, input);
}

function parseText(text: string): number {
  const [, date, minutes = "", seconds = ":00", sign = "+", zoneHours = "0", zoneMinutes = "00"] =
    TIME.exec(text.trim().toUpperCase()) ?? [];
  // `Date` accepts the 30th of February.
  if (date === undefined || !new Date(date).toJSON()?.startsWith(date)) return Number.NaN;
  const zone = `${sign}${zoneHours.padStart(2, "0")}:${zoneMinutes}`;
  return Date.parse(`${date}T${minutes.padStart(5, "0")}${seconds.replace(",", ".")}${zone}`);
}

/** A time as {@link parseTime} accepts it. */
export function timeText(time: number): string {
  return new Date(Math.ceil(time)).toISOString();
}

/** Notices when the wall clock is set back behind a time that the log or the archive has recorded. */
export class ClockWatch {
  #recorded = 0;
  #setback: Omit<Setback, "segment"> | undefined;

  /** Whether the next segment will name a new setback. */
  get isSetBack(): boolean {
    return this.#setback !== undefined;
  }

  /** Notes a time that may be in the log or in the archive. */
  record(time: number): void {
    this.#recorded = Math.max(this.#recorded, time);
  }

  /** Notes what the clock shows. A setback is remembered, since the clock may catch up before the next segment. */
  observe(now: number): void {
    if (now >= this.#recorded - TOLERANCE_MS) return;
    this.#setback = { from: Math.min(now, this.#setback?.from ?? now), to: this.#recorded };
  }

  /** The setbacks that a segment names, which is written at `now`. */
  setbacks(earlier: readonly Setback[], segment: number, now: number): readonly Setback[] {
    this.observe(now);
    return this.#setback === undefined ? earlier : [...earlier, { segment, ...this.#setback }];
  }

  /** That segment has been written. */
  reset(time: number): void {
    [this.#recorded, this.#setback] = [time, undefined];
  }
}
