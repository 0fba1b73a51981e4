import type { RenewalCondition, Timer } from "../protocol.ts";

/**
 * The result of setting a repeating timer again: the definition of `wanted`, with the pending occurrence of `before`
 * and the failures of that occurrence. Undefined if `wanted` starts anew, since `before` is absent, has failed
 * permanently, has another schedule or does not meet the condition. The store applies this to logged commits, so its
 * results must never change.
 */
export function renewed(before: Timer | undefined, wanted: Timer, condition?: RenewalCondition): Timer | undefined {
  if (before?.due == null || !hasSameSchedule(before, wanted)) return undefined;
  // A run that was postponed has no error, but is due later than it was scheduled.
  if (condition === "attempted" && before.error === undefined && before.due <= Math.ceil(before.at)) return undefined;
  if (typeof condition === "object" && !isSameSeries(before, wanted, condition.inPhaseAt)) return undefined;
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

/**
 * Whether two equal intervals have the same occurrences from `now` on: they are in phase, and neither begins after the next one.
 * Sums of a fractional interval are rounded, so times that differ by less than a millisecond count as equal.
 */
function isSameSeries(before: Timer, { at, everyMs = 1 }: Timer, now: number): boolean {
  const offset = before.at - at;
  const isInPhase = Math.abs(offset - Math.round(offset / everyMs) * everyMs) < 1;
  return isInPhase && Math.max(before.at, at) - everyMs < now + 1;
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
