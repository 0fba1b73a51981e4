/** A smaller step of a clock cannot be told from its drift, in milliseconds. Times are exact to within such a step. */
export const TOLERANCE_MS = 50;

/** How long the clock takes at most to catch up with a log whose time is this far ahead; see `EntryClock`. */
export function catchUpMs(leadMs: number): number {
  return 10 * leadMs;
}

/** A time as `parseTime` accepts it. */
export function timeText(time: number): string {
  return new Date(Math.ceil(time)).toISOString();
}
