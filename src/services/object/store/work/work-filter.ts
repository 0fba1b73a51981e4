import { printed, withDetails } from "../../../../base/errors/thrown.ts";
import { errorPatternOf } from "../../common/error-pattern.ts";
import { classIn, idIn, QUEUE_MARK, SINGLETON } from "../../common/object-names.ts";
import { includesSpelling } from "../../common/spellings.ts";
import type { KeyedTimer, Task, Timer } from "../protocol.ts";
import type { WaitingState, WorkFilter, WorkOrigin, WorkState } from "./work-protocol.ts";

// The store applies filters to logged commits, so the results of this file must never change.

/** How each frame of a stack begins. */
const FRAME = "\n    at ";
/** How many characters of an error a count reports, and `exactError` compares. */
const COUNTED_LENGTH = 200;

/**
 * Whether work of the filter's kind meets all its conditions.
 * @param since see `sinceFor`.
 * @param now on the wall clock.
 * @param group what `errorGroup` is compared with. A query passes `errorGroupOf`. Only the logs of 0.4.0 and earlier have that
 * condition, as a pattern.
 */
export function matches(
  filter: WorkFilter,
  [object, key, work]: KeyedTimer,
  since: number,
  now: number,
  group = errorPatternOf,
): boolean {
  const { failedAt = Number.NaN, isCancelled } = work as Task;
  return (
    !isCancelled &&
    (filter.class === undefined || filter.class === classIn(object)) &&
    (filter.key === undefined || filter.key === key) &&
    (filter.method === undefined || filter.method === work.method) &&
    (filter.asOf === undefined || since <= filter.asOf) &&
    (filter.state === undefined || filter.state === stateOf(work, now) || filter.state === waitingStateOf(work, now)) &&
    (filter.from === undefined || failedAt >= filter.from) &&
    (filter.to === undefined || failedAt < filter.to) &&
    (filter.origin === undefined || isFrom(filter.origin, originOf(object, work))) &&
    (filter.error === undefined || errorOf(object, work)?.includes(filter.error) === true) &&
    (filter.errorSpellings === undefined || includesSpelling(errorOf(object, work) ?? "", filter.errorSpellings)) &&
    (filter.exactError === undefined || filter.exactError === countedText(errorOf(object, work) ?? "")) &&
    (filter.errorGroup === undefined || filter.errorGroup === groupOf(object, work, group))
  );
}

/**
 * Whether a change leaves work in its condition, and so among what an operator has counted. It does unless the work is another
 * timer, has failed for good, is retried after that, or has an error of another pattern. A lease is no such change, nor is the next
 * occurrence of a timer that repeats.
 */
export function keepsCondition(object: string, before: Timer, after: Timer): boolean {
  const repeats = (after.everyMs ?? after.cron) !== undefined && before.method === after.method;
  if (repeats && before.due !== null && after.error === undefined) return true;
  return (
    (object.startsWith(QUEUE_MARK) || (before.at === after.at && before.method === after.method)) &&
    (before.due === null) === (after.due === null) &&
    (before.error === after.error || groupOf(object, before, errorPatternOf) === groupOf(object, after, errorPatternOf))
  );
}

export function stateOf({ due, lease }: Task, now: number): WorkState {
  if (due === null) return "failed";
  return lease !== undefined && now < due ? "running" : "waiting";
}

/** Undefined unless it is waiting. */
export function waitingStateOf(work: Task, now: number): WaitingState | undefined {
  if (stateOf(work, now) !== "waiting") return undefined;
  return work.error !== undefined || work.failures ? "retrying" : "scheduled";
}

export function originOf(object: string, { origin = SINGLETON, originId }: Task): WorkOrigin | undefined {
  if (!object.startsWith(QUEUE_MARK)) return { class: classIn(object), id: idIn(object) };
  return originId === undefined ? undefined : { class: origin, id: originId };
}

/** The last error with its code and causes. It has no stack, in whose line numbers a search for "503" would succeed. */
export function errorOf(object: string, { error, errorDetails }: Timer): string | undefined {
  if (error === undefined) return undefined;
  if (object.startsWith(QUEUE_MARK)) return withDetails(error, errorDetails);
  const end = error.indexOf(FRAME);
  return end < 0 ? error : withDetails(error.slice(0, end), errorDetails);
}

/** The start of an error, by which a count tells it from others. */
export function countedText(error: string): string {
  // A cut through a surrogate pair leaves a replacement character, which is no part of the error.
  return error.length <= COUNTED_LENGTH ? error : printed(error, COUNTED_LENGTH).replace(/\ufffd$/, "");
}

/** Undefined if the work has no error. */
export function groupOf(object: string, work: Timer, group: (error: string) => string): string | undefined {
  const error = errorOf(object, work);
  return error === undefined ? undefined : group(error);
}

/** The stack of the last error. A timer stores it as a part of the error's text. */
export function stackOf(object: string, { error, stack }: Task): string | undefined {
  if (object.startsWith(QUEUE_MARK)) return stack;
  return error?.includes(FRAME) ? error : undefined;
}

function isFrom(wanted: NonNullable<WorkFilter["origin"]>, origin: WorkOrigin | undefined): boolean {
  return origin?.class === wanted.class && (wanted.id === undefined || wanted.id === origin.id);
}
