import { blindDelete } from "../../../../machine/built-in-writer.ts";
import type { StateReader, StateWriter } from "../../../../machine/state-machine.ts";
import { QUEUE_PREFIX } from "../keys.ts";
import { isPaused } from "./pauses.ts";

// Each queue that has tasks or is paused has a record of its own, so a command touches only those of the queues that it changes.

/** What is stored for a queue: how many tasks it has. */
export type QueueSizes = readonly [pending: number, failed: number];

/** It must also follow a change of the queue's pause. @param object the queue's pseudo-object. */
export function addToSizes(state: StateWriter, object: string, [morePending, moreFailed]: QueueSizes): void {
  const key = QUEUE_PREFIX + object;
  const [pending, failed] = (state.get(key) as QueueSizes | undefined) ?? [0, 0];
  const sizes: QueueSizes = [pending + morePending, failed + moreFailed];
  if (sizes[0] === 0 && sizes[1] === 0 && !isPaused(state, object)) blindDelete(state, key);
  else state.put(key, sizes);
}

/** The queues that have tasks or are paused, in order, from the pseudo-object `from` on. */
export function* queuesIn(state: StateReader, from: string): Generator<readonly [object: string, sizes: QueueSizes]> {
  for (const [key, sizes] of state.entries({ prefix: QUEUE_PREFIX, from: QUEUE_PREFIX + from })) {
    yield [key.slice(QUEUE_PREFIX.length), sizes as QueueSizes];
  }
}
