import type { Strategy, Work } from "../runner/runner.ts";
import type { KeyedTimer } from "../store/protocol.ts";
import { PAGE_TIMERS } from "../store/work/timers.ts";
import { BATCH_CALLS } from "./call-queue.ts";

/** What the next batch may hold, and how it runs. */
export interface Selection extends Pick<Work, "strategy" | "timers"> {
  readonly maxCalls: number;
  /** The number of the last call that it may run. */
  readonly lastCall: number;
}

/**
 * The timers and calls of a batch that was discarded because of one of them. They run again with a safer strategy, the
 * timers first, and with no other work. So a wrong assumption or a lost thread costs each of the others a bounded number of
 * runs, however often its cause recurs.
 */
export class Suspects {
  #strategy: Strategy = "optimistic";
  /** The timers that were due by this time are suspects, but only so many, since a backlog must not starve the calls. */
  #dueBy = 0;
  #timers = 0;
  #lastCall = 0;

  /** Adds the work of a batch. Earlier suspects remain, and no strategy replaces a safer one. */
  add(strategy: Exclude<Strategy, "optimistic">, work: Pick<Work, "timers" | "dueBy">, lastCall = 0): void {
    if (work.timers.length > 0 && this.#timers <= 0) [this.#dueBy, this.#timers] = [work.dueBy, PAGE_TIMERS];
    this.#lastCall = Math.max(this.#lastCall, lastCall);
    if (this.#strategy !== "serial") this.#strategy = strategy;
  }

  /** @param due the timers that are due. @param firstCall the number of the first queued call. */
  select(due: readonly KeyedTimer[], firstCall = Number.POSITIVE_INFINITY): Selection {
    const strategy = this.#strategy;
    if (strategy !== "optimistic") {
      const isSerial = strategy === "serial";
      const timers = due
        .slice(0, Math.max(0, Math.min(this.#timers, isSerial ? 1 : PAGE_TIMERS)))
        .filter(([, , timer]) => (timer.due as number) <= this.#dueBy);
      if (timers.length > 0) return { strategy, timers, maxCalls: 0, lastCall: 0 };
      this.#timers = 0;
      const lastCall = this.#lastCall;
      if (firstCall <= lastCall) return { strategy, timers, maxCalls: isSerial ? 1 : BATCH_CALLS, lastCall };
      this.#strategy = "optimistic";
    }
    return { strategy: "optimistic", timers: due, maxCalls: BATCH_CALLS, lastCall: Number.POSITIVE_INFINITY };
  }

  /** Records how many timers a batch has run. */
  ran(timers: number): void {
    if (this.#timers > 0) this.#timers -= timers;
  }
}
