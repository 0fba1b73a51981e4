import { CannotApply } from "../../../../machine/apply.ts";
import type { StateWriter } from "../../../../machine/state-machine.ts";
import { defineIndex, indexesIn } from "../../store/indexes/indexes.ts";
import { FORMAT } from "../../store/keys.ts";
import {
  type Answer,
  COMMIT,
  type Command,
  type Commit,
  DEFINE_INDEX,
  type Effect,
  EVENT,
  HELD_STEP,
  type OldCommand,
  ROWS,
  SINGLE_COMMIT,
  type SingleCommit,
  type StoredIndex,
  type Version,
} from "../../store/protocol.ts";
import { OLD_CALLS, SEE_MANUAL } from "./format-errors.ts";
import { buildHeldIndex } from "./work-indexes.ts";

/** The operations of the store that also change what it holds in memory. */
interface Store {
  commit(commit: Commit): boolean | readonly Answer[];
  renewVersion(id: Version): void;
}

/** Applies a command that only the logs of earlier formats have. @param time the log's. */
export function applyOldCommand(
  state: StateWriter,
  command: OldCommand,
  time: number,
  store: Store,
): boolean | readonly Answer[] | readonly StoredIndex[] {
  switch (command[0]) {
    case SINGLE_COMMIT:
      return store.commit(asCommit(command, time));
    case DEFINE_INDEX:
      defineIndex(state, command[2], command[3]);
      store.renewVersion(command[1]);
      return indexesIn(state);
    case HELD_STEP:
      return buildHeldIndex(state);
  }
}

/** A commit of any format in the current form. @param time the log's. */
export function asCommit(command: Commit | SingleCommit, time: number): Commit {
  if (command[0] === COMMIT) return command;
  const [, executor, id, commitLeaseMs, [[object, expected, rows, events]]] = command;
  const effects: Effect[] = [[ROWS, object, rows], ...events.map((text) => [EVENT, object, text] as const)];
  return [COMMIT, executor, id, commitLeaseMs, expected, time, effects];
}

/**
 * Must precede each command. The log may have calls of format 1 only before the first command of a later format.
 * @throws CannotApply for such a call, which only legacy/object-machine.ts can replay.
 */
export function endFormat1(state: StateWriter, command: Command, index: number): void {
  if (state.get(FORMAT) === 2) return;
  if (typeof command?.[0] !== "number")
    throw new CannotApply(`${OLD_CALLS} from entry ${index} on. ${SEE_MANUAL}`, "needs-replay");
  state.put(FORMAT, 2);
}
