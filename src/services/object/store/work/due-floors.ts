import { classIn } from "../../common/object-names.ts";
import { sortable } from "../keys.ts";
import { BULK_STEP, type Effect, RENEW, RETRY, TIMER, type Version } from "../protocol.ts";
import { objectsIn } from "./work-protocol.ts";

/**
 * For each class, a position in its index of timers before which there is no entry. Likewise for the key prefix of the
 * tasks that wait in a group.
 */
export type Floors = Map<string, string>;

/** An app can have any number of groups, so the floors are forgotten when there are this many. */
const MAX_FLOORS = 1 << 16;

/**
 * Where a replica starts to read the indexes of due timers. An index is a queue, and a range read may step over the
 * removed keys that the store still buffers, so reading from the start can take longer with each timer that has run.
 *
 * It is a cache in memory for one version of the state, and starts empty for any other.
 */
export class DueFloors {
  #version: Version | undefined;
  readonly #floors: Floors = new Map();

  /** The floors of this version. Its readers raise them. */
  of(version: Version): Floors {
    if (version !== this.#version) this.#floors.clear();
    this.#version = version;
    return this.#floors;
  }

  /** Tracks a commit: lowers the floors to the timers that it sets. */
  follow(replaced: Version, version: Version, effects: readonly Effect[], now: number): void {
    const floors = this.of(replaced);
    this.#version = version;
    if (floors.size === 0) return;
    for (const effect of effects) {
      const due = effect[0] === TIMER || effect[0] === RENEW ? effect[3]?.due : undefined;
      if (due != null) lowerFloor(floors, effect[1], due);
      if (effect[0] === RETRY || effect[0] === RENEW) lowerFloor(floors, effect[1], now);
      if (effect[0] === BULK_STEP) for (const object of objectsIn(effect[2], "timer")) lowerFloor(floors, object, now);
    }
  }
}

/**
 * Lowers the floor for a timer that is set on an object.
 * @param number the timer's, if it is known. The floor then stays above earlier timers that were due at the same time.
 */
export function lowerFloor(floors: Floors, object: string, due: number, number = 0): void {
  const className = classIn(object);
  const position = sortable(due) + sortable(number);
  if (position < (floors.get(className) ?? "")) floors.set(className, position);
}

/** Sets the floor of a group. It is never lowered, since tasks join a group at its end. */
export function setGroupFloor(floors: Floors, waitingPrefix: string, position: string): void {
  if (floors.size >= MAX_FLOORS) floors.clear();
  floors.set(waitingPrefix, position);
}
