import { RaftError } from "../../../base/errors/errors.ts";
import type { ScrubFinding } from "../../../cluster/monitoring/scrub-report.ts";
import type { PeerId } from "../../../raft/message.ts";
import { majority } from "../../../raft/quorum.ts";
import type { Digest } from "./comparison.ts";

/** A finding before anything is done about it. */
export type Judged = Pick<ScrubFinding, "peer" | "outcome" | "error">;

/**
 * Decides which replicas are wrong. Only a majority of all voters can outvote a replica, however few took part.
 * @returns the index at which the states were compared, if they were, and a finding for each peer.
 */
export function judge(
  digests: ReadonlyMap<PeerId, Digest>,
  voters: readonly PeerId[],
): { readonly index: number | undefined; readonly judged: readonly Judged[] } {
  const done = [...digests].flatMap(([peer, digest]) => (digest.step === "done" ? [{ peer, ...digest }] : []));
  // A mark may be in the log twice, and a peer that installed a snapshot may have seen only the second.
  const index = Math.min(...done.map((one) => one.index));
  const compared = done.filter((one) => one.index === index);
  const groups = [...new Set(compared.map(({ digest }) => digest))].map((digest) =>
    compared.filter((one) => one.digest === digest).map(({ peer }) => peer),
  );
  const votes = (group: readonly PeerId[]) => group.filter((peer) => voters.includes(peer)).length;
  const agreeing = groups.find((group) => votes(group) >= majority(voters.length));
  const absent = voters.length - votes(groups.flat());
  const mayAgree = groups.some((group) => votes(group) + absent >= majority(voters.length));

  const judged = [...digests].map(([peer, digest]): Judged => {
    if (digest.step === "skipped") return skipped(peer, digest.reason);
    if (digest.index !== index) return skipped(peer, `it has skipped entry ${index} by installing a snapshot`);
    if (compared.length === 1) return skipped(peer, "there is no other state to compare it with");
    if (groups.length === 1 || agreeing?.includes(peer)) return { peer, outcome: "sound", error: undefined };
    if (agreeing === undefined) return { peer, outcome: "disputed", error: disputed(groups, index, mayAgree) };
    const message =
      `the state of ${peer} after entry ${index} differs from that of ${agreeing.join(", ")}. Replace the peer. ` +
      "If this happens again, check that the state machine is deterministic";
    return { peer, outcome: "diverged", error: new RaftError("ERR_DIVERGED", message) };
  });
  return { index: compared.length > 1 ? index : undefined, judged };
}

/** The finding for a peer whose state was not compared. */
export function skipped(peer: PeerId, reason: string): Judged {
  const error = new RaftError("ERR_ABORTED", `the state of ${peer} was not compared: ${reason}`);
  return { peer, outcome: "skipped", error };
}

function disputed(groups: readonly (readonly PeerId[])[], index: number, mayAgree: boolean): RaftError {
  const sides = groups.map((group) => group.join(", ")).join(" | ");
  const why = mayAgree
    ? "too few voters took part to tell which is right. Scrub again when all are up"
    : "no majority agrees: the state machine is not deterministic. Its state must depend only on its commands, and " +
      "equal states must give equal snapshots";
  return new RaftError("ERR_DIVERGED", `the states after entry ${index} differ (${sides}), and ${why}`);
}
