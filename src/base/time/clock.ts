import { clearTimeout, performance, queueMicrotask, setImmediate, setTimeout, wallNow } from "../../timers.ts";
import { forgetAbort, whenAborted } from "./abort.ts";

/** Clocks and timers: Node's, or the virtual ones of a simulation. All times are in milliseconds. */
export interface Clock {
  /** A monotonic clock. */
  now(): number;
  /** The time since 1970. It may jump, and keeps running while the machine is suspended. */
  wall(): number;
  /** Runs a task after a delay. @returns a function that cancels it. */
  after(ms: number, task: () => void): () => void;
  /** Runs a task at the end of this iteration of the event loop. */
  immediate(task: () => void): void;
  /** Runs a task as soon as the running code has returned. */
  microtask(task: () => void): void;
}

export const NODE_CLOCK: Clock = {
  now: performance.now,
  wall: wallNow,
  after(ms, task) {
    const timer = setTimeout(task, Math.max(1, Math.ceil(ms)));
    return () => clearTimeout(timer);
  },
  immediate: (task) => void setImmediate(task),
  microtask: queueMicrotask,
};

/** Resolves after a delay, or as soon as the signal is aborted. A delay of 0 or less only yields to the event loop. */
export function sleep(clock: Clock, ms: number, signal?: AbortSignal): Promise<void> {
  return new Promise((resolve) => {
    if (signal?.aborted) return resolve();
    if (ms <= 0) return clock.immediate(resolve);
    const end = () => {
      cancel();
      forgetAbort(signal, end);
      resolve();
    };
    const cancel = clock.after(ms, end);
    whenAborted(signal, end);
  });
}
