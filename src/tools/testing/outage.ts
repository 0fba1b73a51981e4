import { inspect } from "node:util";
import type { PeerStatus } from "../../actors/shared/status-table.ts";
import type { FaultCall } from "../../actors/transport/faults.ts";
import { isObject } from "../../base/is-object.ts";
import type { PeerId } from "../../raft/message.ts";
import { isQuorum } from "../../raft/quorum.ts";

/** A nemesis may leave a rule on every link. */
const MAX_FAULTS = 12;

/**
 * Describes what a test has done to its cluster, for the error of a call that has timed out.
 * @param isBlocked whether a fault blocks the link from one peer to another.
 */
export function describeOutage(
  { peers, faults }: { readonly peers: readonly PeerStatus[]; readonly faults: readonly FaultCall[] },
  isBlocked: (from: PeerId, to: PeerId) => boolean,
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
  if (faults.length > 0) {
    const more = faults.length > MAX_FAULTS ? `, and ${faults.length - MAX_FAULTS} more` : "";
    sentences.push(`Faults in force: ${faults.slice(0, MAX_FAULTS).map(describeCall).join(", ")}${more}.`);
  }
  if (sentences.length === 0) sentences.push("No peer is down, paused or cut off.");
  return sentences.join(" ");
}

function describeCall([method, ...args]: FaultCall): string {
  const shown = args.map((arg) => inspect(withoutUndefined(arg), { breakLength: Number.POSITIVE_INFINITY }));
  return `${method}(${shown.join(", ")})`;
}

function withoutUndefined(value: unknown): unknown {
  if (!isObject(value) || Array.isArray(value)) return value;
  return Object.fromEntries(Object.entries(value).filter(([, field]) => field !== undefined));
}
