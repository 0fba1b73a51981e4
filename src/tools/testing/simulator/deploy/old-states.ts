import { messageOf } from "../../../../base/errors/thrown.ts";
import { DurableState } from "../../../../cluster/replica/durable-state.ts";
import { applyCommand } from "../../../../machine/apply.ts";
import { decode } from "../../../../machine/codec/codec.ts";
import type { AnyStateMachine, StateMachine } from "../../../../machine/state-machine.ts";
import { type LoggedCommand, startWithoutStore } from "../checks/replay.ts";
import { chunksOf } from "../checks/state-image.ts";
import { Violation } from "../checks/violation.ts";
import { Pulse } from "../pulse.ts";

/** A state that the old machine may have left in a peer's store. */
export interface OldState {
  /** The entry of its last command. 0 if the store has no state, so that the new machine begins with its initial one. */
  readonly index: number;
  /** The time of that command. */
  readonly time: number;
  /** Its snapshot. */
  readonly chunks: readonly Uint8Array[];
}

/** The state of a store that has only a log. */
export const NO_STATE: OldState = { index: 0, time: 0, chunks: [] };

/**
 * The old machine's states after its last command, and 1, 2, 4 and so on commands earlier. A later command may
 * overwrite what an earlier one has replayed wrongly, so short replays count as much as long ones.
 * @param machine a new instance of the old machine.
 * @returns the newest first, and {@link NO_STATE} last.
 * @throws Violation if a snapshot fails.
 */
export function oldStatesOf(machine: AnyStateMachine, commands: readonly LoggedCommand[]): OldState[] {
  const distances = new Set([0]);
  for (let distance = 1; distance < commands.length; distance *= 2) distances.add(distance);
  const started = startWithoutStore("the old machine", machine).machine;
  const states = [NO_STATE];
  for (const [at, { command, context }] of commands.entries()) {
    Pulse.current.during("apply", context.index, () => applyCommand(started, decode(command), { ...context }));
    if (!distances.has(commands.length - 1 - at)) continue;
    states.unshift({ index: context.index, time: context.time, chunks: snapshotAt(context.index, started) });
  }
  return states;
}

function snapshotAt(index: number, machine: StateMachine | DurableState): Uint8Array[] {
  if (machine instanceof DurableState) return [...machine.freeze().pieces];
  try {
    return Pulse.current.during("snapshot", index, () => chunksOf(machine));
  } catch (error) {
    const problem = `the old machine cannot take the snapshot of entry ${index}`;
    throw new Violation("no crash of the code", `${problem}: ${messageOf(error)}`);
  }
}
