import type { Clock } from "../../base/clock.ts";
import { MAX_SLEW } from "../../base/slew.ts";

/**
 * The time with which a leader stamps entries. It is the wall clock, unless that is behind the log, as after a clock
 * that was ahead has been corrected. The log's time cannot go back, and if it stood still, no duration that is measured
 * by it would end: no session would expire, and no rate would allow another task. So it keeps running, a little slowly,
 * until the wall clock has caught up. Hosts do the same; see hosts/log-time.ts.
 */
export class EntryClock {
  readonly #clock: Pick<Clock, "now" | "wall"> & { readonly skippedMs?: number };
  /** The latest stamp with its fraction, and when it was taken, on the monotonic clock. */
  #last: { readonly time: number; readonly at: number } | undefined;

  constructor(clock: Pick<Clock, "now" | "wall">) {
    this.#clock = clock;
  }

  /** @param lastTime that of the log's last entry. The result is never earlier. */
  stamp(lastTime: number): number {
    this.#last = this.#read(lastTime);
    return Math.floor(this.#last.time);
  }

  /** How far a stamp would now be ahead of the wall clock, in milliseconds. */
  aheadMs(lastTime: number): number {
    const reading = this.#read(lastTime);
    // After a restart or an election, the time would otherwise stand still until the next command.
    if (reading.time === Math.ceil(lastTime)) this.#last = reading;
    return Math.floor(reading.time - reading.wall);
  }

  #read(lastTime: number) {
    const at = this.#clock.now() + (this.#clock.skippedMs ?? 0);
    const wall = this.#clock.wall();
    const last = this.#last;
    // If another leader has appended entries since, the time continues from those.
    const isOwn = last !== undefined && Math.floor(last.time) === lastTime;
    const running = isOwn ? last.time + (1 - MAX_SLEW) * (at - last.at) : Math.ceil(lastTime);
    return { time: Math.max(wall, running), at, wall };
  }
}
