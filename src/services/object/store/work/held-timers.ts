import { beginStep } from "../../../../machine/command-clock.ts";
import type { StateReader, StateWriter } from "../../../../machine/state-machine.ts";
import { duePrefix, HELD_INDEX, heldPrefix, integerAt, sortable, TIMER_PREFIX } from "../keys.ts";
import type { Floors } from "./due-floors.ts";
import { bytesOf, firstDue, heldKey, nextDue, type StoredTimer } from "./timers.ts";

/*
 * A timer or task is held if the index of due timers does not tell when it was first due: it awaits a retry, is postponed
 * or leased, or waits in its group. A second index orders the held ones by that time, so that the most overdue work is
 * found without a scan.
 *
 * Commands maintain that index from the first step of its build on. Earlier formats have no such step, so their logs
 * replay to the same bytes.
 */

/** The limits of one step: timers, and their size. They are part of the command's meaning. */
const STEP_TIMERS = 1_024;
const STEP_BYTES = 1 << 20;

/** What is stored for the build: the key of the next timer, or true once it has ended. */
type Progress = string | true;

export function hasHeldIndex(state: StateReader): boolean {
  return state.get(HELD_INDEX) === true;
}

/** Takes a step of the build. @returns whether the build has ended. */
export function buildHeldIndex(state: StateWriter): boolean {
  const from = (state.get(HELD_INDEX) as Progress | undefined) ?? TIMER_PREFIX;
  if (from === true) return true;
  let next: Progress = true;
  let [count, bytes] = [0, 0];
  for (const [key, stored] of state.entries({ prefix: TIMER_PREFIX, from })) {
    if (++count > STEP_TIMERS || bytes >= STEP_BYTES) {
      next = key;
      break;
    }
    beginStep();
    bytes += bytesOf(stored);
    const entry = heldKey(key.slice(TIMER_PREFIX.length, key.indexOf("\0")), stored as StoredTimer);
    if (entry !== undefined) state.put(entry, 0);
  }
  state.put(HELD_INDEX, next);
  return next === true;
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
