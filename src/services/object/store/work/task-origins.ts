import { beginStep } from "../../../../machine/command-clock.ts";
import type { StateReader, StateWriter } from "../../../../machine/state-machine.ts";
import { nameOf, QUEUE_MARK, SINGLETON } from "../../common/object-names.ts";
import { ORIGIN_INDEX, originPrefix, TIMER_PREFIX } from "../keys.ts";
import { ORIGIN_FORMAT, type OriginAnswer, type OriginQuery, type Task } from "../protocol.ts";
import { splitKey } from "../records.ts";
import { openedFormat } from "../version.ts";
import { bytesOf, type StoredTimer } from "./timers.ts";

/*
 * An index of tasks by the object that has enqueued them, so that `erase` finds one without a scan. Commands maintain it from
 * the first `UpgradeStep` of format 17 on, so earlier logs replay to the same bytes.
 *
 * Only a commit adds a task. So an object that has none keeps having none until the version changes.
 */

/** The limits of one step of the build: tasks, and their size. They are part of the command's meaning. */
const STEP_TASKS = 2_048;
const STEP_BYTES = 4 << 20;
const TASK_PREFIX = TIMER_PREFIX + QUEUE_MARK;

/**
 * The key of a task in the index. Undefined if it is cancelled, or has no origin that can be erased.
 * @param queue its pseudo-object.
 */
export function originKey(queue: string, key: string, task: Task): string | undefined {
  const { origin = SINGLETON, originId, isCancelled } = task;
  if (origin === SINGLETON || originId === undefined || isCancelled) return undefined;
  return `${originPrefix(nameOf(origin, originId))}${queue}\0${key}`;
}

/** See `OriginAnswer.tasks`. */
export function tasksOf(state: StateReader, { object, limit }: OriginQuery): OriginAnswer["tasks"] {
  const prefix = originPrefix(object);
  const entries = Iterator.from(state.entries({ prefix })).take(limit);
  return Array.from(entries, ([key]) => splitKey("", key.slice(prefix.length)));
}

export function isIndexingOrigins(state: StateReader): boolean {
  return state.get(ORIGIN_INDEX) !== undefined;
}

/** Takes a step of the build, unless it has ended. It must precede the recording of the step's format. */
export function buildOriginIndex(state: StateWriter): void {
  const from = openedFormat(state) < ORIGIN_FORMAT ? TASK_PREFIX : (state.get(ORIGIN_INDEX) as string | undefined);
  if (from === undefined) return;
  let next: string | undefined;
  let [count, bytes] = [0, 0];
  for (const [storeKey, stored] of state.entries({ prefix: TASK_PREFIX, from })) {
    if (++count > STEP_TASKS || bytes >= STEP_BYTES) {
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
