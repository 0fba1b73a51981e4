import { types } from "node:util";
import { invalidOption } from "../options/invalid-option.ts";

// The one parser of typed times, and of stored texts that are times.

const DATE = /^(\d{4})(?:-(\d\d)(?:-(\d\d)(?:[T\s]+(.+))?)?)?$/;
const CLOCK = /^(\d\d?)(?::(\d\d)(?::(\d\d)(?:[.,](\d+))?)?)?\s*(Z|UTC|GMT|(?:UTC|GMT)?([+-])(\d\d?):?(\d\d)?)?$/;
const DAY_MS = 86_400_000;

export const TIME_EXAMPLES = "2026-12, 2026-12-24, 2026-12-24 10:15 or 2026-12-24T11:15+01:00";

/** The year, month, day, hour, minute, second or millisecond that a text names, in milliseconds since 1970. */
export interface Period {
  readonly from: number;
  /** Exclusive. */
  readonly to: number;
  /** Otherwise it is in UTC. */
  readonly hasZone: boolean;
  /** A year is also a number. */
  readonly isYear: boolean;
}

/** @returns undefined if the text is no time, or an impossible one. */
export function periodOf(text: string): Period | undefined {
  const [, year, month, day, clock] = DATE.exec(text.trim().toUpperCase()) ?? [];
  if (year === undefined) return undefined;
  const [, hour, minute, second, fraction, zone, sign = "+", zoneHours = "0", zoneMinutes = "00"] =
    CLOCK.exec(clock ?? "0") ?? [];
  const date = `${year}-${month ?? "01"}-${day ?? "01"}`;
  const time = `${hour?.padStart(2, "0")}:${minute ?? "00"}:${second ?? "00"}.${fraction ?? "0"}`;
  const from = Date.parse(`${date}T${time}${sign}${zoneHours.padStart(2, "0")}:${zoneMinutes}`);
  // `Date` accepts the 30th of February. A bare number after a date need not be an hour.
  if (Number.isNaN(from) || new Date(date).getUTCDate() !== Number(day ?? 1) || (clock && !minute && !zone))
    return undefined;
  const length = fraction ? 1 : second ? 1_000 : minute ? 60_000 : clock ? 3_600_000 : DAY_MS;
  const to = day ? from + length : new Date(from).setUTCMonth(Number(month ?? 12));
  return { from, to, hasZone: zone !== undefined, isYear: month === undefined };
}

/** The time that a user has named, in milliseconds since 1970. @throws RaftError `ERR_INVALID_OPTION` */
export function parseTime(name: string, input: unknown): number {
  const period = typeof input === "string" ? periodOf(input) : undefined;
  const time = period?.hasZone ? period.from : types.isDate(input) ? input.getTime() : input;
  if (typeof time === "number" && !Number.isNaN(new Date(time).getTime())) return time;
  const examples = "such as 2026-12-24T10:15:00Z or 2026-12-24T11:15:00+01:00";
  throw invalidOption(name, `a Date, or a date and time with a zone, ${examples}`, input);
}

/** The time of a stored text that begins with a full date. Undefined for any other value. */
export function timeOfText(value: unknown): number | undefined {
  return typeof value === "string" && /^\d{4}-\d\d-/.test(value) ? periodOf(value)?.from : undefined;
}

/** Whether a stored number is large enough for a time in milliseconds, unlike one in seconds or most amounts. */
export function looksLikeTime(value: number): boolean {
  return Math.abs(value) >= 1e11;
}

/** Why a typed time may not be compared with a stored value as its user intends. */
export function timeDoubtOf(path: string, text: string, value: unknown): string | undefined {
  const isYear = value ? periodOf(text)?.isYear : undefined;
  if (typeof value === "number" && isYear === looksLikeTime(value))
    return isYear
      ? `${path} holds numbers, so ${text} is compared as one. For times, type a month, as in ${text.trim()}-01.`
      : `${path} holds numbers such as ${value}, which are compared as milliseconds since 1970.`;
  if (typeof value !== "string" || isYear !== false || periodOf(value)) return undefined;
  return `${path} holds texts that are no times in ISO 8601, so they are compared letter by letter.`;
}

/** A range of texts that includes every time from `from` to `to`. An offset moves a text's date by at most a day. */
export function textsAround(from: number, to: number): { from: string; to: string } {
  const dayOf = (time: number) => new Date(time).toISOString().slice(0, 10);
  // The years after 9999 begin with "+", which sorts before the digits.
  return { from: dayOf(from - DAY_MS), to: dayOf(to + 2 * DAY_MS).replace("+", ":") };
}
