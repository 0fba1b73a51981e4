import type { ClusterEvent } from "../../../cluster/monitoring/cluster-event.ts";
import type { PeerId } from "../../../raft/message.ts";
import type { FaultTable } from "../../transport/faults.ts";

/** The events after which a quiescent cluster may have to elect a leader, or to bring a peer up to date. */
export const WAKING_EVENTS: ReadonlySet<ClusterEvent["type"]> = new Set([
  "up",
  "crash",
  "down",
  "paused",
  "resumed",
  "wedged",
]);

/** Changes the injected faults. @returns an event for each peer whose set of reachable peers has changed. */
export function changeReach(
  faults: FaultTable,
  ids: readonly PeerId[],
  change: (faults: FaultTable) => void,
): Extract<ClusterEvent, { type: "reach" }>[] {
  const reachOf = (from: PeerId) => ids.filter((to) => from !== to && faults.rule(from, to)?.blocked !== true);
  const before = ids.map(reachOf);
  change(faults);
  return ids
    .map((peer) => ({ type: "reach" as const, peer, peers: reachOf(peer) }))
    .filter(({ peers }, at) => peers.join() !== before[at]?.join());
}
