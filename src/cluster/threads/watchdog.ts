import { everyTick } from "../../base/time/ticks.ts";
import { type CurrentCall, type MachineCalls, MIN_LOAD_MS } from "./machine-calls.ts";

/**
 * How many checks a call may span before it counts as stuck. The watchdog counts checks rather than time, so a call
 * gets its full allowance even if the whole process was suspended or the watchdog's thread was delayed.
 */
const CHECKS = 4;

/** A call gets one allowance for each part of the state that it has read, up to this many. */
const MAX_PARTS = 60;

/**
 * Detects calls of the user's code that do not return.
 * @param stuckMs how long a call may take, or 0 for no limit. Detection may take up to a quarter longer. Loading is
 * always allowed at least a minute.
 * @param onStuck called once, with the call that did not return.
 * @param isPaused asked before a call counts as stuck. A call that waits in a debugger gets its allowance anew.
 * @returns a function that stops the watchdog.
 */
export function watchCalls(
  calls: MachineCalls,
  stuckMs: number,
  onStuck: (call: CurrentCall) => void,
  isPaused: () => Promise<boolean>,
): () => void {
  if (stuckMs === 0) return () => {};
  let seen: number | undefined;
  let checks = 0;
  /** Whether the current call was found paused. It is then asked about at each check, to notice when it resumes. */
  let wasPaused = false;
  let state: "watching" | "asking" | "stopped" = "watching";
  const hasMoved = () => calls.current.call === "none" || calls.count !== seen;
  const isOverdue = () =>
    checks >= CHECKS * Math.min(calls.parts, MAX_PARTS) &&
    (calls.current.call !== "load" || (checks * stuckMs) / CHECKS >= MIN_LOAD_MS);
  const onAnswer = (isWaiting: boolean) => {
    if (state === "stopped") return;
    state = "watching";
    if (isWaiting) {
      wasPaused = true;
      checks = 0;
    } else if (isOverdue() && !hasMoved()) {
      stop();
      onStuck(calls.current);
    }
  };
  const stopTicks = everyTick(stuckMs / CHECKS, () => {
    if (state === "asking") return;
    if (hasMoved()) {
      seen = calls.count;
      checks = 0;
      wasPaused = false;
      return;
    }
    checks++;
    if (!wasPaused && !isOverdue()) return;
    state = "asking";
    void isPaused().then(onAnswer);
  });
  const stop = () => {
    state = "stopped";
    stopTicks();
  };
  return stop;
}
