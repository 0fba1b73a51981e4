import { beginStep } from "../../../../machine/clock/command-clock.ts";
import type { StateWriter } from "../../../../machine/state-machine.ts";
import { classIn, QUEUE_MARK } from "../../common/object-names.ts";
import { cancelledKey, groupKey, HELD_INDEX, ORIGIN_INDEX, TIMER_PREFIX } from "../../store/keys.ts";
import type { Task } from "../../store/protocol.ts";
import { splitKey } from "../../store/records.ts";
import { queuesIn } from "../../store/work/queue-sizes.ts";
import { originKey } from "../../store/work/task-origins.ts";
import { bytesOf, dueTimers, heldKey, type StoredTimer } from "../../store/work/timers.ts";

// Builds the indexes of timers and tasks that earlier formats lack. Commands maintain each from the first step of its build on.

/** The limits of one step of each build. They are part of the command's meaning. */
const HELD_LIMITS = { timers: 1_024, bytes: 1 << 20 };
const ORIGIN_LIMITS = { tasks: 2_048, bytes: 4 << 20 };

const TASK_PREFIX = TIMER_PREFIX + QUEUE_MARK;

/** What is stored for the build: the key of the next timer, or true once it has ended. */
type HeldProgress = string | true;

/** Takes a step of the build of work/held-timers.ts. @returns whether the build has ended. */
export function buildHeldIndex(state: StateWriter): boolean {
  const from = (state.get(HELD_INDEX) as HeldProgress | undefined) ?? TIMER_PREFIX;
  if (from === true) return true;
  let next: HeldProgress = true;
  let [count, bytes] = [0, 0];
  for (const [key, stored] of state.entries({ prefix: TIMER_PREFIX, from })) {
    if (++count > HELD_LIMITS.timers || bytes >= HELD_LIMITS.bytes) {
      next = key;
      break;
    }
    beginStep();
    bytes += bytesOf(stored);
    const entry = heldKey(key.slice(TIMER_PREFIX.length, key.indexOf("\0")), stored as StoredTimer);
    if (entry !== undefined) state.put(entry, 0);
  }
  state.put(HELD_INDEX, next);
  return next === true;
}

/** Indexes the cancelled tasks of earlier formats. To stay bounded, it reads one page of each queue: the tasks that are due first. */
export function indexCancelledTasks(state: StateWriter): void {
  for (const [object] of queuesIn(state, "")) {
    beginStep();
    const [group] = state.entries({ prefix: groupKey(object, "") });
    if (group === undefined) continue;
    for (const [, key, task] of dueTimers(state, [classIn(object)], new Map(), Number.MAX_SAFE_INTEGER - 1, bytesOf))
      if ((task as Task).isCancelled) state.put(cancelledKey(object, key), 0);
  }
}

/** Takes a step of the build of work/task-origins.ts, unless it has ended. */
export function buildOriginIndex(state: StateWriter, isFirstStep: boolean): void {
  const from = isFirstStep ? TASK_PREFIX : (state.get(ORIGIN_INDEX) as string | undefined);
  if (from === undefined) return;
  let next: string | undefined;
  let [count, bytes] = [0, 0];
  for (const [storeKey, stored] of state.entries({ prefix: TASK_PREFIX, from })) {
    if (++count > ORIGIN_LIMITS.tasks || bytes >= ORIGIN_LIMITS.bytes) {
      next = storeKey;
      break;
    }
    beginStep();
    bytes += bytesOf(stored);
    const entry = originKey(...splitKey(TIMER_PREFIX, storeKey), (stored as StoredTimer)[1]);
    if (entry !== undefined) state.put(entry, 0);
  }
  if (next === undefined) state.delete(ORIGIN_INDEX);
  else state.put(ORIGIN_INDEX, next);
}
