import { invariant } from "../base/errors/errors.ts";
import type { AppendEntries, AppendEntriesReply } from "./message.ts";
import type { Progress } from "./progress.ts";
import { isQuorum } from "./quorum.ts";
import { isLeader, type LeaderState, notifyLeader, resetElectionTimer, type State, votersOf } from "./state.ts";

/*
 * Quiescence lets an idle cluster sleep: the leader then sends only one heartbeat, the probe, every `probeMs`.
 *
 * 1. A leader that has been idle for the maximum election timeout marks its heartbeats as quiescent.
 * 2. A follower that accepts such a heartbeat postpones its election timer beyond the next probe.
 * 3. Once all followers that still answer have acknowledged one, the leader sleeps for `probeMs`.
 * 4. Its next heartbeat is the probe. It needs acknowledgements again, so a leader without a majority steps down.
 *
 * A leader wakes for any command, read or request of an operator, and for any message but an acknowledgement. A follower
 * drops a PreVote that wakes it, so that a live leader can renew its stickiness before the PreVote is resent. Clients
 * wake the followers (cluster/client/sleepers.ts), and the supervisor wakes all peers when a peer starts, ends or is
 * paused, and when the injected faults change.
 *
 * Invariant: quiescence only postpones timers, on which Raft's safety does not depend. Stickiness and leases expire at
 * their ordinary times. So a lost or late message costs at most an unnecessary election, or a wait for the next probe.
 */

/** How long a quiescent follower waits for the next probe, in probe intervals. The excess allows for clock drift. */
const PATIENCE = 1.5;

/**
 * Ends quiescence. A leader sends an ordinary heartbeat. A follower restarts its ordinary election timer, and asks the
 * leader for that heartbeat.
 * @param state on a follower, its clock must be current.
 */
export function wake(state: State): void {
  const { leadership, leader } = state;
  if (leadership !== undefined) leadership.awakeBeats = Math.max(leadership.awakeBeats, 1);
  if (!state.isQuiescent) return;
  state.isQuiescent = false;
  if (leadership !== undefined) {
    if (leadership.isAsleep) leadership.heartbeatAt = state.clock;
    return;
  }
  resetElectionTimer(state, state.clock);
  invariant(leader !== undefined, () => "a follower is quiescent without a leader");
  notifyLeader(state, leader);
}

// ---- the leader's side

/** Wakes a leader that has work, and keeps it awake for the maximum election timeout, since more is likely to follow. */
export function stayAwake(state: State): void {
  const { electionMs, heartbeatMs } = state.options;
  if (isLeader(state)) state.leadership.awakeBeats = Math.ceil(electionMs[1] / heartbeatMs);
  wake(state);
}

/** Decides whether the heartbeat that is about to be sent is quiescent. */
export function beforeHeartbeat(state: LeaderState, now: number): void {
  const { leadership, options } = state;
  if (!options.probeMs) return;
  for (const progress of leadership.progress.values()) progress.excusedUntil = Math.min(progress.excusedUntil, now);
  if (!isIdle(state, now)) stayAwake(state);
  if (leadership.isAsleep || !state.isQuiescent) leadership.consentRound = leadership.round + 1;
  leadership.isAsleep = false;
  state.isQuiescent = leadership.awakeBeats === 0;
  if (!state.isQuiescent) leadership.awakeBeats--;
}

/** Takes a reply that the leader has already counted. Anything but a consent to quiescence wakes it. */
export function afterReply(state: LeaderState, { success }: AppendEntriesReply, now: number): void {
  if (!state.isQuiescent) return;
  // A follower that was silent may return after the leader has fallen asleep.
  if (!success || !isIdle(state, now) || (state.leadership.isAsleep && !hasConsent(state, now))) wake(state);
  else sleepIfAgreed(state, now);
}

/** Postpones the next heartbeat until the probe, if the followers have consented. */
export function sleepIfAgreed(state: LeaderState, now: number): void {
  const { leadership, options } = state;
  if (!state.isQuiescent || leadership.isAsleep || !hasConsent(state, now)) return;
  leadership.isAsleep = true;
  leadership.heartbeatAt = now + (options.probeMs ?? 0);
  for (const progress of answering(state, now)) progress.excusedUntil = Number.POSITIVE_INFINITY;
}

/** Whether nothing is pending, and every follower that answers has the whole log. */
function isIdle(state: LeaderState, now: number): boolean {
  const { log, commitIndex, leadership } = state;
  return (
    commitIndex === log.lastIndex &&
    leadership.waitingReads.length === 0 &&
    leadership.leaderTransfer === undefined &&
    answering(state, now).every(({ matchIndex }) => matchIndex === log.lastIndex)
  );
}

/** Whether the followers that answer have all acknowledged a quiescent heartbeat, and form a majority with the leader. */
function hasConsent(state: LeaderState, now: number): boolean {
  const followers = answering(state, now);
  return (
    followers.every(({ ackedRound }) => ackedRound >= state.leadership.consentRound) &&
    isQuorum(votersOf(state), (voter) => voter === state.options.id || followers.some(({ id }) => id === voter))
  );
}

/** The followers that are not silent. One that is down does not keep the others awake, and still gets the probes. */
function answering({ leadership, options }: LeaderState, now: number): Progress[] {
  return [...leadership.progress.values()].filter((follower) => follower.silentMs(now) <= options.electionMs[1]);
}

// ---- the follower's side

/** Takes an AppendEntries that has matched this log, and has restarted the election timer. */
export function followQuiescence(state: State, { isQuiescent }: AppendEntries): void {
  const { probeMs } = state.options;
  if (isQuiescent !== true || !probeMs) return;
  state.isQuiescent = true;
  state.electionDeadline += PATIENCE * probeMs;
}
