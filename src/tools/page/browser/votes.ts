import type { PeerStatus } from "../../../actors/shared/status-table.ts";
import type { TracedMessage } from "../../../cluster/monitoring/trace.ts";
import type { Moment } from "../frame.ts";

/** What each voter has answered a candidate. Undefined: nothing yet. */
export type Tally = readonly (boolean | undefined)[];

/** A mark for each voter, and the count. Empty without voters. */
export function tallyText(tally: Tally): string {
  const marks = tally.map((answer) => (answer === undefined ? "○" : answer ? "●" : "✕")).join("");
  return marks && `${marks} ${tally.filter(Boolean).length} of ${tally.length}`;
}

/** The votes, or pre-votes, of a peer's campaign after the moment at `place`. The trace omits none of them. */
export function tallyOf(peer: PeerStatus, voters: readonly string[], moments: readonly Moment[], place: number): Tally {
  const tally = new Map([[peer.id, true]]);
  // A voter is asked again only if its vote is missing, so the replies before the last request do not count.
  const open = new Set(voters.filter((id) => id !== peer.id));
  for (let at = place; at >= 0 && open.size > 0; at--) {
    const moment = moments[at];
    if (moment?.peer !== peer.id || !("step" in moment)) continue;
    const { step } = moment;
    if (step.kind === "role") break;
    if (step.kind === "send" && "lastLogIndex" in step.message) open.delete(step.to);
    if (step.kind !== "receive" || !open.has(step.from) || !("voteGranted" in step.message)) continue;
    const { message } = step;
    const isCurrent =
      message.type === "PreVoteReply"
        ? peer.role === "pre-candidate" && message.proposedTerm === peer.currentTerm + 1
        : peer.role === "candidate" && message.term === peer.currentTerm;
    if (isCurrent) tally.set(step.from, tally.get(step.from) || message.voteGranted);
  }
  return voters.map((id) => tally.get(id));
}

/** A vote request, and the state of the voter when it replied. */
export interface Ballot {
  readonly candidate: string;
  readonly request: Extract<TracedMessage, { type: "PreVote" | "RequestVote" }>;
  readonly voter: PeerStatus;
  /** The term of the voter's last entry. Undefined if it was not reported. */
  readonly lastTerm: number | undefined;
  /** Whether the voter's latest news of a leader is its death. */
  readonly isLeaderDead: boolean;
}

/** Why a vote was refused. A reply carries no reason, so this names every reason that the trace does not exclude. */
export function whyNoVote({ candidate, request, voter, lastTerm, isLeaderDead }: Ballot): [why: string, rule: string] {
  const { id, currentTerm, votedFor, leader, lastIndex } = voter;
  const { term, lastLogTerm, lastLogIndex } = request;
  if (term < currentTerm) return [`The request is for term ${term}, but ${id} is in term ${currentTerm}.`, "§5.1"];
  if (term === currentTerm && votedFor !== undefined && votedFor !== candidate) {
    return [`${id} has already voted for ${votedFor === id ? "itself" : votedFor} in term ${term}.`, "§5.2"];
  }
  const logs = `${id}'s log is more up to date than ${candidate}'s, which ends with entry ${lastLogIndex} of term ${lastLogTerm}.`;
  const isAhead = lastTerm !== undefined && (lastTerm - lastLogTerm || lastIndex - lastLogIndex) > 0;
  if (isAhead || (leader === undefined && isLeaderDead) || voter.role === "pre-candidate") return [logs, "§5.4.1"];
  const recently = leader === undefined ? "started or heard from a leader" : `heard from the leader ${leader}`;
  const contact = leader === id ? `${id} is the leader` : `${id} has ${recently} within the election timeout`;
  if (lastTerm === undefined) return [`Either ${contact}, or ${logs}`, "§5.4.1, thesis 4.2.3"];
  return [`${contact}, so it supports no other candidate.`, "thesis 4.2.3"];
}
