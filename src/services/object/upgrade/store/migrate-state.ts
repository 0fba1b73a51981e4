import { blindDelete } from "../../../../machine/built-in-writer.ts";
import { OBJECT_VERSIONS } from "../../../../machine/offers.ts";
import type { StateWriter } from "../../../../machine/state-machine.ts";
import { FORMAT, GROUP_PREFIX, JOINED_QUEUES } from "../../store/keys.ts";
import { addToSizes, type QueueSizes } from "../../store/work/queue-sizes.ts";

/**
 * Accepts a state from format 2 on, also an empty one from before the first command, and an imported one. Any other
 * belongs to another state machine.
 */
export function migrateState(from: number, state: StateWriter): void {
  if (from < OBJECT_VERSIONS && state.get(FORMAT) === undefined)
    throw new Error("it is not that of a replicated object");
  splitQueueSizes(state);
  clearGroupPositions(state);
}

/**
 * Splits the single record of formats 6 and 7. It adds to the queues' records, since a host that turns an old log into a
 * snapshot counts that log's commands there; see legacy/upgrade-prefix.ts.
 */
function splitQueueSizes(state: StateWriter): void {
  const joined = state.get(JOINED_QUEUES) as (readonly [object: string, ...QueueSizes])[] | undefined;
  if (joined === undefined) return;
  for (const [object, ...sizes] of joined) if (sizes.some((size) => size !== 0)) addToSizes(state, object, sizes);
  blindDelete(state, JOINED_QUEUES);
}

/**
 * For the same commands, formats 8 to 10 may store a position in the record of a group, and all others store 0. Peers
 * replay the log from different entries after an upgrade, so only this keeps their replicas equal.
 */
function clearGroupPositions(state: StateWriter): void {
  for (const [key, position] of state.entries({ prefix: GROUP_PREFIX })) if (position !== 0) state.put(key, 0);
}
