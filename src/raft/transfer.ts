import { isCaughtUp, type Refusal } from "./membership.ts";
import type { PeerId } from "./message.ts";
import { sendDeferred } from "./replication.ts";
import { becomeFollower } from "./role.ts";
import { isStale } from "./stale-state.ts";
import type { LeaderState, State } from "./state.ts";
import { currentTerm, isLeader, isVoter, matchIndexOf, others, sendAfterSave, votersOf } from "./state.ts";

// Leadership transfer (dissertation 3.10): the leader accepts no more commands, brings the target up to date, and sends
// it TimeoutNow. It aborts the transfer after an election timeout.

/** Begins a transfer. @param to default: the voter that is furthest ahead. */
export function transferLeadership(state: State, to: PeerId | undefined, now: number): Refusal | undefined {
  if (!isLeader(state)) return "not-leader";
  const { leaderTransfer, progress } = state.leadership;
  if (leaderTransfer !== undefined) return (to ?? leaderTransfer.to) === leaderTransfer.to ? undefined : "busy";
  if (to === state.options.id) return undefined;
  const candidates = others(state).filter((voter) => voter === (to ?? voter));
  if (candidates.length === 0) return "not-voter";
  // Commands wait during a transfer, so it does not begin unless it can be quick.
  const [target] = candidates
    .filter((voter) => isCaughtUp(state, progress.get(voter), now))
    .sort((one, other) => matchIndexOf(state, other) - matchIndexOf(state, one));
  if (target === undefined) return "lagging";
  state.leadership.leaderTransfer = { to: target, deadline: now + state.backoff.timeoutMs[0], isSent: false };
  return undefined;
}

/** Whether a leader accepts commands. It does not while a successor must catch up with its log, or its state is stale. */
export function acceptsCommands(state: State): boolean {
  return isLeader(state) && state.leadership.leaderTransfer === undefined && isVoter(state) && !isStale(state);
}

/** A leader whose state is stale begins a transfer once a responsive voter whose state is not has its whole log. */
export function transferIfStale(state: LeaderState): void {
  if (!isStale(state)) return;
  const successor = others(state).find((voter) => {
    const progress = state.leadership.progress.get(voter);
    const isReady = progress?.matchIndex === state.log.lastIndex && progress.awaitedState === 0;
    return isReady && isCaughtUp(state, progress, state.clock);
  });
  if (successor !== undefined) transferLeadership(state, successor, state.clock);
}

/** Sends TimeoutNow once the target has the whole log. */
export function continueTransfer(state: LeaderState): void {
  const { leaderTransfer } = state.leadership;
  if (leaderTransfer === undefined || leaderTransfer.isSent) return;
  if (matchIndexOf(state, leaderTransfer.to) < state.log.lastIndex) return;
  leaderTransfer.isSent = true;
  sendTimeoutNow(state, leaderTransfer.to);
}

/** At each heartbeat: aborts a transfer that is overdue, and otherwise repeats a TimeoutNow, which may be lost. */
export function retryTransfer({ leadership }: LeaderState, now: number): void {
  if (leadership.leaderTransfer === undefined) return;
  if (now >= leadership.leaderTransfer.deadline) leadership.leaderTransfer = undefined;
  else leadership.leaderTransfer.isSent = false;
}

/** A leader that has removed itself leads until that is committed, and then transfers its leadership (dissertation 4.2.2). */
export function stepDownIfRemoved(state: LeaderState): void {
  if (state.configurations.latestIndex > state.commitIndex || isVoter(state)) return;
  sendDeferred(state);
  const successor = votersOf(state).find((voter) => matchIndexOf(state, voter) === state.log.lastIndex);
  if (successor !== undefined) sendTimeoutNow(state, successor);
  becomeFollower(state, currentTerm(state), undefined, state.clock);
}

function sendTimeoutNow(state: LeaderState, to: PeerId): void {
  state.leadership.hasSentTimeoutNow = true;
  sendAfterSave(state, to, { type: "TimeoutNow", term: currentTerm(state) });
}
