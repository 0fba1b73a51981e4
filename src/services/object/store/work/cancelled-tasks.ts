import { beginStep } from "../../../../machine/command-clock.ts";
import type { StateReader, StateWriter } from "../../../../machine/state-machine.ts";
import { classIn } from "../../common/object-names.ts";
import { cancelledKey, groupKey } from "../keys.ts";
import type { Task } from "../protocol.ts";
import { queuesIn } from "./queue-sizes.ts";
import { bytesOf, dueTimers, readSlot, type StoredTimer } from "./timers.ts";

// A running task of a group outlasts its cancellation until a worker removes it, which may be never. No list shows it, so an
// index lets the counts leave it out too.

/** The cancelled tasks of a queue. There are no more than its workers were running. @param object its pseudo-object. */
export function cancelledTasks(state: StateReader, object: string): StoredTimer[] {
  const prefix = cancelledKey(object, "");
  const read = ([key]: readonly [string, unknown]) => readSlot(state, object, key.slice(prefix.length)).stored;
  return Array.from(state.entries({ prefix }), read) as StoredTimer[];
}

/** Indexes those of earlier formats. To stay bounded, it reads one page of each queue: the tasks that are due first. */
export function indexCancelledTasks(state: StateWriter): void {
  for (const [object] of queuesIn(state, "")) {
    beginStep();
    const [group] = state.entries({ prefix: groupKey(object, "") });
    if (group === undefined) continue;
    for (const [, key, task] of dueTimers(state, [classIn(object)], new Map(), Number.MAX_SAFE_INTEGER - 1, bytesOf))
      if ((task as Task).isCancelled) state.put(cancelledKey(object, key), 0);
  }
}
