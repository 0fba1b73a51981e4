import type { StateReader } from "../../../../machine/state-machine.ts";
import { classIn } from "../../common/object-names.ts";
import { consumersIn } from "../events/consumers.ts";
import { keptIn } from "../events/event-log.ts";
import type { Backlog } from "../protocol.ts";
import { cancelledTasks } from "./cancelled-tasks.ts";
import type { Floors } from "./due-floors.ts";
import { earliestDue } from "./held-timers.ts";
import { isPaused } from "./pauses.ts";
import { queuesIn } from "./queue-sizes.ts";
import { classesWithTimers, countFailed, MAX_COUNTED_TIMERS } from "./timers.ts";

/** The queues in one answer. Each takes a read of its indexes. */
const PAGE_QUEUES = 256;

/**
 * The pending work in the store. Its cost does not grow with the backlogs.
 * @param from the pseudo-object at which the page of queues begins; undefined for all queues.
 */
export function readBacklog(state: StateReader, floors: Floors, from: string | undefined): Backlog {
  const [, lastEvent] = keptIn(state);
  const queues: Backlog["queues"][number][] = [];
  const failedByClass = countFailed(state);
  const timers = Array.from(new Set([...classesWithTimers(state), ...failedByClass.keys()]), (name) => ({
    class: name,
    failed: failedByClass.get(name) ?? 0,
    nextDue: earliestDue(state, name, floors),
  }));
  const dues = timers.flatMap(({ nextDue }) => nextDue ?? []);
  const backlog: Backlog = {
    nextDue: dues.length === 0 ? null : Math.min(...dues),
    failedTimers: Math.min(
      MAX_COUNTED_TIMERS,
      timers.reduce((sum, { failed }) => sum + failed, 0),
    ),
    timers,
    consumers: consumersIn(state).map(({ name, position }) => [name, lastEvent - position]),
    queues,
  };
  for (const [object, [pending, failed]] of queuesIn(state, from ?? "")) {
    if (from !== undefined && queues.length === PAGE_QUEUES) return { ...backlog, next: object };
    const cancelled = cancelledTasks(state, object);
    const pause = isPaused(state, object) && { isPaused: true as const };
    if (pending === cancelled.length && failed === 0 && !pause) continue;
    const nextDue = earliestDue(state, classIn(object), floors, cancelled);
    queues.push({ object, pending: pending - cancelled.length, failed, nextDue, ...pause });
  }
  return backlog;
}
