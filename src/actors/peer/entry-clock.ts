import type { Clock } from "../../base/time/clock.ts";
import { MAX_SLEW } from "../../base/time/slew.ts";

/*
 * A state machine's clock is the time in its entries, which the leader assigns. That time must never go back, so it
 * cannot simply be the wall clock. The obvious repair, the later of the wall clock and the last entry's time, makes
 * time stand still:
 *
 * 1. The wall clock is an hour ahead, and an entry gets the time 13:00.
 * 2. The clock is corrected to 12:00.
 * 3. For an hour every entry gets 13:00. No session expires, and no rate allows another task.
 *
 * So while the wall clock is behind the log, the log's time keeps running by the monotonic clock, slower by `MAX_SLEW`,
 * until the wall clock has caught up. Hosts do the same; see services/hosts/log/log-time.ts.
 *
 * Invariant: a stamp is never before the last entry's time, and never before the wall clock.
 */

/** The time with which a leader stamps entries. */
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
