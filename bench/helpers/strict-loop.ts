import { type ClosedLoopOptions, closedLoop, type LoopRun } from "../../src/tools/bench/harness/loops.ts";

/** A closed loop in real time, for a contestant whose calls must all succeed. @throws the error of the first that fails. */
export function strictLoop(call: (count: number) => unknown, options: ClosedLoopOptions): Promise<LoopRun> {
  const failing = new AbortController();
  const attempt = async (count: number) => {
    try {
      await call(count);
    } catch (error) {
      failing.abort(error);
      throw error;
    }
  };
  const signal = AbortSignal.any([failing.signal, ...(options.signal ? [options.signal] : [])]);
  return closedLoop(undefined, attempt, { ...options, signal });
}

/** The calls a second of a loop. */
export function rateOf({ done, span }: LoopRun): number {
  return done / span.seconds;
}
