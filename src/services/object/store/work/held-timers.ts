import type { StateReader } from "../../../../machine/state-machine.ts";
import { duePrefix, HELD_INDEX, heldPrefix, integerAt, sortable } from "../keys.ts";
import type { Floors } from "./due-floors.ts";
import { firstDue, nextDue, type StoredTimer } from "./timers.ts";

/*
 * A timer or task is held if the index of due timers does not tell when it was first due: it awaits a retry, is postponed
 * or leased, or waits in its group. A second index orders the held ones by that time, so that the most overdue work is
 * found without a scan.
 */

export function hasHeldIndex(state: StateReader): boolean {
  return state.get(HELD_INDEX) === true;
}

/**
 * The earliest time at which a pending timer of a class was or will be first due; null if it has none.
 * @param ignored timers of the class that do not count.
 */
export function earliestDue(
  state: StateReader,
  className: string,
  floors: Floors,
  ignored: readonly StoredTimer[] = [],
): number | null {
  // Each key of both indexes ends with a time and the timer's number.
  const skipped = new Set(
    ignored.flatMap(([number, timer]) =>
      [timer.due, firstDue(timer)].map((time) => sortable(time as number) + sortable(number)),
    ),
  );
  const firstIn = (prefix: string, floor = "") => {
    for (const [key] of state.entries({ prefix, from: prefix + floor }))
      if (!skipped.has(key.slice(prefix.length))) return integerAt(key, prefix.length);
    return null;
  };
  const due =
    skipped.size === 0 ? nextDue(state, [className], floors) : firstIn(duePrefix(className), floors.get(className));
  const held = firstIn(heldPrefix(className));
  return due === null || held === null ? (due ?? held) : Math.min(due, held);
}
