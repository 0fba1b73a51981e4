import { successorOf } from "../methods/timer-rules.ts";
import type { Timer } from "../store/protocol.ts";

/** The later occurrences of a timer whose time has come. They run as soon as its pending one has succeeded. */
export interface MissedRuns {
  readonly count: number;
  /** Otherwise `count` is a lower bound, since a cron expression has too many occurrences to count. */
  readonly isExact: boolean;
}

/** How many occurrences of cron expressions one counter computes. The thread does nothing else meanwhile. */
const MAX_OCCURRENCES = 10_000;

/** Counts the missed runs of timers at one time. */
export function missedRunsAt(now: number): (timer: Timer) => MissedRuns {
  const counted = new Map<string, MissedRuns>();
  let budget = MAX_OCCURRENCES;
  const ofCron = (timer: Timer): MissedRuns => {
    for (let count = 0, next = successorOf(timer, now); ; count++, next = successorOf(next, now)) {
      if (next === null || next.due === null || next.due > now) return { count, isExact: true };
      if (--budget < 0) return { count: count + 1, isExact: false };
    }
  };
  return (timer) => {
    const { at, everyMs, cron, timeZone, skipsMissed } = timer;
    if (cron === undefined || skipsMissed)
      return { count: everyMs && !skipsMissed ? Math.max(0, Math.floor((now - at) / everyMs)) : 0, isExact: true };
    const key = JSON.stringify([at, cron, timeZone]);
    return counted.getOrInsertComputed(key, () => ofCron(timer));
  };
}
