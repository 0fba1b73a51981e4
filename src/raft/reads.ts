import { invariant } from "../base/errors/errors.ts";
import type { PeerId, ReadIndex, ReadIndexReply } from "./message.ts";
import type { Progress } from "./progress.ts";
import { stayAwake } from "./quiescence.ts";
import { isQuorum } from "./quorum.ts";
import { currentTerm, isLeader, isVoter, type LeaderState, type State, sendAfterSave, votersOf } from "./state.ts";

/*
 * A linearizable read must reflect every command that was acknowledged before the read began. The obvious solution is
 * to answer from the leader's state, but a leader does not notice that it has been deposed:
 *
 * 1. The leader p1 is partitioned from p2 and p3.
 * 2. p2 is elected, and commits and acknowledges x = 2.
 * 3. A client then asks p1, which still believes that it leads, and gets x = 1.
 *
 * Appending each read to the log would be safe, and would cost a flush. Instead the leader notes its commit index as
 * the read index, and begins a round of heartbeats. If a majority acknowledges that round, no later leader had been
 * elected when the read arrived. In step 3 no majority answers p1, so the read waits, and is refused when p1 steps
 * down. A follower asks its leader for a read index, and a lease spares the round while no other peer can be elected.
 *
 * Invariant: a read's index is at least the index of every entry that was committed when the read arrived. A new
 * leader's commit index may lag behind its predecessor's, so it releases no read until it has committed an entry of its
 * own term (§8).
 */

// ---- the leader's side (dissertation 6.4, ReadIndex)

/**
 * Queues a linearizable read for the next round.
 * @param from the follower that forwarded the read; undefined for a local read.
 */
export function addRead(state: LeaderState, id: number, from?: PeerId): void {
  stayAwake(state);
  // The round begins when this step ends, and all reads of the step share it.
  const index = knowsCommit(state) ? state.commitIndex : undefined;
  state.leadership.waitingReads.push({ id, from, round: state.leadership.round + 1, index });
  state.leadership.roundWanted = true;
}

/** Whether the leader knows which entries are committed, which requires committing an entry of its own term (§8). */
export function knowsCommit(state: State): boolean {
  return state.log.termAt(state.commitIndex) === currentTerm(state);
}

/** Releases the reads whose round a majority has acknowledged. */
export function confirmReads(state: LeaderState): void {
  const { waitingReads } = state.leadership;
  if (waitingReads.length === 0 || !knowsCommit(state)) return;
  const firstUnconfirmed = waitingReads.findIndex(({ round }) => !isAcknowledged(state, round));
  // All at once, since each removal moves the reads that remain.
  const confirmed = waitingReads.splice(0, firstUnconfirmed < 0 ? waitingReads.length : firstUnconfirmed);
  for (const { id, from, index = state.commitIndex } of confirmed) {
    if (from === undefined) state.reads.push({ id, index });
    else reply(state, from, id, index);
  }
}

function isAcknowledged(state: LeaderState, round: number): boolean {
  const { id } = state.options;
  const { progress } = state.leadership;
  return isQuorum(votersOf(state), (voter) => voter === id || (progress.get(voter)?.ackedRound ?? 0) >= round);
}

/** Refuses all waiting reads: this peer is no longer the leader, and clients must retry with the next one. */
export function refuseReads(state: LeaderState): void {
  for (const { id, from } of state.leadership.waitingReads) {
    if (from === undefined) state.refusedReads.push(id);
    else reply(state, from, id, undefined);
  }
}

function reply(state: State, to: PeerId, token: number, index: number | undefined): void {
  const granted = index !== undefined;
  sendAfterSave(state, to, { type: "ReadIndexReply", term: currentTerm(state), token, granted, index: index ?? 0 });
}

/** Handles a ReadIndex of the current term. A peer that does not lead refuses it. */
export function onReadIndex(state: State, from: PeerId, { token }: ReadIndex): void {
  if (isLeader(state)) addRead(state, token, from);
  else reply(state, from, token, undefined);
}

/** Drops the reads forwarded by a follower that has died. */
export function dropReadsFrom(state: State, peer: PeerId): void {
  if (!isLeader(state)) return;
  state.leadership.waitingReads = state.leadership.waitingReads.filter(({ from }) => from !== peer);
}

// ---- the follower's side

/**
 * The maximum number of ReadIndex requests in flight. Later reads wait and share the next request; otherwise a stalled
 * leader would find thousands of requests in its inbox.
 */
const MAX_FORWARDED = 16;

/** Forwards the reads that arrived in this step to the leader, as one ReadIndex request. */
export function forwardReads(state: State): void {
  const { unforwarded: ids, leader } = state;
  if (ids.length === 0) return;
  if (state.role !== "follower" || leader === undefined || state.nextToken === undefined) {
    state.unforwarded = [];
    refuse(state, ids);
    return;
  }
  if (state.forwarded.length >= MAX_FORWARDED) return;
  state.unforwarded = [];
  const forwarded = { token: state.nextToken++, ids, sentAt: state.clock };
  state.forwarded.push(forwarded);
  sendAfterSave(state, leader, { type: "ReadIndex", term: currentTerm(state), token: forwarded.token });
}

/** Pushes one at a time, because `push(...ids)` overflows the stack for large arrays. */
function refuse({ refusedReads }: State, ids: readonly number[]): void {
  for (const id of ids) refusedReads.push(id);
}

/**
 * Resends the requests that have been unanswered for two heartbeat intervals, assuming that they or their replies were
 * lost. Called on each message from the leader. The request is idempotent.
 */
export function resendForwarded(state: State, leader: PeerId, now: number): void {
  for (const forwarded of state.forwarded) {
    if (now - forwarded.sentAt < 2 * state.options.heartbeatMs) continue;
    forwarded.sentAt = now;
    sendAfterSave(state, leader, { type: "ReadIndex", term: currentTerm(state), token: forwarded.token });
  }
}

/** Refuses the reads that were forwarded to the leader, which this peer no longer considers the leader. */
export function refuseForwarded(state: State): void {
  for (const { ids } of state.forwarded) refuse(state, ids);
  state.forwarded = [];
}

export function onReadIndexReply(state: State, from: PeerId, { token, granted, index }: ReadIndexReply): void {
  const forwarded = state.forwarded.find((candidate) => candidate.token === token);
  if (forwarded === undefined || state.leader !== from) return;
  state.forwarded = state.forwarded.filter((candidate) => candidate !== forwarded);
  for (const id of forwarded.ids) {
    if (granted) state.reads.push({ id, index });
    else state.refusedReads.push(id);
  }
}

// ---- rounds and leases (dissertation 6.4.1)

/** Begins a round and records its start time, which is never later than the round's first message. */
export function beginRound(state: LeaderState): void {
  const { roundTimes } = state.leadership;
  const round = ++state.leadership.round;
  const tooOld = state.clock - state.options.electionMs[0];
  const first = roundTimes.findIndex(({ at }) => at >= tooOld);
  if (first !== 0) roundTimes.splice(0, first < 0 ? roundTimes.length : first);
  roundTimes.push({ round, at: state.clock });
}

/**
 * Records a follower's reply to a message of `round`, which proves that it heard from this leader after the round
 * began.
 */
export function acknowledgeRound(state: LeaderState, progress: Progress, round: number): void {
  const { round: latest, roundTimes, waitingReads } = state.leadership;
  invariant(round <= latest, () => `${progress.id} acknowledges round ${round}, of ${latest} in this term`);
  if (progress.roundAcknowledged(round) && waitingReads.length > 0) state.leadership.roundWanted = true;
  const at = roundTimes[round - (roundTimes[0]?.round ?? 0)]?.at;
  if (at !== undefined) progress.ackedAt = Math.max(progress.ackedAt, at);
  confirmReads(state);
}

/**
 * The index at which the leader may serve a read under its lease, or undefined if it holds none. A follower that
 * acknowledged a round grants no vote for the minimum election timeout after receiving it, so no other leader can be
 * elected while a majority is bound in this way. Expiry depends only on the clock, so a thread that was suspended finds
 * its lease expired.
 *
 * TimeoutNow releases the voters from that promise, and may arrive at any later time. So a leader that has sent one has
 * no lease for the rest of its term, even if it aborts the transfer. Nor has one that is removing itself: if one voter
 * remains, that one campaigns without waiting after a restart. A quiescent leader has none either, so a read wakes it.
 */
export function leaseIndex(state: State, now: number): number | undefined {
  const { leaseMs = 0, id } = state.options;
  if (!isLeader(state) || leaseMs <= 0 || !knowsCommit(state)) return undefined;
  if (state.isQuiescent) return undefined;
  if (state.leadership.hasSentTimeoutNow || !isVoter(state)) return undefined;
  const isBound = (voter: PeerId) => {
    const since = state.leadership.progress.get(voter)?.ackedAt ?? Number.NEGATIVE_INFINITY;
    return now >= since && now - since < leaseMs;
  };
  const holds = isQuorum(votersOf(state), (voter) => voter === id || isBound(voter));
  return holds ? state.commitIndex : undefined;
}
