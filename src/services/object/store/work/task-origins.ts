import type { StateReader } from "../../../../machine/state-machine.ts";
import { nameOf, SINGLETON } from "../../common/object-names.ts";
import { ORIGIN_INDEX, originPrefix } from "../keys.ts";
import type { OriginAnswer, OriginQuery, Task } from "../protocol.ts";
import { splitKey } from "../records.ts";

/*
 * An index of tasks by the object that has enqueued them, so that `erase` finds one without a scan.
 *
 * Only a commit adds a task. So an object that has none keeps having none until the version changes.
 */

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
