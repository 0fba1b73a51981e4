import { clearTimeout, nextTurn, performance, setTimeout } from "../../timers.ts";

/** The time of an executor. The simulator has its own. */
export interface Clock {
  /** Milliseconds of a clock that never goes back. */
  now(): number;
  /** Calls `task` after a while. @returns a function that cancels that. */
  after(ms: number, task: () => void): () => void;
  /** Resolves when the event loop has had an iteration. */
  nextIteration(): Promise<void>;
}

/** The longest delay that a timer of Node accepts. */
const MAX_MS = 2 ** 31 - 1;

export const REAL_CLOCK: Clock = {
  now: performance.now,
  after(ms, task) {
    const timer = setTimeout(task, Math.min(MAX_MS, Math.max(1, Math.ceil(ms))));
    return () => clearTimeout(timer);
  },
  nextIteration: () => nextTurn(),
};
