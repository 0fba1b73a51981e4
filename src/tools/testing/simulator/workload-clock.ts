import { withReadings } from "../../../machine/clock/replace-clocks.ts";

/**
 * Runs the code of a workload or a model while `Date` shows `time`, in milliseconds since 1970. `Math.random` and
 * `performance.now` stay real, so that a workload that depends on them is still reported.
 */
export function atTime<Result>(time: number, call: () => Result): Result {
  return withReadings({ wall: () => time }, call);
}
