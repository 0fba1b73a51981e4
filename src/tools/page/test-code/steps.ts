import type { PeerStatus } from "../../../actors/shared/status-table.ts";
import type { ClusterConfiguration } from "../../../cluster/monitoring/cluster-event.ts";
import type { MessageType, PeerId } from "../../../raft/message.ts";
import { isQuorum } from "../../../raft/quorum.ts";
import type { ManualFault } from "../manual-fault.ts";

/** The delivery or the loss of a held message. */
export interface Decision {
  readonly kind: "decision";
  readonly action: "deliver" | "drop";
  /** The step that has started the message's hold. */
  readonly hold: Step;
  readonly from: PeerId;
  readonly to: PeerId;
  readonly type: MessageType;
}

/** What the user has done. It is the browser's request, except where that does not say which command or message. */
export type Action =
  | Exclude<ManualFault, { kind: "command" } | { message: number }>
  | { readonly kind: "command"; readonly literal: string }
  | { readonly kind: "unknown-command" }
  | Decision;

/** An action, and what has become of it. */
export interface Step {
  readonly action: Action;
  outcome: "pending" | "done" | "failed";
  /** The new peer, once an `add` is done. */
  added?: PeerId;
}

/** The page's cluster at one time. */
export interface Observation {
  readonly peers: readonly PeerStatus[];
  readonly configuration: ClusterConfiguration;
}

/** The beginning or the end of a step. Steps overlap, since the user need not wait for one. */
export interface Mark {
  readonly edge: "begin" | "end";
  readonly step: Step;
  readonly seen: Observation;
}

/** The leader of the latest term, unless that is paused. */
export function leaderOf({ peers }: Observation): PeerStatus | undefined {
  const leaders = peers.filter(({ role }) => role === "leader");
  const latest = leaders.sort((one, other) => other.currentTerm - one.currentTerm)[0];
  return latest?.state === "up" ? latest : undefined;
}

/** Whether a majority of the voters is up. */
export function hasMajority({ peers, configuration }: Observation): boolean {
  return isQuorum(configuration.voters, (id) => peers.some((peer) => peer.id === id && peer.state === "up"));
}

/**
 * The peers that are running or being restarted: they are seen running before the user starts them or changes their disks.
 * @param later the marks from the time in question.
 * @param now the cluster after them.
 */
export function availablePeers(later: readonly Mark[], now: Observation): Set<PeerId> {
  const available = new Set<PeerId>();
  const touched = new Set<PeerId>();
  const look = ({ peers }: Observation) => {
    for (const { id, state } of peers)
      if (!touched.has(id) && (state === "up" || state === "paused")) available.add(id);
  };
  for (const { edge, step, seen } of later) {
    const { action } = step;
    if (edge === "begin") look(seen);
    if (action.kind === "start" || action.kind === "disk") touched.add(action.peer);
    if (edge === "end") look(seen);
  }
  look(now);
  return available;
}

/** The peers that an action names. */
export function peersOf(action: Action): PeerId[] {
  if ("peer" in action) return [action.peer];
  if ("groups" in action) return action.groups.flat();
  const link = "match" in action ? action.match : action;
  return "from" in link || "to" in link ? [link.from, link.to].filter((id) => id !== undefined) : [];
}
