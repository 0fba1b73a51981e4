import { invariant } from "../base/errors/errors.ts";
import { EntryKind, packEntries, stampBatch } from "./entry.ts";
import { Leadership } from "./leadership.ts";
import type { PeerId, PreVote, PreVoteReply, RequestVote, RequestVoteReply } from "./message.ts";
import { isQuorum } from "./quorum.ts";
import { refuseForwarded } from "./reads.ts";
import { hasQuorumContact, heartbeat, trackMembers } from "./replication.ts";
import { becomeFollower, setTerm, vote } from "./role.ts";
import type { State } from "./state.ts";
import { currentTerm, isLeader, isVoter, others, resetElectionTimer, sendAfterSave, votersOf } from "./state.ts";

/**
 * Leader stickiness: whether this peer believes that a leader is alive, and therefore grants no votes (dissertation
 * 4.2.3). This holds
 * - if it heard from the leader within the minimum election timeout;
 * - if it is the leader and is in contact with a majority;
 * - for the minimum election timeout after a restart, since it may have heard from a leader just before.
 *
 * Leases depend on this rule: a leader serves reads locally for as long as no other leader can have been elected. A
 * higher term therefore does not lift it early. Only a notification that the leader's thread has died does, and
 * a campaign that the leader has asked for.
 */
function believesLeaderAlive(state: State, now: number): boolean {
  const [min, max] = state.options.electionMs;
  if (now < state.noVoteBefore) return true;
  if (isLeader(state)) return hasQuorumContact(state, now, max);
  return now - state.lastLeaderContact < min;
}

/** Whether a majority of the voters has granted its vote, or its pre-vote, to this peer. */
function hasQuorum(state: State): boolean {
  return isQuorum(votersOf(state), (voter) => state.granted.has(voter));
}

/**
 * Only voters campaign. So does a peer whose removal may not be committed yet, without its own vote: it may be the only
 * one that has that entry, and so the only one that can win (dissertation 4.2.2).
 */
function mayCampaign(state: State): boolean {
  const { configurations, commitIndex, options } = state;
  const { latestIndex } = configurations;
  return (
    isVoter(state) || (latestIndex > commitIndex && configurations.at(latestIndex - 1).voters.includes(options.id))
  );
}

/** Starts a pre-vote when the election timer fires (§5.2). A candidate that was not elected in time starts over. */
export function campaign(state: State, now: number): void {
  resetElectionTimer(state, now);
  state.isQuiescent = false;
  state.leader = undefined;
  refuseForwarded(state);
  if (!mayCampaign(state)) return;
  state.role = "pre-candidate";
  // Pre-votes from an earlier attempt do not count: the peers that granted them may have heard from a leader since.
  state.granted = new Set([state.options.id]);
  if (hasQuorum(state)) becomeCandidate(state, now);
  else requestVotes(state, now + state.options.heartbeatMs);
}

/** Handles a TimeoutNow of the current term: campaigns at once, without a pre-vote (dissertation 3.10). */
export function onTimeoutNow(state: State, now: number): void {
  if (!isVoter(state)) return;
  state.leader = undefined;
  refuseForwarded(state);
  becomeCandidate(state, now, true);
}

/** Enters a new term, votes for this peer, and sends RequestVote to the others once both are on disk (§5.2). */
function becomeCandidate(state: State, now: number, isTransferee = false): void {
  state.role = "candidate";
  state.isTransferee = isTransferee;
  if (!isTransferee) state.backoff.countElection(now);
  setTerm(state, currentTerm(state) + 1, state.options.id);
  state.granted = new Set();
  revokePreVotes(state);
  resetElectionTimer(state, now);
  requestVotes(state, now + state.options.heartbeatMs);
}

/**
 * Revokes the pre-votes that this peer granted in this step but has not sent yet. It has since voted for itself, so a
 * peer that received such a grant would campaign in vain and split the vote.
 */
function revokePreVotes(state: State): void {
  const term = currentTerm(state);
  state.after = state.after.map(({ to, message }) => {
    const isGrant = message.type === "PreVoteReply" && message.voteGranted && message.proposedTerm <= term;
    return { to, message: isGrant ? { ...message, term, voteGranted: false } : message };
  });
}

/**
 * Resends unanswered vote requests (§5.1). This happens once per attempt: the next attempt starts soon, and a
 * partitioned peer would otherwise keep resending the same requests until the partition heals.
 */
export function resendVoteRequests(state: State): void {
  requestVotes(state, Number.POSITIVE_INFINITY);
}

/** Sends PreVote or RequestVote to each peer that has not granted it yet. */
function requestVotes(state: State, resendVotesAt: number): void {
  state.resendVotesAt = resendVotesAt;
  const { lastIndex: lastLogIndex, lastTerm: lastLogTerm } = state.log;
  const mark = state.isTransferee && { isTransfer: true };
  for (const to of others(state)) {
    if (state.granted.has(to)) continue;
    const message: PreVote | RequestVote =
      state.role === "pre-candidate"
        ? { type: "PreVote", term: currentTerm(state) + 1, lastLogIndex, lastLogTerm }
        : { type: "RequestVote", term: currentTerm(state), lastLogIndex, lastLogTerm, ...mark };
    sendAfterSave(state, to, message);
  }
}

/**
 * Answers whether this peer would vote for `from` in the proposed term (dissertation 9.6). The answer changes no state
 * and is not binding.
 */
export function onPreVote(state: State, from: PeerId, message: PreVote, now: number): void {
  const { votedFor } = state.hardState;
  const mayVote =
    message.term > currentTerm(state) ||
    (message.term === currentTerm(state) && (votedFor === undefined || votedFor === from));
  const voteGranted =
    mayVote && !believesLeaderAlive(state, now) && state.log.isUpToDate(message.lastLogIndex, message.lastLogTerm);
  sendAfterSave(state, from, {
    type: "PreVoteReply",
    term: currentTerm(state),
    proposedTerm: message.term,
    voteGranted,
  });
}

export function onPreVoteReply(state: State, from: PeerId, message: PreVoteReply, now: number): void {
  if (state.role !== "pre-candidate" || message.proposedTerm !== currentTerm(state) + 1 || !message.voteGranted) return;
  state.granted.add(from);
  if (hasQuorum(state)) becomeCandidate(state, now);
}

/** Whether to ignore a RequestVote and its term, because a leader is alive (dissertation 4.2.3). */
export function ignoresVoteRequest(state: State, message: RequestVote, now: number): boolean {
  return message.term > currentTerm(state) && standsByLeader(state, message, now);
}

function standsByLeader(state: State, { isTransfer }: RequestVote, now: number): boolean {
  return isTransfer !== true && believesLeaderAlive(state, now);
}

/** Answers a RequestVote of the current term (§5.2, §5.4.1). `Raft.step` has dealt with those of other terms. */
export function onRequestVote(state: State, from: PeerId, message: RequestVote, now: number): void {
  const { votedFor } = state.hardState;
  const voteGranted =
    !standsByLeader(state, message, now) &&
    (votedFor === undefined || votedFor === from) &&
    state.log.isUpToDate(message.lastLogIndex, message.lastLogTerm);
  if (voteGranted) {
    if (votedFor === undefined) vote(state, from);
    // A pre-candidate abandons its own attempt, which could only disrupt the candidate that it votes for.
    if (state.role === "pre-candidate") becomeFollower(state, currentTerm(state), undefined, now);
    resetElectionTimer(state, now);
  }
  sendAfterSave(state, from, { type: "RequestVoteReply", term: currentTerm(state), voteGranted });
}

export function onRequestVoteReply(state: State, from: PeerId, message: RequestVoteReply, now: number): void {
  if (state.role === "candidate" && message.voteGranted) countVote(state, from, now);
}

/** Counts a vote in the current term. The voter has already persisted it. */
export function countVote(state: State, from: PeerId, now: number): void {
  state.granted.add(from);
  if (hasQuorum(state)) becomeLeader(state, now);
}

/**
 * Assumes leadership (§5.2, §5.3). The new leader appends a no-op, because it learns what is committed only by
 * committing an entry of its own term (§5.4.2, §8).
 */
function becomeLeader(state: State, now: number): void {
  invariant(state.role === "candidate", () => `a ${state.role} cannot be elected`);
  state.role = "leader";
  state.leader = state.options.id;
  state.leadership = new Leadership();
  invariant(isLeader(state), () => "an elected peer does not lead");
  trackMembers(state, now);
  const { noopData: data = "", noopTime: time = 0 } = state.options;
  const { lastIndex, lastTime } = state.log;
  const at = { firstIndex: lastIndex + 1, term: currentTerm(state), time: Math.max(lastTime, time) };
  state.log.append(stampBatch(packEntries(EntryKind.noop, [new TextEncoder().encode(data)]), at));
  heartbeat(state, now);
}

/** When all peers know that there is no leader, their campaigns are staggered over this interval. */
const SPREAD_MS = 10;

/** Handles the death of the leader's thread: campaigns soon, without waiting for the election timer. */
export function leaderDied(state: State, leader: PeerId, now: number): void {
  becomeFollower(state, currentTerm(state), undefined, now);
  state.lastLeaderContact = Number.NEGATIVE_INFINITY;
  state.backoff.leaderDied();
  campaignSoon(
    state,
    votersOf(state).filter((voter) => voter !== leader),
    now,
  );
}

/**
 * Schedules this peer's campaign when all of `peers` know that there is no leader. The first peer campaigns
 * immediately. The others wait a few milliseconds so that it can win: simultaneous campaigns would split the vote and
 * cost a whole election timeout. PreVote keeps a late peer from disrupting a leader that was elected in the meantime.
 */
export function campaignSoon(state: State, peers: readonly PeerId[], now: number): void {
  const rank = Math.max(0, peers.indexOf(state.options.id) - state.options.random() / 4);
  state.electionDeadline = now + (rank / Math.max(1, peers.length - 1)) * SPREAD_MS;
}
