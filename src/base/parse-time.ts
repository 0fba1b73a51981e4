import { types } from "node:util";
import { invalidOption } from "./invalid-option.ts";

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
