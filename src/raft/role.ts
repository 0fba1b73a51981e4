import type { PeerId } from "./message.ts";
import { refuseForwarded, refuseReads } from "./reads.ts";
import { currentTerm, isLeader, resetElectionTimer, type State } from "./state.ts";

/** Enters `term`, with a vote for `votedFor` if given. Term and vote change together, so that one write saves both. */
export function setTerm(state: State, term: number, votedFor?: PeerId): void {
  state.hardState = { currentTerm: term, votedFor };
  state.hardStateChanged = true;
}

/** Votes for a candidate in the current term. The caller has checked that no vote was cast in it (§5.2). */
export function vote(state: State, candidate: PeerId): void {
  setTerm(state, currentTerm(state), candidate);
}

/**
 * Becomes or remains a follower, of `leader` if it is known. A higher term clears the vote; within a term the vote is
 * kept (Figure 2). An existing follower's election timer is not reset here: only an RPC from the leader resets it.
 */
export function becomeFollower(state: State, term: number, leader: PeerId | undefined, now: number): void {
  if (term > currentTerm(state) || leader !== state.leader) refuseForwarded(state);
  if (term > currentTerm(state)) setTerm(state, term);
  if (isLeader(state)) refuseReads(state);
  state.leadership = undefined;
  // Leaders and candidates have no follower's election timer running.
  if (state.role !== "follower") resetElectionTimer(state, now);
  state.isQuiescent = false;
  state.role = "follower";
  state.leader = leader;
  state.leaderIncarnation = leader === undefined ? 0 : (state.incarnations.get(leader) ?? 0);
}
