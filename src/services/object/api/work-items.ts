import { type ErrorDetails, messageOf, unlessThrown } from "../../../base/errors/thrown.ts";
import type { Classes } from "../../../encoding/values/classes.ts";
import { deserialize } from "../../../encoding/values/copy.ts";
import { classesOf } from "../classes/description.ts";
import { classIn, queueIn } from "../common/object-names.ts";
import { STAND_INS } from "../data/stand-ins.ts";
import type { FeatureHost } from "../executor/feature-host.ts";
import type { KeyedTimer, Task } from "../store/protocol.ts";
import { errorOf, originOf, stackOf, stateOf } from "../store/work/work-filter.ts";
import type { WorkOrigin, WorkState } from "../store/work/work-protocol.ts";
import type { MissedRuns } from "../timers/missed-runs.ts";
import { type TimerInfo, timerInfoOf } from "../timers/timer-info.ts";

/** What a listed task and a listed timer have in common. `code`, `cause` and `errors` are those of the last error. */
export interface WorkInfo extends ErrorDetails {
  readonly state: WorkState;
  /** The last error as text, with its code and its causes but without its stack; undefined if there is none. */
  readonly error: string | undefined;
  /** Its stack, if it had one. It is cut after about 2,000 characters. */
  readonly stack?: string;
  /** When the last attempt failed. Absent if none has, or if an earlier version has stored the failure. */
  readonly failedAt?: Date;
  /** Why this process cannot decode the input or the arguments. Instances in them then have only their stored data. */
  readonly decodeError?: string;
}

/** A task that is waiting, running or has failed. */
export interface TaskInfo extends WorkInfo {
  readonly queue: string;
  readonly key: string;
  readonly input: unknown;
  readonly group: string | undefined;
  /** The object whose method has enqueued it. Absent after `app.enqueue`, and if an earlier version has enqueued it. */
  readonly origin?: WorkOrigin;
  /** The earliest time of its next attempt; undefined unless it is waiting. */
  readonly due: Date | undefined;
  /** How many attempts have failed in a row. */
  readonly failures: number;
}

/** A timer that is waiting or has failed. */
export interface ListedTimer extends WorkInfo, TimerInfo {
  /** Its object. */
  readonly origin: WorkOrigin;
  /** Present with the option `missed` of `scanTimers`. The count is 0 for a timer that does not repeat, or has `skipMissed`. */
  readonly missed?: MissedRuns;
}

type Descriptions = FeatureHost["descriptions"];

/** @param now the time of the scan that has found it. */
export function listedTask(work: KeyedTimer, descriptions: Descriptions, now: number): TaskInfo {
  const [object, key, task]: readonly [string, string, Task] = work;
  const { value: input, ...problem } = decoded(task.given, classesOf(descriptions, task.origin));
  const [origin, info] = [originOf(object, task), infoOf(work, now)];
  return {
    queue: queueIn(object),
    key,
    input,
    group: task.group,
    ...(origin && { origin }),
    due: info.state === "waiting" ? new Date(task.due as number) : undefined,
    failures: task.failures ?? 0,
    ...info,
    ...problem,
  };
}

/** @param now the time of the scan that has found it. */
export function listedTimer(work: KeyedTimer, descriptions: Descriptions, now: number): ListedTimer {
  const [object, , { given }] = work;
  const { value: args = [], ...problem } = decoded(given, classesOf(descriptions, classIn(object)));
  const timer = timerInfoOf(work, args as unknown[]);
  return { ...timer, origin: { class: timer.class, id: timer.id }, ...infoOf(work, now), ...problem };
}

function infoOf([object, , work]: KeyedTimer, now: number): WorkInfo {
  const stack = stackOf(object, work);
  return {
    state: stateOf(work, now),
    error: errorOf(object, work),
    ...work.errorDetails,
    ...(stack !== undefined && { stack }),
    ...(work.failedAt !== undefined && { failedAt: new Date(work.failedAt) }),
  };
}

/** It never throws: work that fails because of its input is what an operator needs to see. */
function decoded(text: string, classes: Classes): { value: unknown; decodeError?: string } {
  try {
    return { value: deserialize(text, classes) };
  } catch (error) {
    return { value: unlessThrown(() => deserialize(text, STAND_INS)), decodeError: messageOf(error) };
  }
}
