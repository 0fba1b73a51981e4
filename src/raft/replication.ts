import { invariant } from "../base/errors/errors.ts";
import { advanceCommit } from "./commit.ts";
import { membersOf } from "./configurations.ts";
import { isSpare } from "./deferral.ts";
import { type Batch, sliceBatch } from "./entry.ts";
import type { AppendEntries, AppendEntriesReply, PeerId } from "./message.ts";
import { Progress } from "./progress.ts";
import { afterReply, beforeHeartbeat, followQuiescence, sleepIfAgreed } from "./quiescence.ts";
import { isQuorum } from "./quorum.ts";
import { acknowledgeRound, beginRound, knowsCommit, resendForwarded } from "./reads.ts";
import { becomeFollower } from "./role.ts";
import { sendChunks } from "./snapshot.ts";
import { hasAwaitedSnapshot, isStale } from "./stale-state.ts";
import type { LeaderState, State } from "./state.ts";
import { currentTerm, isLeader, replyToAppend, resetElectionTimer, votersOf } from "./state.ts";

// ---- the leader's side

/** Gives the leader a `Progress` for each other member of its latest configuration. Existing members keep theirs. */
export function trackMembers(state: LeaderState, now: number): void {
  const { options, log, incarnations, leadership } = state;
  const before = leadership.progress;
  leadership.progress = new Map();
  for (const id of membersOf(state.configurations.latest)) {
    if (id === options.id) continue;
    const progress = before.get(id) ?? new Progress(id, log.lastIndex + 1, now);
    progress.incarnation = incarnations.get(id) ?? 0;
    leadership.progress.set(id, progress);
  }
}

/** Whether the leader has heard from a majority, itself included, within the last `withinMs`. */
export function hasQuorumContact(state: LeaderState, now: number, withinMs: number): boolean {
  const { progress } = state.leadership;
  return isQuorum(
    votersOf(state),
    (id) => id === state.options.id || (progress.get(id)?.silentMs(now) ?? Number.POSITIVE_INFINITY) <= withinMs,
  );
}

/** Begins a round with a heartbeat: an AppendEntries to every follower, with entries if its window allows. */
function broadcast(state: LeaderState, isQuiet: (follower: Progress) => boolean): void {
  beginRound(state);
  for (const progress of state.leadership.progress.values()) {
    if (!sendEntries(state, progress)) sendAppend(state, progress, [], isQuiet(progress));
  }
}

/** Begins a round for reads. Skips followers with many unacknowledged rounds, so as not to flood a stalled one. */
export function broadcastReadRound(state: LeaderState): void {
  beginRound(state);
  for (const progress of state.leadership.progress.values()) {
    if (sendEntries(state, progress)) continue;
    if (progress.tryOpenRound(state.leadership.round)) sendAppend(state, progress, []);
  }
}

/**
 * A heartbeat requires a reply if the follower's last reply is older than this fraction of the maximum election
 * timeout.
 */
const QUIET_FRACTION = 0.5;

/** Whether neither a heartbeat nor its reply would carry new information. */
function canBeQuiet(state: LeaderState, progress: Progress, now: number): boolean {
  const { log, commitIndex, leadership, options } = state;
  return (
    !state.isQuiescent &&
    progress.state === "replicate" &&
    progress.matchIndex === log.lastIndex &&
    progress.sentCommit === commitIndex &&
    leadership.waitingReads.length === 0 &&
    now - progress.lastContact < options.electionMs[1] * QUIET_FRACTION
  );
}

/**
 * Sends a heartbeat when the leader's timer fires. A leader that has not heard from a majority for the maximum election
 * timeout steps down instead (CheckQuorum, dissertation 6.2). Read rounds do not reset the timer; otherwise a
 * partitioned leader would keep its role for as long as reads arrive.
 */
export function heartbeat(state: LeaderState, now: number): void {
  const { leadership } = state;
  beforeHeartbeat(state, now);
  // The timeout stays as it is during a leadership transfer, whose deadline was derived from it.
  if (leadership.leaderTransfer === undefined) state.backoff.adjust(now, (ms) => hasQuorumContact(state, now, ms));
  const [, maxTimeout] = state.backoff.timeoutMs;
  if (!hasQuorumContact(state, now, maxTimeout)) {
    becomeFollower(state, currentTerm(state), undefined, now);
    return;
  }
  leadership.heartbeatAt = now + state.options.heartbeatMs;
  for (const progress of leadership.progress.values()) {
    // No window limits repeated probes and chunks, so the backoff must not prolong them.
    const limitMs = progress.state === "replicate" ? maxTimeout : state.options.electionMs[1];
    progress.heartbeat(progress.silentMs(now) > limitMs);
  }
  broadcast(state, (progress) => canBeQuiet(state, progress, now));
  sleepIfAgreed(state, now);
}

/**
 * Sends each follower the entries that it is missing, as far as its window allows. Runs once per step, so that entries
 * are batched. With `majorityFirstMs`, entries are deferred for followers that are not needed to commit them.
 */
export function replicate(state: LeaderState): void {
  const { clock, log, leadership } = state;
  const { majorityFirstMs = 0 } = state.options;
  let hasDeferred = false;
  for (const progress of leadership.progress.values()) {
    const mayBeBehind =
      progress.state !== "replicate" || progress.nextIndex <= log.lastIndex || progress.awaitedState > 0;
    if (mayBeBehind && majorityFirstMs > 0 && isSpare(state, progress)) {
      hasDeferred = true;
      leadership.deferredAt = Math.min(leadership.deferredAt, clock + majorityFirstMs);
    } else if (mayBeBehind) sendEntries(state, progress);
    hasDeferred ||= needsCommitIndex(state, progress);
  }
  if (!hasDeferred) leadership.deferredAt = Number.POSITIVE_INFINITY;
}

/** Sends the deferred entries, and the commit index to followers that no other message has carried it to. */
export function sendDeferred(state: LeaderState): void {
  state.leadership.deferredAt = Number.POSITIVE_INFINITY;
  for (const progress of state.leadership.progress.values()) {
    if (!sendEntries(state, progress) && needsCommitIndex(state, progress)) sendAppend(state, progress, []);
  }
}

function needsCommitIndex(state: State, progress: Progress): boolean {
  return progress.state === "replicate" && progress.sentCommit < state.commitIndex;
}

/**
 * The fraction of a follower's window available for entries that are no longer in memory. Reading them from the store
 * blocks the leader, and with it all other followers and clients.
 */
const STORED_FRACTION = 1 / 4;

/** Sends a follower entries, or chunks of the snapshot if its next entry was compacted. @returns whether anything was sent. */
function sendEntries(state: LeaderState, progress: Progress): boolean {
  const { log, options } = state;
  const isLearner = !votersOf(state).includes(progress.id);
  // A new peer's entry 1 is committed and cannot be overwritten. If this log has another, only a snapshot replaces it.
  const hasOtherStart = progress.nextIndex === 1 && !log.beginsAsNew;
  if (hasOtherStart && state.snapshot === undefined) return false;
  // An empty learner begins with the snapshot even if the log is complete. The state machine's code may have changed
  // since, and replaying the earlier commands with it would give another state.
  const isEmpty = isLearner && progress.nextIndex <= Math.min(2, state.snapshot?.index ?? 0);
  const needsState = hasOtherStart || isEmpty || hasAwaitedSnapshot(state, progress);
  if (progress.state !== "snapshot" && (needsState || log.termAt(progress.nextIndex - 1) === undefined)) {
    invariant(
      state.snapshot !== undefined,
      () => `entry ${progress.nextIndex - 1} was compacted, but there is no snapshot`,
    );
    progress.becomeSnapshot(state.snapshot);
  }
  if (progress.state === "snapshot")
    return !isStale(state) && progress.hasCapacity(1, 1) && sendChunks(state, progress);
  // A voter with an open promotion from an earlier term needs the learner's vote. If only the learner had an entry of
  // this term, it would refuse that vote and not campaign either, and no peer could succeed this leader.
  if (isLearner && !knowsCommit(state)) return false;
  let hasSent = false;
  while (progress.nextIndex <= log.lastIndex) {
    const fraction = log.isCached(progress.nextIndex) ? 1 : STORED_FRACTION;
    if (!progress.hasCapacity(options.maxInflightMessages, fraction * options.maxInflightBytes)) break;
    const batches = log.readSequential(progress.nextIndex, log.lastIndex, fraction * options.maxMessageBytes);
    const last = batches.at(-1);
    invariant(last !== undefined, () => `entry ${progress.nextIndex} cannot be read`);
    sendAppend(state, progress, batches);
    progress.sent(
      last.lastIndex,
      batches.reduce((sum, batch) => sum + batch.bytes.byteLength, 0),
    );
    hasSent = true;
  }
  return hasSent;
}

function sendAppend(state: LeaderState, progress: Progress, batches: readonly Batch[], isQuiet = false): void {
  // A follower that is receiving a snapshot also gets heartbeats. It rejects them, and `isCurrentRejection` ignores
  // that.
  const prevLogIndex = progress.state === "snapshot" ? state.log.lastIndex : progress.nextIndex - 1;
  const prevLogTerm = state.log.termAt(prevLogIndex);
  invariant(
    prevLogTerm !== undefined,
    () => `the log has no entry ${prevLogIndex} to precede what ${progress.id} needs`,
  );
  progress.sentCommit = state.commitIndex;
  let message: AppendEntries = {
    type: "AppendEntries",
    term: currentTerm(state),
    prevLogIndex,
    prevLogTerm,
    leaderCommit: state.commitIndex,
    round: state.leadership.round,
    isQuiet,
    batches,
  };
  if (state.backoff.level > 0) message = { ...message, backoff: state.backoff.level };
  const isQuiescent = state.isQuiescent && prevLogIndex === state.log.lastIndex;
  // The leader's term and its own vote were durable before it was elected, so this need not wait for the next save.
  state.before.push({ to: progress.id, message: isQuiescent ? { ...message, isQuiescent } : message });
}

/** Handles a reply of the current term: advances the follower's progress, or backtracks after a rejection. */
export function onAppendEntriesReply(state: State, from: PeerId, message: AppendEntriesReply, now: number): void {
  // This peer has stepped down for lack of replies, but they were only late.
  if (state.role !== "leader" && message.success) state.backoff.stalled(now);
  const progress = state.leadership?.progress.get(from);
  if (!isLeader(state) || progress === undefined) return;
  progress.lastContact = now;
  acknowledgeRound(state, progress, message.round);
  if (message.success) {
    const { matchIndex } = message;
    const { lastIndex } = state.log;
    invariant(
      matchIndex <= lastIndex,
      () => `${from} acknowledges entry ${matchIndex} of a log that ends at ${lastIndex}`,
    );
    progress.awaitedState = message.conflictIndex;
    progress.matched(matchIndex);
    progress.measureLap(lastIndex, now);
    advanceCommit(state, now);
  } else if (isCurrentRejection(progress, message)) {
    progress.becomeProbe(backtrack(state, message));
  }
  // A client that has just begun to wait may need entries that were deferred for long.
  if (message.isWaiting && !progress.isWaiting && progress.nextIndex <= state.commitIndex) sendEntries(state, progress);
  progress.isWaiting = message.isWaiting === true;
  afterReply(state, message, now);
}

/**
 * Whether a rejection refers to the leader's current guess. Delayed and duplicate rejections do not, and are ignored.
 */
function isCurrentRejection(progress: Progress, message: AppendEntriesReply): boolean {
  if (progress.state === "snapshot") return false;
  if (message.prevLogIndex <= progress.matchIndex) return false;
  if (progress.state === "probe") return message.prevLogIndex === progress.nextIndex - 1;
  return message.prevLogIndex < progress.nextIndex;
}

/** The index to try next after a rejection: it skips a whole term at a time instead of one entry (end of §5.3). */
function backtrack(state: State, message: AppendEntriesReply): number {
  const ours = message.conflictTerm < 0 ? undefined : state.log.lastIndexOfTerm(message.conflictTerm);
  const next = ours === undefined ? message.conflictIndex : ours + 1;
  return Math.max(1, Math.min(next, message.prevLogIndex));
}

/** Handles lost messages to a follower: probes again from the last entry that it is known to have. */
export function unreachable(state: State, peer: PeerId): void {
  const progress = state.leadership?.progress.get(peer);
  if (progress?.state === "replicate") progress.lost();
}

// ---- the follower's side

/** Handles an AppendEntries of the current term. A term has at most one leader (§5.2), so the sender is the leader. */
export function onAppendEntries(state: State, from: PeerId, message: AppendEntries, now: number): void {
  invariant(state.role !== "leader", () => `${from} and this peer both lead in term ${message.term}`);
  state.backoff.follow(message.backoff ?? 0, now);
  becomeFollower(state, message.term, from, now);
  resetElectionTimer(state, now);
  state.lastLeaderContact = now;
  resendForwarded(state, from, now);

  const { log } = state;
  const { prevLogIndex } = message;
  const ourTerm = log.termAt(prevLogIndex);
  // Entries before the log's first one were committed and compacted, so they match. Entries after its last one do not.
  if (ourTerm === undefined ? prevLogIndex > log.lastIndex : ourTerm !== message.prevLogTerm) {
    const conflictIndex = ourTerm === undefined ? log.lastIndex + 1 : log.firstIndexOfTermAt(prevLogIndex);
    rejectAppend(state, from, message, conflictIndex, ourTerm ?? -1);
    return;
  }
  for (const batch of message.batches) appendMissing(state, batch);
  const matchIndex = message.batches.at(-1)?.lastIndex ?? prevLogIndex;
  // Commit only as far as this message proves that the logs match: later entries in this log may conflict (§5.3).
  state.commitIndex = Math.max(state.commitIndex, Math.min(message.leaderCommit, matchIndex));
  followQuiescence(state, message);
  if (message.isQuiet) return;
  replyToAppend(state, from, {
    type: "AppendEntriesReply",
    term: currentTerm(state),
    round: message.round,
    success: true,
    prevLogIndex,
    matchIndex,
    conflictIndex: state.awaitedState,
    conflictTerm: -1,
  });
}

/** Rejects an AppendEntries, because the logs do not match at `prevLogIndex` or because a later term has begun. */
export function rejectAppend(
  state: State,
  from: PeerId,
  { round, prevLogIndex }: AppendEntries,
  conflictIndex: number,
  conflictTerm: number,
): void {
  replyToAppend(state, from, {
    type: "AppendEntriesReply",
    term: currentTerm(state),
    round,
    success: false,
    prevLogIndex,
    matchIndex: 0,
    conflictIndex,
    conflictTerm,
  });
}

/**
 * Appends the entries that this log lacks (Figure 2, AppendEntries rules 3 and 4). Only an entry that conflicts with the
 * leader's truncates the log: a delayed message must not remove entries that a later one has appended.
 */
function appendMissing(state: State, batch: Batch): void {
  const { log } = state;
  const conflict = log.findConflict(batch);
  if (conflict === undefined) return;
  if (conflict <= log.lastIndex) {
    invariant(
      conflict > state.commitIndex,
      () => `entry ${conflict} is committed, but the leader of term ${currentTerm(state)} has a conflicting entry`,
    );
    log.truncateFrom(conflict);
    state.configurations.truncatedFrom(conflict);
    state.durableIndex = Math.min(state.durableIndex, log.lastIndex);
  }
  const missing = sliceBatch(batch, conflict, batch.lastIndex);
  log.appendReceived(missing);
  state.configurations.appended(missing);
}
