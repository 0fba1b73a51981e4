import { invariant } from "../base/errors/errors.ts";
import { advanceCommit } from "./commit.ts";
import type { InstallSnapshot, InstallSnapshotReply, PeerId } from "./message.ts";
import type { Progress } from "./progress.ts";
import { acknowledgeRound } from "./reads.ts";
import { becomeFollower } from "./role.ts";
import { isStreamed, replacesStale, type SnapshotInfo } from "./snapshot-info.ts";
import { compactionIndex, type LogHold } from "./snapshot-tail.ts";
import { currentTerm, isLeader, type LeaderState, resetElectionTimer, type State, sendAfterSave } from "./state.ts";

/** The fraction of `maxMessageBytes` in a run of streamed chunks. Encoding them blocks the leader. */
const STREAMED_RUN_FRACTION = 1 / 4;

// ---- local snapshots (§7)

/**
 * Stages a chunk of the peer's own snapshot. The store stages one snapshot at a time, so the first chunk discards a
 * snapshot that the leader is sending, and vice versa.
 * @returns false if the leader's snapshot has displaced it, or another snapshot was completed in this step.
 */
export function stageChunk(state: State, number: number, data: Uint8Array): boolean {
  if (number === 0) {
    if (!mayBegin(state)) return false;
    state.incoming = undefined;
    state.isBuilding = true;
  }
  if (state.isBuilding) state.chunks.push({ number, data });
  return state.isBuilding;
}

/** Whether another snapshot may be staged. A save that completes one snapshot cannot also carry chunks of the next. */
function mayBegin(state: State): boolean {
  return state.completed === undefined;
}

/** Makes the staged chunks the current snapshot with the next save, and compacts the log. */
export function completeSnapshot(state: State, written: SnapshotInfo, now: number, hold?: LogHold): void {
  if (written.index === state.snapshot?.index) {
    // Its chunks stay staged until the next snapshot discards them.
    state.isBuilding = false;
    return;
  }
  // The latest configuration may be later than the snapshot, and uncommitted.
  const info = { ...written, configuration: state.configurations.at(written.index) };
  invariant(
    info.index <= state.commitIndex && info.index > (state.snapshot?.index ?? 0),
    () =>
      `a snapshot of ${info.index} after that of ${state.snapshot?.index ?? 0}, with ${state.commitIndex} committed`,
  );
  if (isStreamed(info)) {
    invariant(
      mayBegin(state) && state.chunks.length === 0,
      () => "a snapshot without chunks, while others are unsaved",
    );
    state.incoming = undefined;
  }
  state.configurations.compactedTo(info.index);
  state.isBuilding = false;
  state.snapshot = info;
  state.completed = info;
  state.log.compactTo(Math.max(0, compactionIndex(state, info, now, hold)));
}

// ---- the leader's side of InstallSnapshot (Figure 13)

/**
 * Sends the next run of chunks: at least one, and at most `maxMessageBytes`. The following run is sent when the
 * follower has acknowledged this one.
 * @returns whether anything was sent.
 */
export function sendChunks(state: LeaderState, progress: Progress): boolean {
  const pending = progress.pendingSnapshot;
  invariant(pending !== undefined, () => `no snapshot is being sent to ${progress.id}`);
  const { snapshot } = pending;
  let chunk = pending.nextChunk;
  let remaining = state.options.maxMessageBytes * (isStreamed(snapshot) ? STREAMED_RUN_FRACTION : 1);
  let size: number;
  do {
    const data = state.readChunk(snapshot.index, chunk);
    if (data === undefined) {
      // The snapshot was completed in this step. It can be read once it is saved.
      if (state.completed?.index === snapshot.index) return false;
      // A streamed snapshot is encoded on demand from a frozen view of the state, which the caller has yet to take.
      if (isStreamed(snapshot) && state.snapshot?.index === snapshot.index) return false;
      // A newer snapshot has replaced it, so start again with that one.
      invariant(
        state.snapshot !== undefined && state.snapshot.index > snapshot.index,
        () => `chunk ${chunk} of the snapshot of ${snapshot.index} is missing`,
      );
      progress.becomeSnapshot(state.snapshot);
      return sendChunks(state, progress);
    }
    state.before.push({ to: progress.id, message: installSnapshot(state, snapshot, chunk, data) });
    chunk++;
    // All chunks have the same size, except that the last may be smaller.
    size = data.byteLength;
    remaining -= size;
  } while ((isStreamed(snapshot) ? size > 0 : chunk < snapshot.chunks) && size <= remaining);
  // Resending a run to a follower that is merely slow would add to the load.
  const backoffMs = state.backoff.timeoutMs[1] - state.options.electionMs[1];
  progress.sentChunks(pending, chunk, 1 + Math.ceil(backoffMs / state.options.heartbeatMs));
  return true;
}

function installSnapshot(state: LeaderState, snapshot: SnapshotInfo, chunk: number, data: Uint8Array): InstallSnapshot {
  return {
    type: "InstallSnapshot",
    term: currentTerm(state),
    round: state.leadership.round,
    lastIncludedIndex: snapshot.index,
    lastIncludedTerm: snapshot.term,
    chunk,
    info: chunk === 0 ? snapshot : undefined,
    data,
  };
}

/** Handles a reply of the current term: the follower has installed the snapshot, or names the next chunk. */
export function onInstallSnapshotReply(state: State, from: PeerId, message: InstallSnapshotReply, now: number): void {
  const progress = state.leadership?.progress.get(from);
  if (!isLeader(state) || progress === undefined) return;
  progress.lastContact = now;
  acknowledgeRound(state, progress, message.round);
  if (message.installed) {
    if (replacesStale(message.lastIncludedIndex, progress.awaitedState)) progress.awaitedState = 0;
    // A follower whose state was stale may have acknowledged later entries already.
    progress.matched(Math.max(message.lastIncludedIndex, progress.state === "snapshot" ? progress.matchIndex : 0));
    advanceCommit(state, now);
  } else if (progress.pendingSnapshot?.snapshot.index === message.lastIncludedIndex) {
    progress.chunksAcknowledged(progress.pendingSnapshot, message.nextChunk);
  }
}

// ---- the follower's side

/** Handles an InstallSnapshot of the current term. Chunks are accepted in order; the reply names the next one expected. */
export function onInstallSnapshot(state: State, from: PeerId, message: InstallSnapshot, now: number): void {
  invariant(state.role !== "leader", () => `${from} and this peer both lead in term ${message.term}`);
  becomeFollower(state, message.term, from, now);
  resetElectionTimer(state, now);
  state.lastLeaderContact = now;

  const { lastIncludedIndex, lastIncludedTerm } = message;
  const wasInstalled = alreadyHas(state, lastIncludedIndex, lastIncludedTerm);
  if (!wasInstalled) receiveChunk(state, from, message);
  const installed = wasInstalled || alreadyHas(state, lastIncludedIndex, lastIncludedTerm);
  const reply: InstallSnapshotReply = {
    type: "InstallSnapshotReply",
    term: currentTerm(state),
    round: message.round,
    lastIncludedIndex,
    nextChunk: state.incoming?.nextChunk ?? 0,
    installed,
  };
  // Staged chunks do not survive a restart, so the reply need not wait for them to be durable. A reply that reveals a new
  // term must wait as always.
  if (installed || state.hardStateChanged) sendAfterSave(state, from, reply);
  else state.before.push({ to: from, message: reply });
}

/**
 * Stages a chunk if it is the next one expected, or the first of a newer snapshot. Two peers' snapshots at the same
 * index may differ byte for byte, so chunks from different leaders are never mixed. A chunk of an older snapshot from
 * the same leader must be a delayed message, since a leader never goes back to an older snapshot. A streamed
 * snapshot is not continued in a later term either: its leader may have restarted, and migrated its state.
 */
function receiveChunk(state: State, from: PeerId, message: InstallSnapshot): void {
  const { term, lastIncludedIndex, chunk, info, data } = message;
  if (!mayBegin(state)) return;
  if (isStreamed(state.incoming?.info) && state.incoming?.term !== term) state.incoming = undefined;
  const newest = state.incoming?.from === from ? state.incoming.info.index : 0;
  if (lastIncludedIndex < newest) return;
  if (lastIncludedIndex > newest) state.incoming = info && { from, term, info, nextChunk: 0, bytes: 0 };
  const { incoming } = state;
  if (incoming === undefined || incoming.nextChunk !== chunk) return;
  state.isBuilding = false;
  if (isStreamed(incoming.info) && data.byteLength === 0) {
    install(state, { ...incoming.info, chunks: chunk, bytes: incoming.bytes });
    return;
  }
  state.chunks.push({ number: chunk, data, of: incoming.info });
  incoming.nextChunk++;
  incoming.bytes += data.byteLength;
  if (incoming.nextChunk === incoming.info.chunks) install(state, incoming.info);
}

/**
 * Whether this peer has everything that the snapshot covers, applied or in its log (Figure 13, rule 6). The entries after it
 * must then be kept, and an old snapshot must not reset the state.
 */
function alreadyHas(state: State, lastIncludedIndex: number, lastIncludedTerm: number): boolean {
  if (replacesStale(lastIncludedIndex, state.awaitedState)) return false;
  if (lastIncludedIndex <= state.commitIndex) return true;
  if (state.log.termAt(lastIncludedIndex) !== lastIncludedTerm) return false;
  state.commitIndex = lastIncludedIndex;
  return true;
}

/** Restores the state machine from the snapshot, and discards a log that lacks its last entry (Figure 13, rules 6 to 8). */
function install(state: State, info: SnapshotInfo): void {
  state.incoming = undefined;
  state.snapshot = info;
  state.completed = info;
  state.restore = info;
  if (replacesStale(info.index, state.awaitedState)) state.awaitedState = 0;
  state.commitIndex = Math.max(state.commitIndex, info.index);
  if (state.log.termAt(info.index) === info.term) {
    state.configurations.compactedTo(info.index);
    return;
  }
  state.configurations.resetTo(info);
  state.log.resetTo(info);
  state.durableIndex = info.index;
}
