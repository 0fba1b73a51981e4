import { clearInterval, setInterval } from "../../timers.ts";
import type { CurrentCall, MachineCalls } from "../shared/machine-calls.ts";

/**
 * How often a call is checked before it counts as stuck. The watchdog counts checks and not time. So a call gets its
 * full time even if the whole process slept, or the thread with the watchdog was held up.
 */
const CHECKS = 4;

/** The shortest limit for loading a module with all its imports, since that can take seconds on a busy machine. */
const MIN_LOAD_MS = 10_000;

/** A call that has read many parts of a state may take the time of each, but of no more than these. */
const MAX_PARTS = 60;

/**
 * Watches whether the calls of a peer's state machine return.
 * @param stuckMs how long a call may take. Up to a quarter more may pass before it is reported. 0: any time. Loading
 * may always take 10 seconds.
 * @param onStuck is called once, with the call that did not return.
 * @returns a function that ends the watch.
 */
export function watchCalls(calls: MachineCalls, stuckMs: number, onStuck: (call: CurrentCall) => void): () => void {
  if (stuckMs === 0) return () => {};
  let seen = calls.count;
  let checks = 0;
  const timer = setInterval(() => {
    const { current, count } = calls;
    if (current.call === "none" || count !== seen) {
      seen = count;
      checks = 0;
      return;
    }
    checks++;
    if (checks < CHECKS * Math.min(calls.parts, MAX_PARTS)) return;
    if (current.call === "load" && (checks * stuckMs) / CHECKS < MIN_LOAD_MS) return;
    clearInterval(timer);
    onStuck(current);
  }, stuckMs / CHECKS);
  return () => clearInterval(timer);
}
