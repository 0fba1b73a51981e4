import { CronPattern } from "croner";
import { quote } from "../common/limits.ts";
import { LAST_YEAR, type Pattern } from "./calendar.ts";

const MAX_LENGTH = 256;
/** The position of the optional last field. */
const YEAR_FIELD = 6;
/** `*`, a year or a range. `*` and a range may have a step. */
const YEARS = /^(?:(\d+)|(?:[*?]|(\d+)-(\d+))(?:\/(\d+))?)$/;

/**
 * Parses a cron expression.
 * @throws Error, which says what is wrong with it.
 */
export function parsePattern(cron: string): Pattern {
  if (typeof cron !== "string") throw badExpression(cron, "");
  if (cron.length > MAX_LENGTH) throw badExpression(cron, `: it has more than ${MAX_LENGTH} characters`);
  const fields = cron.trim().split(/\s+/);
  try {
    if (fields.length !== YEAR_FIELD + 1) return new CronPattern(cron);
    const pattern = new CronPattern(fields.slice(0, YEAR_FIELD).join(" "));
    return { ...pattern, year: parseYears(fields[YEAR_FIELD] as string) };
  } catch (error) {
    throw badExpression(cron, `: ${(error as Error).message}`);
  }
}

/**
 * Returns 1 at the position of each year in a list, and 0 elsewhere. The syntax is croner's, whose own parser takes up to
 * 80 ms for a list of long ranges.
 */
function parseYears(list: string): Uint8Array {
  const years = new Uint8Array(LAST_YEAR + 1);
  for (const item of list.split(",")) {
    const match = YEARS.exec(item);
    const [, year, low, high, step = 1] = match ?? [];
    const [first, last, stride] = [Number(year ?? low ?? step), Number(year ?? high ?? LAST_YEAR), Number(step)];
    if (match === null || first < 1 || first > last || last > LAST_YEAR || stride < 1 || stride > LAST_YEAR) {
      throw new Error(`${quote(item)} is not a year from 1 to ${LAST_YEAR}, or a range such as 2030-2040/2`);
    }
    if (stride === 1) years.fill(1, first, last + 1);
    else for (let at = first; at <= last; at += stride) years[at] = 1;
  }
  return years;
}

function badExpression(cron: unknown, why: string): Error {
  return new Error(`cron: expected an expression such as "0 3 * * MON", got ${quote(cron)}${why}`);
}
