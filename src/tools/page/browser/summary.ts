import type { PeerStatus } from "../../../actors/shared/status-table.ts";
import type { ClusterView } from "./moments.ts";

/** The running leader with the highest term. */
export function leaderOf(peers: readonly PeerStatus[]): PeerStatus | undefined {
  const leaders = peers.filter(({ state, role }) => state === "up" && role === "leader");
  return leaders.sort((one, other) => other.currentTerm - one.currentTerm)[0];
}

/** Summarizes the cluster in a line. */
export function summary({ peers, repairing }: Pick<ClusterView, "peers" | "repairing">): string {
  const up = peers.filter(({ state }) => state === "up");
  const leader = leaderOf(peers);
  const who = leader === undefined ? "No leader" : `${leader.id} leads in term ${leader.currentTerm}`;
  const repairs = repairing.map((id) => ` ${id} is being replaced.`).join("");
  const hangs = peers.map(({ id, isHanging }) => (isHanging ? ` ${id} hangs.` : "")).join("");
  return `${who}; ${up.length} of ${peers.length} peers are up.${repairs}${hangs}`;
}
