import type { Clock } from "../../base/time/clock.ts";
import { MAX_SLEW } from "../../base/time/slew.ts";

/** The wall clock counts whole milliseconds, so a finer clock that agrees with it is up to this far ahead. */
const WALL_RESOLUTION_MS = 1;

/**
 * A monotonic clock that counts from 1970, in fractions of a millisecond. It follows the wall clock forward at once.
 * While it is ahead, it runs slower, as the log's time does, so that the two stay comparable.
 */
export class MonotonicWall {
  readonly #clock: Pick<Clock, "now" | "wall">;
  /** This clock's time minus that of `#clock.now`. */
  #offset = Number.NEGATIVE_INFINITY;
  #readAt = 0;

  constructor(clock: Pick<Clock, "now" | "wall">) {
    this.#clock = clock;
  }

  /** @param atLeast a time that this clock must have reached. */
  read(atLeast = 0): number {
    const wall = this.#clock.wall();
    const now = this.#clock.now();
    const aheadMs = now + this.#offset - wall - WALL_RESOLUTION_MS;
    if (aheadMs > 0) this.#offset -= Math.min(aheadMs, MAX_SLEW * (now - this.#readAt));
    this.#offset = Math.max(this.#offset, wall - now, atLeast - now);
    this.#readAt = now;
    return now + this.#offset;
  }
}
