import type { StateReader } from "../../../../machine/state-machine.ts";
import { cancelledKey } from "../keys.ts";
import { readSlot, type StoredTimer } from "./timers.ts";

// A running task of a group outlasts its cancellation until a worker removes it, which may be never. No list shows it, so an
// index lets the counts leave it out too.

/** The cancelled tasks of a queue. There are no more than its workers were running. @param object its pseudo-object. */
export function cancelledTasks(state: StateReader, object: string): StoredTimer[] {
  const prefix = cancelledKey(object, "");
  const read = ([key]: readonly [string, unknown]) => readSlot(state, object, key.slice(prefix.length)).stored;
  return Array.from(state.entries({ prefix }), read) as StoredTimer[];
}
