import { withDetails } from "../../base/thrown.ts";
import { classIn, idIn, QUEUE_MARK, SINGLETON } from "../common/object-names.ts";
import type { KeyedTimer, Task, Timer } from "./protocol.ts";
import type { WorkFilter, WorkOrigin, WorkState } from "./work-protocol.ts";

// The store applies filters to logged commits, so the results of this file must never change.

/** How each frame of a stack begins. */
const FRAME = "\n    at ";

/** Whether work of the filter's kind meets all its conditions. @param now on the wall clock. */
export function matches(filter: WorkFilter, [object, key, work]: KeyedTimer, now: number): boolean {
  const { failedAt = Number.NaN, isCancelled } = work as Task;
  return (
    !isCancelled &&
    (filter.class === undefined || filter.class === classIn(object)) &&
    (filter.key === undefined || filter.key === key) &&
    (filter.state === undefined || filter.state === stateOf(work, now)) &&
    (filter.from === undefined || failedAt >= filter.from) &&
    (filter.to === undefined || failedAt < filter.to) &&
    (filter.origin === undefined || isFrom(filter.origin, originOf(object, work))) &&
    (filter.error === undefined || errorOf(object, work)?.includes(filter.error) === true)
  );
}

export function stateOf({ due, lease }: Task, now: number): WorkState {
  if (due === null) return "failed";
  return lease !== undefined && now < due ? "running" : "waiting";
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

/** The stack of the last error. A timer stores it as a part of the error's text. */
export function stackOf(object: string, { error, stack }: Task): string | undefined {
  if (object.startsWith(QUEUE_MARK)) return stack;
  return error?.includes(FRAME) ? error : undefined;
}

function isFrom(wanted: NonNullable<WorkFilter["origin"]>, origin: WorkOrigin | undefined): boolean {
  return origin?.class === wanted.class && (wanted.id === undefined || wanted.id === origin.id);
}
