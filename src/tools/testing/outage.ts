import type { PeerStatus } from "../../actors/shared/status-table.ts";
import type { PeerId } from "../../raft/message.ts";
import { isQuorum } from "../../raft/quorum.ts";

/**
 * Describes what a test has done to its cluster, for the error of a call that has timed out.
 * @param isBlocked whether a fault blocks the link from one peer to another.
 */
export function describeOutage(
  peers: readonly PeerStatus[],
  isBlocked: (from: PeerId, to: PeerId) => boolean,
  seed: number,
): string {
  const idsOf = (some: readonly PeerStatus[]) => some.map(({ id }) => id);
  const inState = (...states: PeerStatus["state"][]) => idsOf(peers.filter(({ state }) => states.includes(state)));
  const running = inState("up");
  const voters = idsOf(peers.filter(({ isLearner }) => !isLearner));
  const isCutOff = (id: PeerId) => {
    const unreachable = running.filter((other) => other !== id && (isBlocked(id, other) || isBlocked(other, id)));
    const reaches = (voter: PeerId) => running.includes(voter) && !unreachable.includes(voter);
    return unreachable.length > 0 && !isQuorum(voters, reaches);
  };
  const groups = {
    Down: inState("down", "wedged", "given-up"),
    Paused: inState("paused"),
    "Cut off from a majority": running.filter(isCutOff),
  };
  const sentences = Object.entries(groups)
    .filter(([, ids]) => ids.length > 0)
    .map(([label, ids]) => `${label}: ${ids.join(", ")}.`);
  if (sentences.length === 0) sentences.push("No peer is down, paused or cut off.");
  return `${sentences.join(" ")} The seed is ${seed}.`;
}
