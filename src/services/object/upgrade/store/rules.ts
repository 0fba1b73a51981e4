import type { StateReader } from "../../../../machine/state-machine.ts";
import { HELD_INDEX, OPENED } from "../../store/keys.ts";

/*
 * Some formats have changed what an existing command stores. After an upgrade, peers resume the log at different entries, and
 * must still reach the same bytes. So such a change applies only from the first `UpgradeStep` of its format on.
 */

/** What the commands store at this point of the log. In a store that this version has opened, every rule holds. */
export interface Rules {
  /** The index of work/held-timers.ts is maintained. */
  readonly indexesHeld: boolean;
  /** A failure is stored with its time and stack. */
  readonly recordsFailures: boolean;
  /** Work is stored with its `since`; see `StoredTimer`. */
  readonly recordsSince: boolean;
  /** The callback of a task has `isCallback`, and replaces no timer. */
  readonly marksCallbacks: boolean;
  /** The index of work/cancelled-tasks.ts is maintained. */
  readonly indexesCancelled: boolean;
  /** The index of work/task-origins.ts is maintained. */
  readonly indexesOrigins: boolean;
}

/** The rules that an `UpgradeStep` of this format turns on. */
export function rulesOf(format: number): Rules {
  return {
    indexesHeld: format >= 12,
    recordsFailures: format >= 13,
    recordsSince: format >= 14,
    marksCallbacks: format >= 16,
    indexesCancelled: format >= 16,
    indexesOrigins: format >= 17,
  };
}

/** The rules for the next command. They hold throughout it, unless it is a step of an upgrade. */
export function rulesIn(state: StateReader): Rules {
  const rules = rulesOf(openedFormat(state));
  // Format 11 has no `UpgradeStep`, and begins that index with a `HeldStep`.
  return rules.indexesHeld ? rules : { ...rules, indexesHeld: state.get(HELD_INDEX) !== undefined };
}

/** The latest format that has taken an `UpgradeStep`; 0 if none has. */
export function openedFormat(state: StateReader): number {
  return (state.get(OPENED) as number | undefined) ?? 0;
}
