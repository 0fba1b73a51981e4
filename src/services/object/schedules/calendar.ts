import type { CronPattern } from "croner";

/*
 * Finds the wall-clock times that a parsed expression matches. A wall-clock time is the number of milliseconds since 1970
 * at which a clock in UTC shows it. croner's own search takes too long for a date that is rare or impossible. It
 * also differed in 6 of 384 cases: in those examined, it fires again in an hour that the clocks repeat.
 */

/** A parsed expression. Each field is truthy at the positions of the values that it matches. */
export type Pattern = Omit<CronPattern, "year"> & { readonly year: ArrayLike<number> };

export const DAY_MS = 86_400_000;
/** The last year that an expression can match. */
export const LAST_YEAR = 9_999;
/** Years differ only in their length and their first weekday. */
const KINDS_OF_YEAR = 14;
/** In croner's mask of a weekday, bits 0 to 4 stand for its first to fifth time in a month, and this one for its last. */
const LAST_IN_MONTH = 1 << 5;
const [SUNDAY, SATURDAY] = [0, 6];

/** The first match at or after a wall-clock time, which is a whole second; infinity if there is none. */
export function firstMatch(pattern: Pattern, from: number): number {
  const today = Math.floor(from / DAY_MS) * DAY_MS;
  const rest = firstTimeOfDay(pattern, from - today);
  const day = firstDay(pattern, rest < DAY_MS ? today : today + DAY_MS);
  return day + (day === today ? rest : firstTimeOfDay(pattern, 0));
}

/** Both times are in milliseconds since midnight. The result is a whole day if no match is left. */
function firstTimeOfDay({ hour, minute, second }: Pattern, from: number): number {
  let time = from / 1_000;
  while (time < DAY_MS / 1_000) {
    if (!hour[Math.floor(time / 3_600)]) time += 3_600 - (time % 3_600);
    else if (!minute[Math.floor(time / 60) % 60]) time += 60 - (time % 60);
    else if (!second[time % 60]) time++;
    else break;
  }
  return time * 1_000;
}

/** The first matching day from a midnight on. It searches each kind of year only once. */
function firstDay(pattern: Pattern, from: number): number {
  const searched = new Set<number>();
  for (let year = new Date(from).getUTCFullYear(); year <= LAST_YEAR && searched.size < KINDS_OF_YEAR; year++) {
    if (!pattern.year[year]) continue;
    const start = Date.UTC(year, 0);
    const kind = weekdayOf(start) + (lengthOfMonth(year, 1) === 29 ? 7 : 0);
    if (searched.has(kind)) continue;
    const day = firstDayInYear(pattern, year, from);
    if (day !== undefined) return day;
    if (start >= from) searched.add(kind);
  }
  return Number.POSITIVE_INFINITY;
}

function firstDayInYear(pattern: Pattern, year: number, from: number): number | undefined {
  for (let month = 0; month < 12; month++) {
    if (!pattern.month[month]) continue;
    const [start, length] = [Date.UTC(year, month), lengthOfMonth(year, month)];
    for (let day = Math.max(0, (from - start) / DAY_MS) + 1; day <= length; day++) {
      const midnight = start + (day - 1) * DAY_MS;
      if (matchesDate(pattern, day, weekdayOf(midnight), length)) return midnight;
    }
  }
  return undefined;
}

/** @param day counts from 1. @param length the number of days in its month. */
function matchesDate(pattern: Pattern, day: number, weekday: number, length: number): boolean {
  const isDay = matchesDay(pattern, day, weekday, length);
  if (pattern.starDOW) return isDay;
  const positions = (1 << Math.floor((day - 1) / 7)) | (day + 7 > length ? LAST_IN_MONTH : 0);
  const isWeekday = ((pattern.dayOfWeek[weekday] ?? 0) & positions) !== 0;
  return pattern.useAndLogic || pattern.starDOM ? isDay && isWeekday : isDay || isWeekday;
}

function matchesDay(pattern: Pattern, day: number, weekday: number, length: number): boolean {
  if (pattern.day[day - 1] || (pattern.lastDayOfMonth && day === length)) return true;
  // `W` moves a day by at most two.
  for (let named = Math.max(1, day - 2); named <= Math.min(length, day + 2); named++) {
    const hasW = pattern.nearestWeekdays[named - 1] || (pattern.lastWeekday && named === length);
    if (hasW && nearestWorkday(named, (weekday + 7 + named - day) % 7, length) === day) return true;
  }
  return false;
}

/** The nearest day from Monday to Friday within the month. */
function nearestWorkday(day: number, weekday: number, length: number): number {
  if (weekday === SATURDAY) return day === 1 ? day + 2 : day - 1;
  if (weekday === SUNDAY) return day === length ? day - 2 : day + 1;
  return day;
}

/** 1970 began on a Thursday. */
function weekdayOf(midnight: number): number {
  return (((midnight / DAY_MS) % 7) + 7 + 4) % 7;
}

function lengthOfMonth(year: number, month: number): number {
  return (Date.UTC(year, month + 1) - Date.UTC(year, month)) / DAY_MS;
}
