import { monotonicNanoseconds, performance } from "../../timers.ts";

/**
 * A new thread samples the clocks until it gets an uninterrupted pair of readings, but at most this many times, since
 * its start is being waited for.
 */
const MAX_READINGS = 20;
const CLOSE_MS = 0.01;

/**
 * How many milliseconds `shared` is ahead of `own`. Both clocks must run at the same rate. A thread may be preempted
 * between two readings, so the result comes from the pair that was closest together.
 */
export function offsetBetween(shared: () => number, own: () => number): number {
  let offset = 0;
  let closest = Number.POSITIVE_INFINITY;
  for (let reading = 0; reading < MAX_READINGS && closest > CLOSE_MS; reading++) {
    const before = own();
    const there = shared();
    const apart = own() - before;
    if (apart >= closest) continue;
    closest = apart;
    offset = there - before - apart / 2;
  }
  return offset;
}

/** The offset of `performance.now()`, which counts from the start of each thread. */
const offset = offsetBetween(
  () => Number(monotonicNanoseconds()) / 1e6,
  () => performance.now(),
);

/** The time in milliseconds on a monotonic clock that all threads of the process share. */
export function monotonicNow(): number {
  return performance.now() + offset;
}
