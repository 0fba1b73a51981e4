import { isCaughtUp, type Refusal } from "./membership.ts";
import type { PeerId } from "./message.ts";
import { sendDeferred } from "./replication.ts";
import { becomeFollower } from "./role.ts";
import { currentTerm, isVoter, matchIndexOf, others, type State, sendAfterSave, votersOf } from "./state.ts";

// Leadership transfer (dissertation 3.10): the leader accepts no more commands, brings the target up to date, and sends
// it TimeoutNow. It aborts the transfer after an election timeout.

/** Begins a transfer. @param to default: the voter that is furthest ahead. */
export function transferLeadership(state: State, to: PeerId | undefined, now: number): Refusal | undefined {
  const { handover, options, progress } = state;
  if (state.role !== "leader") return "not-leader";
  if (handover !== undefined) return (to ?? handover.to) === handover.to ? undefined : "busy";
  if (to === options.id) return undefined;
  const candidates = others(state).filter((voter) => voter === (to ?? voter));
  if (candidates.length === 0) return "not-voter";
  // Commands wait during a transfer, so it does not begin unless it can be quick.
  const [target] = candidates
    .filter((voter) => isCaughtUp(state, progress.get(voter), now))
    .sort((one, other) => matchIndexOf(state, other) - matchIndexOf(state, one));
  if (target === undefined) return "lagging";
  state.handover = { to: target, deadline: now + state.backoff.timeoutMs[0], isSent: false };
  return undefined;
}

/** Whether a leader accepts commands. It does not while a successor must catch up with its log. */
export function acceptsCommands(state: State): boolean {
  return state.role === "leader" && state.handover === undefined && isVoter(state);
}

/** Sends TimeoutNow once the target has the whole log. */
export function continueTransfer(state: State): void {
  const { handover } = state;
  if (handover === undefined || handover.isSent || matchIndexOf(state, handover.to) < state.log.lastIndex) return;
  handover.isSent = true;
  sendTimeoutNow(state, handover.to);
}

/** At each heartbeat: aborts a transfer that is overdue, and otherwise repeats a TimeoutNow, which may be lost. */
export function retryTransfer(state: State, now: number): void {
  if (state.handover === undefined) return;
  if (now >= state.handover.deadline) state.handover = undefined;
  else state.handover.isSent = false;
}

/** A leader that has removed itself leads until that is committed, and then hands over (dissertation 4.2.2). */
export function stepDownIfRemoved(state: State): void {
  if (state.configurations.latestIndex > state.commitIndex || isVoter(state)) return;
  sendDeferred(state);
  const successor = votersOf(state).find((voter) => matchIndexOf(state, voter) === state.log.lastIndex);
  if (successor !== undefined) sendTimeoutNow(state, successor);
  becomeFollower(state, currentTerm(state), undefined, state.clock);
}

function sendTimeoutNow(state: State, to: PeerId): void {
  state.timeoutNowTerm = currentTerm(state);
  sendAfterSave(state, to, { type: "TimeoutNow", term: currentTerm(state) });
}
