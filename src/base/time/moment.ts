import { wallNow } from "../../timers.ts";
import { monotonicNow } from "./monotonic.ts";

/** A point in time on both clocks, comparable across all threads of this process. */
export interface Moment {
  readonly monotonic: number;
  readonly wall: number;
}

export function momentNow(): Moment {
  return { monotonic: monotonicNow(), wall: wallNow() };
}

/**
 * An upper bound on the milliseconds since a moment. It takes the larger result of the two clocks, because the
 * monotonic clock stops while the machine sleeps and the wall clock may be set back.
 */
export function msSince({ monotonic, wall }: Moment): number {
  return Math.max(monotonicNow() - monotonic, wallNow() - wall);
}
