import { invariant } from "../base/errors.ts";
import type { PeerId, ReadIndex, ReadIndexReply } from "./message.ts";
import type { Progress } from "./progress.ts";
import { isQuorum } from "./quorum.ts";
import { currentTerm, type State, sendAfterSave } from "./state.ts";

// ---- the leader's side (dissertation 6.4, ReadIndex)

/**
 * Accepts a linearizable read. It may be served once two things are certain: a majority has acknowledged a round that began
 * after the read arrived, so this peer was still the leader, and the commit index of that moment is applied.
 * @param from the follower that asks on behalf of its client; undefined for a read of this peer's own.
 */
export function addRead(state: State, id: number, from?: PeerId): void {
  // The round begins when this step ends, and all reads of the step share it.
  const index = knowsCommit(state) ? state.commitIndex : undefined;
  state.waitingReads.push({ id, from, round: state.round + 1, index });
  state.roundWanted = true;
}

/** Whether the leader knows which entries are committed. It does not before it has committed one of its own term (§8). */
function knowsCommit(state: State): boolean {
  return state.log.termAt(state.commitIndex) === currentTerm(state);
}

/** Releases the reads whose round a majority has acknowledged. */
export function confirmReads(state: State): void {
  if (state.waitingReads.length === 0) return;
  if (!knowsCommit(state)) return;
  for (let read = state.waitingReads.first; read !== undefined; read = state.waitingReads.first) {
    if (!isAcknowledged(state, read.round)) return;
    state.waitingReads.shift();
    const { id, from, index = state.commitIndex } = read;
    if (from === undefined) state.reads.push({ id, index });
    else reply(state, from, id, index);
  }
}

function isAcknowledged(state: State, round: number): boolean {
  const { configuration, options, progress } = state;
  return isQuorum(
    configuration.voters,
    (voter) => voter === options.id || (progress.get(voter)?.ackedRound ?? 0) >= round,
  );
}

/** Refuses all waiting reads: this peer is no longer the leader, and the clients must ask the next one. */
export function refuseReads(state: State): void {
  for (const { id, from } of state.waitingReads) {
    if (from === undefined) state.refusedReads.push(id);
    else reply(state, from, id, undefined);
  }
  state.waitingReads.clear();
}

function reply(state: State, to: PeerId, token: number, index: number | undefined): void {
  const granted = index !== undefined;
  sendAfterSave(state, to, { type: "ReadIndexReply", term: currentTerm(state), token, granted, index: index ?? 0 });
}

/** Handles a ReadIndex of the current term; see Raft.step for other terms. */
export function onReadIndex(state: State, from: PeerId, { token }: ReadIndex): void {
  if (state.role === "leader") addRead(state, token, from);
  else reply(state, from, token, undefined);
}

/** Drops the reads that a follower asked about: its process has ended. */
export function forgetReadsOf(state: State, peer: PeerId): void {
  state.waitingReads.keep(({ from }) => from !== peer);
}

// ---- the follower's side

/**
 * The most ReadIndex requests that may wait for the leader's reply. Reads that arrive later wait, and share the next request:
 * otherwise a leader whose thread stands still would find thousands of requests in its inbox.
 */
const MAX_FORWARDED = 16;

/** Asks the leader about the reads that arrived in this step, with one message. */
export function forwardReads(state: State): void {
  const { unforwarded: ids, leader } = state;
  if (ids.length === 0) return;
  if (state.role !== "follower" || leader === undefined) {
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

/** Pushes one by one: `push(...ids)` fails when there are very many. */
function refuse({ refusedReads }: State, ids: readonly number[]): void {
  for (const id of ids) refusedReads.push(id);
}

/**
 * Repeats the requests that the leader has not replied to for two heartbeats: they, or the replies, were lost. Called when
 * the leader is heard from. Asking twice does no harm.
 */
export function forwardAgain(state: State, leader: PeerId, now: number): void {
  for (const forwarded of state.forwarded) {
    if (now - forwarded.sentAt < 2 * state.options.heartbeatMs) continue;
    forwarded.sentAt = now;
    sendAfterSave(state, leader, { type: "ReadIndex", term: currentTerm(state), token: forwarded.token });
  }
}

/** Refuses the reads about which the leader was asked: as far as this peer knows, it no longer leads. */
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

// ---- rounds, and the lease that they give (dissertation 6.4.1)

/** Begins a round, and notes when. The noted time is never later than the first message of the round. */
export function beginRound(state: State): void {
  state.round++;
  const tooOld = state.clock - state.options.electionMs[0];
  const first = state.roundTimes.findIndex(({ at }) => at >= tooOld);
  if (first !== 0) state.roundTimes.splice(0, first < 0 ? state.roundTimes.length : first);
  state.roundTimes.push({ round: state.round, at: state.clock });
}

/** Notes that a follower has replied to a message of `round`, and so has heard from this leader since the round began. */
export function acknowledgeRound(state: State, progress: Progress, round: number): void {
  invariant(round <= state.round, () => `${progress.id} acknowledges round ${round}, of ${state.round} in this term`);
  if (progress.answeredRound(round) && state.waitingReads.length > 0) state.roundWanted = true;
  const at = state.roundTimes[round - (state.roundTimes[0]?.round ?? 0)]?.at;
  if (at !== undefined) progress.ackedAt = Math.max(progress.ackedAt, at);
  confirmReads(state);
}

/**
 * The index at which the leader may serve a read by its lease alone, or undefined if it holds none. A follower that
 * acknowledged a round grants no vote for the shortest election timeout after it heard of it, so nobody else can be elected
 * while a majority is bound like that. The lease ends by the clock alone: a thread that was suspended finds it over.
 */
export function leaseIndex(state: State, now: number): number | undefined {
  const { leaseMs = 0, id } = state.options;
  if (state.role !== "leader" || leaseMs <= 0 || !knowsCommit(state)) return undefined;
  const isBound = (voter: PeerId) => {
    const since = state.progress.get(voter)?.ackedAt ?? Number.NEGATIVE_INFINITY;
    return now >= since && now - since < leaseMs;
  };
  const holds = isQuorum(state.configuration.voters, (voter) => voter === id || isBound(voter));
  return holds ? state.commitIndex : undefined;
}
