import type { Clock } from "./clock.ts";

// The test tools set these clocks. Benchmarks read them, and must not load those tools, which replace the global timers.

/** The clock of each simulated peer. A peer also identifies its cluster in a copy of the cluster's members. */
export const virtualClocks = new WeakMap<object, Clock>();

/** The clock of a simulated cluster; undefined for a cluster that runs in real time. */
export function virtualClockOf({ peers: [peer] }: { readonly peers: readonly object[] }): Clock | undefined {
  return peer && virtualClocks.get(peer);
}
