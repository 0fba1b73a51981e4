import { MAX_SLEW } from "../../../base/time/slew.ts";

/** Clocks that differ by no more than this agree, in milliseconds. */
export const AGREEMENT_MS = 1_000;

/**
 * The log's time, which commands see as their clock. Each host advances it with its monotonic clock, and slews it
 * towards its wall clock, unless `ClockAgreement` steps it. An entry's time is the latest stamp of the batches up to
 * it.
 *
 * `now` is always monotonic time.
 */
export class LogTime {
  #last = 0;
  /** The log's time at the monotonic instant `#at`, as far as this host knows. It keeps its fraction. */
  #time = 0;
  #at = 0;

  /** The time of the last entry. */
  get last(): number {
    return this.#last;
  }

  /**
   * A batch with this stamp was applied. It may have arrived late, so it does not set back a time that agrees with the
   * wall clock. Any other time is reset to the stamp, or the host whose clock is furthest ahead would always win.
   */
  seen(time: number, now: number, wall: number): void {
    if (time <= this.#last) return;
    this.#last = time;
    if (Math.abs(this.#running(now) - wall) > AGREEMENT_MS) this.#time = 0;
    this.advance(time, now);
  }

  /** Whether the log's time is too far behind this reading of a wall clock to agree with it. */
  isBehind(wall: number, now: number): boolean {
    return wall - this.#running(now) > AGREEMENT_MS;
  }

  /** The log's time is at least this. */
  advance(time: number, now: number): void {
    if (this.#time > 0 && time <= this.#running(now)) return;
    this.#time = time;
    this.#at = now;
  }

  /**
   * The log's time at this moment, in whole milliseconds. It is never before the last entry: earlier versions stored
   * fractional times, and a batch with a lower stamp would inherit that fraction.
   */
  stamp(now: number, wall: number): number {
    const time = this.#running(now);
    const slew = MAX_SLEW * (now - this.#at);
    this.#time = this.#time === 0 ? wall : time + Math.max(-slew, Math.min(slew, wall - time));
    this.#at = now;
    return Math.max(Math.round(this.#time), Math.ceil(this.#last));
  }

  #running(now: number): number {
    return this.#time + (now - this.#at);
  }
}
