import type { ClusterView } from "./history.ts";

/** Summarizes the cluster in one sentence. */
export function summary({ peers }: Pick<ClusterView, "peers">): string {
  const up = peers.filter(({ state }) => state === "up");
  const leaders = up.filter(({ role }) => role === "leader").sort((one, other) => other.currentTerm - one.currentTerm);
  const [leader] = leaders;
  const who = leader === undefined ? "No leader" : `${leader.id} leads in term ${leader.currentTerm}`;
  return `${who}; ${up.length} of ${peers.length} peers are up.`;
}
