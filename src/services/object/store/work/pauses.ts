import type { StateReader, StateWriter } from "../../../../machine/state-machine.ts";
import { PAUSE_PREFIX } from "../keys.ts";

// The store leases no task of a paused queue, and reports none as due.
// Queues are named by their pseudo-objects.

export function isPaused(state: StateReader, object: string): boolean {
  return state.get(PAUSE_PREFIX + object) !== undefined;
}

export function setPaused(state: StateWriter, object: string, pauses: boolean): void {
  if (pauses) state.put(PAUSE_PREFIX + object, true);
  else state.delete(PAUSE_PREFIX + object);
}

export function pausedQueues(state: StateReader): string[] {
  return Array.from(state.entries({ prefix: PAUSE_PREFIX }), ([key]) => key.slice(PAUSE_PREFIX.length));
}
