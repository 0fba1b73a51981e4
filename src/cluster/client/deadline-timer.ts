import type { Clock } from "../../base/time/clock.ts";

/** After a run of the task, the next one waits `factor` times as long as it took, but at most `longestMs`. */
const PAUSE = { factor: 8, longestMs: 100 } as const;

/**
 * One timer for any number of deadlines. The task checks them all, so it is throttled: each of 100,000 calls may have
 * a different deadline.
 */
export class DeadlineTimer {
  readonly #clock: Clock;
  readonly #task: (now: number) => number;
  #at = Number.POSITIVE_INFINITY;
  #cancel = () => {};

  /** @param task handles what is due, and returns the next deadline. */
  constructor(clock: Clock, task: (now: number) => number) {
    this.#clock = clock;
    this.#task = task;
  }

  /** Makes sure that the task runs at this time, or earlier. */
  set(at: number): void {
    if (at < this.#at) this.#arm(at);
  }

  /** Cancels the timer permanently. */
  stop(): void {
    this.#cancel();
    this.#at = Number.NEGATIVE_INFINITY;
  }

  #arm(at: number): void {
    this.#cancel();
    this.#at = at;
    this.#cancel = this.#clock.after(Math.max(1, at - this.#clock.now()), () => {
      if (this.#at === at) this.#run();
    });
  }

  #run(): void {
    this.#at = Number.POSITIVE_INFINITY;
    const began = this.#clock.now();
    const next = this.#task(began);
    const now = this.#clock.now();
    this.set(Math.max(next, now + Math.min(PAUSE.longestMs, PAUSE.factor * (now - began))));
  }
}
