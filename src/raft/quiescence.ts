import { invariant } from "../base/errors.ts";
import type { AppendEntries, AppendEntriesReply } from "./message.ts";
import type { Progress } from "./progress.ts";
import { isQuorum } from "./quorum.ts";
import { notifyLeader, resetElectionTimer, type State, votersOf } from "./state.ts";

/*
 * Quiescence lets an idle cluster sleep; see `RaftOptions.probeMs`.
 *
 * 1. A leader that has been idle for the maximum election timeout marks its heartbeats as quiescent.
 * 2. A follower that accepts such a heartbeat postpones its election timer beyond the next probe.
 * 3. Once all followers that still answer have acknowledged one, the leader sleeps for `probeMs`.
 * 4. Its next heartbeat is the probe. It needs acknowledgements again, so a leader without a majority steps down.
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
  const { quiescence, leader } = state;
  quiescence.awakeBeats = Math.max(quiescence.awakeBeats, 1);
  if (!quiescence.isQuiescent) return;
  quiescence.isQuiescent = false;
  if (state.role === "leader") {
    if (quiescence.isAsleep) state.heartbeatAt = state.clock;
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
  state.quiescence.awakeBeats = Math.ceil(electionMs[1] / heartbeatMs);
  wake(state);
}

/** Decides whether the heartbeat that is about to be sent is quiescent. */
export function beforeHeartbeat(state: State, now: number): void {
  const { quiescence, options } = state;
  if (!options.probeMs) return;
  for (const progress of state.progress.values()) progress.excusedUntil = Math.min(progress.excusedUntil, now);
  if (!isIdle(state, now)) stayAwake(state);
  if (quiescence.isAsleep || !quiescence.isQuiescent) quiescence.firstRound = state.round + 1;
  quiescence.isAsleep = false;
  quiescence.isQuiescent = quiescence.awakeBeats === 0;
  if (!quiescence.isQuiescent) quiescence.awakeBeats--;
}

/** Takes a reply that the leader has already counted. Anything but a consent to quiescence wakes it. */
export function afterReply(state: State, { success }: AppendEntriesReply, now: number): void {
  const { quiescence } = state;
  if (!quiescence.isQuiescent) return;
  // A follower that was silent may return after the leader has fallen asleep.
  if (!success || !isIdle(state, now) || (quiescence.isAsleep && !hasConsent(state, now))) wake(state);
  else sleepIfAgreed(state, now);
}

/** Postpones the next heartbeat until the probe, if the followers have consented. */
export function sleepIfAgreed(state: State, now: number): void {
  const { quiescence, options } = state;
  if (!quiescence.isQuiescent || quiescence.isAsleep || !hasConsent(state, now)) return;
  quiescence.isAsleep = true;
  state.heartbeatAt = now + (options.probeMs ?? 0);
  for (const progress of answering(state, now)) progress.excusedUntil = Number.POSITIVE_INFINITY;
}

/** Whether nothing is pending, and every follower that answers has the whole log. */
function isIdle(state: State, now: number): boolean {
  const { log, commitIndex, waitingReads, handover } = state;
  return (
    commitIndex === log.lastIndex &&
    waitingReads.length === 0 &&
    handover === undefined &&
    answering(state, now).every(({ matchIndex }) => matchIndex === log.lastIndex)
  );
}

/** Whether the followers that answer have all acknowledged a quiescent heartbeat, and form a majority with the leader. */
function hasConsent(state: State, now: number): boolean {
  const followers = answering(state, now);
  return (
    followers.every(({ ackedRound }) => ackedRound >= state.quiescence.firstRound) &&
    isQuorum(votersOf(state), (voter) => voter === state.options.id || followers.some(({ id }) => id === voter))
  );
}

/** The followers that are not silent. One that is down does not keep the others awake, and still gets the probes. */
function answering({ progress, options }: State, now: number): Progress[] {
  return [...progress.values()].filter((follower) => follower.silentMs(now) <= options.electionMs[1]);
}

// ---- the follower's side

/** Takes an AppendEntries that has matched this log, and has restarted the election timer. */
export function followQuiescence(state: State, { isQuiescent }: AppendEntries): void {
  const { probeMs } = state.options;
  if (isQuiescent !== true || !probeMs) return;
  state.quiescence.isQuiescent = true;
  state.electionDeadline += PATIENCE * probeMs;
}
