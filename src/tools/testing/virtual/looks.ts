import { type Clock, sleep } from "../../../base/time/clock.ts";

/** The longest time that one look takes. It is about a heartbeat interval, so a few looks see an election. */
const MAX_LOOK_MS = 64;

/**
 * Lets time pass for calls that only look at a cluster. A test that repeats such a call, and does nothing else in between,
 * is polling for a change. That needs time, so each repetition takes twice as long as the one before.
 */
export class Looks {
  readonly #clock: Clock;
  /** How long each kind of look has last taken, in the current series of looks. */
  readonly #durations = new Map<string, number>();
  #endedAt = 0;

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  /** Calls `read` now, and settles as it has done a little later. @param kind is the same for repetitions. */
  async take<Seen>(kind: string, read: () => Seen | Promise<Seen>): Promise<Seen> {
    if (this.#clock.now() > this.#endedAt) this.#durations.clear();
    const ms = Math.min(MAX_LOOK_MS, 2 * (this.#durations.get(kind) ?? 0.5));
    try {
      return await read();
    } finally {
      await sleep(this.#clock, ms);
      this.#durations.set(kind, ms);
      this.#endedAt = this.#clock.now();
    }
  }
}
