import type { StateRange, StateReader } from "../../../../machine/state-machine.ts";
import { errorGroupOf } from "../../common/error-group.ts";
import { nameOf, QUEUE_MARK, SINGLETON } from "../../common/object-names.ts";
import { FAILED_PREFIX, FAILED_TASK_PREFIX, TIMER_PREFIX } from "../keys.ts";
import type { KeyedTimer, Task, TimerPage } from "../protocol.ts";
import { splitKey } from "../records.ts";
import { AFTER_QUEUES, bytesOf, latestNumber, PAGE_LENGTH, readSlot, type StoredTimer, sinceFor } from "./timers.ts";
import { DetailsCounter } from "./work-details.ts";
import { countedText, errorOf, matches, stateOf } from "./work-filter.ts";
import type { Selected, Selection, WorkCount, WorkFilter, WorkScan } from "./work-protocol.ts";

// A scan goes through tasks or timers in the order of their names, which never change. So it visits none twice.

/** How many records, and about how many of their bytes, one step reads. The replica does nothing else meanwhile. */
const STEP_RECORDS = 2_048;
const STEP_BYTES = 4 << 20;
/** How many different errors a step reports. */
const MAX_ERRORS = 100;

export function listWork(state: StateReader, step: WorkScan, limit: number): TimerPage {
  const timers: KeyedTimer[] = [];
  let length = 0;
  const add = (work: KeyedTimer, _stored: StoredTimer, bytes: number) => {
    timers.push(work);
    length += bytes;
  };
  return { timers, next: scan(state, step, add, () => timers.length >= limit || length >= PAGE_LENGTH) };
}

export function countWork(state: StateReader, step: WorkScan, hasDetails = false): WorkCount {
  const details = hasDetails ? new DetailsCounter() : undefined;
  const counts = { waiting: 0, running: 0, failed: 0 };
  const byError = new Map<string, number>();
  const next = scan(state, step, ([object, , work]) => {
    counts[stateOf(work, step.now)]++;
    details?.add(object, work, step.now);
    const error = errorOf(object, work);
    if (!error?.trim()) return;
    const start = countedText(error);
    byError.set(start, (byError.get(start) ?? 0) + 1);
  });
  const errors = Array.from(byError, ([error, count]) => ({ error, count }));
  return {
    ...counts,
    errors: errors.sort((one, other) => other.count - one.count).slice(0, MAX_ERRORS),
    next,
    ...(details && { details: details.result(latestNumber(state)) }),
  };
}

export function selectWork(state: StateReader, step: WorkScan): Selection {
  const selected: Selected[] = [];
  const next = scan(state, step, ([object, key, work], stored, bytes) => {
    selected.push([
      object,
      key,
      step.action ? sinceFor(step.action, object, stored) : stored[0],
      bytes,
      (work as Task).isBlocked === true,
    ]);
  });
  return { selected, next };
}

/** Visits the matches of one step. @returns the name at which the next step begins. */
function scan(
  state: StateReader,
  { filter, from, now, action }: WorkScan,
  visit: (work: KeyedTimer, stored: StoredTimer, bytes: number) => void,
  isFull = () => false,
): string | undefined {
  const failed = filter.kind === "task" ? FAILED_TASK_PREFIX : FAILED_PREFIX;
  const index = filter.state === "failed" ? failed : TIMER_PREFIX;
  let [records, total] = [0, 0];
  for (const range of rangesOf(filter, index, from)) {
    for (const [storeKey, value] of state.entries(range)) {
      if (++records > STEP_RECORDS || total >= STEP_BYTES || isFull()) return storeKey.slice(index.length);
      const [object, key] = splitKey(index, storeKey);
      const stored = (index === TIMER_PREFIX ? value : readSlot(state, object, key).stored) as StoredTimer;
      const work: KeyedTimer = [object, key, stored[1]];
      const bytes = bytesOf(work);
      total += bytes;
      if (matches(filter, work, sinceFor(action, object, stored), now, errorGroupOf)) visit(work, stored, bytes);
    }
  }
  return undefined;
}

/** The keys under `index` that can match, in order. They all belong to work of the filter's kind. */
function rangesOf({ kind, class: named, origin, key = "" }: WorkFilter, index: string, from: string): StateRange[] {
  const under = (prefix: string) => ({ prefix: index + prefix, from: index + from });
  const ofObject = (className: string, id = "") => under(`${nameOf(className, id)}\0${key}`);
  if (kind === "task") return [named === undefined ? under(QUEUE_MARK) : ofObject(named)];
  const className = origin?.class ?? named;
  // The queues lie between the object of `replicate` and the classes.
  if (className === undefined)
    return [ofObject(SINGLETON), { prefix: index, from: index + (from > AFTER_QUEUES ? from : AFTER_QUEUES) }];
  const isOneObject = className === SINGLETON || origin?.id !== undefined;
  return [isOneObject ? ofObject(className, origin?.id) : under(nameOf(className, ""))];
}
