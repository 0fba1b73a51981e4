import { type Clock, NODE_CLOCK, sleep } from "../../../base/time/clock.ts";
import { virtualClockOf } from "../../../base/time/cluster-clocks.ts";

/** The clock on which a cluster or an app runs. Only that of a simulated cluster is virtual. */
export function clockOf(cluster: object | undefined): Clock {
  const { peers } = Object(cluster);
  return (Array.isArray(peers) && virtualClockOf({ peers })) || NODE_CLOCK;
}

export function isVirtual(clock: Clock): boolean {
  return clock !== NODE_CLOCK;
}

/** Resolves after `ms` milliseconds of the clock. @throws the reason of the signal, as soon as it is aborted. */
export async function wait(clock: Clock, ms: number, signal?: AbortSignal): Promise<void> {
  await sleep(clock, ms, signal);
  signal?.throwIfAborted();
}
