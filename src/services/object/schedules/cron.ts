import { DAY_MS, firstMatch, LAST_YEAR } from "./calendar.ts";
import { parsePattern } from "./cron-pattern.ts";
import { changeBetween, timeZoneNamed } from "./time-zone.ts";

/** A cron expression and the time zone in which it is evaluated. */
export interface CronRule {
  readonly cron: string;
  readonly timeZone: string;
}

/** By this time the last year has ended in every zone. */
const END = Date.UTC(LAST_YEAR + 1, 0, 2);

/**
 * The first occurrence after a time, both in milliseconds since 1970; undefined if there is none.
 *
 * An expression that matches all 24 hours occurs whenever the zone's clock shows a match. Any other names fixed times,
 * each of which occurs when the clock first reaches or passes it.
 * @throws Error, which says what is wrong with the expression or the zone.
 */
export function nextOccurrence({ cron, timeZone }: CronRule, after: number): number | undefined {
  const pattern = parsePattern(cron);
  const zone = timeZoneNamed(timeZone);
  const isFixed = pattern.hour.includes(0);
  // Each round covers the day after `from`. No zone has moved its clocks by more than a day, or twice within two days.
  for (let from = Math.max(0, Math.floor(after / 1_000) + 1) * 1_000; from < END;) {
    const horizon = from + DAY_MS;
    const change = changeBetween(zone, from - DAY_MS, horizon);
    if (from < change.at) {
      const time = firstMatch(pattern, from + change.before) - change.before;
      if (time < change.at) return time;
      from = change.at;
    }
    let wallTime = from + change.after;
    // Fixed times continue where the clock was before the change: skipped ones are due at once, repeated ones are over.
    const reached = change.at + change.before;
    if (isFixed && (from === change.at || wallTime < reached)) wallTime = reached;
    const time = Math.max(from, firstMatch(pattern, wallTime) - change.after);
    if (time <= horizon) return time;
    // The offset may differ by then.
    from = Math.max(horizon, time - DAY_MS);
  }
  return undefined;
}
