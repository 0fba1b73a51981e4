import { performance } from "../../timers.ts";

/** After a check of all deadlines, the next one waits for at least this many times as long as the check took. */
const REST = 8;

/**
 * When to check all deadlines again: at the earliest deadline, or later if the check that began at `since` took long. Each of a
 * hundred thousand calls may have a deadline of its own, and the checks must not take up the thread.
 */
export function nextCheck(earliest: number, since: number): number {
  const now = performance.now();
  return Math.max(earliest, now + REST * (now - since));
}
