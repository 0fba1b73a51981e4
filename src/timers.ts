import { performance as nodePerformance } from "node:perf_hooks";
import * as timers from "node:timers";
import * as promises from "node:timers/promises";

// Node's timers and clocks, captured when flotilla is loaded. An app's tests may install fake timers, whose time stops
// while the peers' threads keep running. The rest of the library therefore imports them from here, which biome.json
// enforces. Unlike Node's, these timers accept a delay of any length, so no caller has to limit one.

// Taken from the modules, because a test runner may replace the globals before it loads anything.
export const { clearInterval, clearTimeout, setImmediate } = timers;
const { setInterval: nodeInterval, setTimeout: nodeTimeout } = timers;
const nodeDelay = promises.setTimeout;

/** The longest delay that Node's timers accept, about 25 days. With a longer one they fire at once. */
export const MAX_TIMER_MS = 2 ** 31 - 1;

/** Runs `task` after `ms` milliseconds; never if that is Infinity. */
export function setTimeout(task: () => void, ms: number): NodeJS.Timeout {
  return ms > MAX_TIMER_MS ? longTimer(task, ms, false) : nodeTimeout(task, ms);
}

/** Runs `task` every `ms` milliseconds; never if that is Infinity. */
export function setInterval(task: () => void, ms: number): NodeJS.Timeout {
  return ms > MAX_TIMER_MS ? longTimer(task, ms, true) : nodeInterval(task, ms);
}

/**
 * Waits in equal steps that Node accepts, each rounded up to a whole millisecond. One timer of Node's makes all the
 * steps, so it is cleared and unreferenced like any other.
 */
function longTimer(task: () => void, ms: number, repeats: boolean): NodeJS.Timeout {
  const steps = Math.ceil(ms / MAX_TIMER_MS);
  const stepMs = ms > Number.MAX_SAFE_INTEGER ? MAX_TIMER_MS : Math.ceil(ms / steps);
  let stepsLeft = steps;
  const timer = nodeTimeout(() => {
    if (--stepsLeft > 0) return void nextStep();
    if (repeats) timer.refresh();
    task();
  }, stepMs);
  const nextStep = timer.refresh.bind(timer);
  timer.refresh = () => {
    stepsLeft = steps;
    return nextStep();
  };
  return timer;
}

/** Resolves with `value` after `ms` milliseconds, or rejects when the signal is aborted. */
export function delay<Value = void>(ms: number, value?: Value, options?: timers.TimerOptions): Promise<Value> {
  if (ms > MAX_TIMER_MS)
    return nodeDelay(MAX_TIMER_MS, value, options).then(() => delay(ms - MAX_TIMER_MS, value, options));
  return nodeDelay(ms, value, options);
}

/** Resolves in the next iteration of the event loop. */
export const nextIteration = promises.setImmediate;

/** A signal that is aborted after `ms` milliseconds. Its timer keeps no process alive. */
export const timeoutSignal = AbortSignal.timeout.bind(AbortSignal);

const settled = Promise.resolve();

/** Runs `task` as a microtask. Anything it throws becomes an uncaught exception. */
export function queueMicrotask(task: () => void): void {
  settled.then(task).catch((error: unknown) => {
    setImmediate(() => {
      throw error;
    });
  });
}

/** `now()` is in milliseconds since `timeOrigin`, the start of this thread. */
export const performance = {
  now: nodePerformance.now.bind(nodePerformance),
  timeOrigin: nodePerformance.timeOrigin,
} as const;

/** Milliseconds since the Unix epoch, on a clock that may jump. */
export const wallNow = Date.now;

/** Nanoseconds on a monotonic clock that all threads of a process share. */
export const monotonicNanoseconds = process.hrtime.bigint;
