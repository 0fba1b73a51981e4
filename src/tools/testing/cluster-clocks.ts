import type { Peer } from "../../actors/peer-handle.ts";
import type { Clock } from "../../base/clock.ts";

/** The clock of each simulated peer. A peer also identifies its cluster in a copy of the cluster's members. */
export const virtualClocks = new WeakMap<Peer, Clock>();

/** The clock of a simulated cluster; undefined for a cluster that runs in real time. */
export function virtualClockOf({ peers: [peer] }: { readonly peers: readonly Peer[] }): Clock | undefined {
  return peer && virtualClocks.get(peer);
}
