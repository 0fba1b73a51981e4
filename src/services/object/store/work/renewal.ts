import type { Timer } from "../protocol.ts";

/**
 * The result of setting a repeating timer again: the definition of `wanted`, with the pending occurrence of `before`
 * and the failures of that occurrence. Undefined if `wanted` starts anew, since `before` is absent, has failed
 * permanently or has another schedule. The store applies this to logged commits, so its results must never change.
 */
export function renewed(before: Timer | undefined, wanted: Timer): Timer | undefined {
  if (before?.due == null || !hasSameSchedule(before, wanted)) return undefined;
  const { retry: _retry, ...kept } = before;
  return { ...kept, ...wanted, at: before.at, due: before.due };
}

/**
 * Whether `before` has the schedule of `wanted`, and a run that has failed permanently. A failed timer without `failures` has
 * run, and only lacks its next time.
 */
export function hasFailedRun(before: Timer | undefined, wanted: Timer): boolean {
  return before?.due === null && Boolean(before.failures) && hasSameSchedule(before, wanted);
}

function hasSameSchedule(one: Timer, other: Timer): boolean {
  if (one.cron === undefined || other.cron === undefined)
    return one.cron === other.cron && one.everyMs === other.everyMs;
  return plain(one.cron) === plain(other.cron) && plain(one.timeZone ?? "UTC") === plain(other.timeZone ?? "UTC");
}

/** Normalizes white space and letter case. Aliases of zones depend on a replica's version of Node, so they stay distinct. */
function plain(text: string): string {
  return text
    .trim()
    .replace(/\s+/g, " ")
    .replace(/[a-z]+/g, (letters) => letters.toUpperCase());
}
