import type { Progress } from "./progress.ts";
import { isQuorum } from "./quorum.ts";
import { type LeaderState, notifyLeader, type State } from "./state.ts";

/*
 * A leader defers the messages that no commit needs: the entries for spare followers, and a new commit index. One timer,
 * `Leadership.deferredAt`, sends them all, unless a heartbeat or a round for reads has carried them first. The peers
 * usually share cores and a disk, so a lone put waits a sixth longer if its entry goes to all followers at once.
 *
 * Invariant: deferral only delays messages, and never beyond the next heartbeat. Raft's safety does not depend on it.
 */

/**
 * Whether the voters ahead of this follower form a majority without it (§5.3). If they are slow, it is sent the entries
 * after `majorityFirstMs` and overtakes them by replying. Ties are broken in the order of the voters, in which they
 * also campaign when the leader dies, so that the first candidate is likely to have every committed entry.
 */
export function isSpare({ configurations, options, leadership }: LeaderState, follower: Progress): boolean {
  if (follower.state !== "replicate" || follower.id === leadership.leaderTransfer?.to) return false;
  const { voters } = configurations.latest;
  return isQuorum(voters, (voter) => {
    const other = leadership.progress.get(voter);
    if (other?.state !== "replicate") return voter === options.id;
    if (other.matchIndex !== follower.matchIndex) return other.matchIndex > follower.matchIndex;
    return voters.indexOf(voter) < voters.indexOf(follower.id);
  });
}

/**
 * Restarts the timer if the whole log is committed, and no follower lags by `maxDeferredBytes`. Called before each
 * proposal and after each commit, so the timer fires only if a commit is slow or the commands pause. After a pause,
 * every follower is thus up to date, and can win an election.
 */
export function extendDeferral(state: LeaderState, until: number): void {
  if (!state.options.maxDeferredBytes || state.commitIndex < state.log.lastIndex) return;
  for (const follower of state.leadership.progress.values()) if (!mayLag(state, follower)) return;
  state.leadership.deferredAt = until;
}

/** A follower must stay within the entries that a snapshot leaves in the log, or it would need that snapshot. */
function mayLag({ log, options }: State, { state, isWaiting, nextIndex }: Progress): boolean {
  if (state !== "replicate") return true;
  if (isWaiting) return false;
  if (nextIndex > log.lastIndex) return true;
  if (log.lastIndex - nextIndex + 1 >= options.snapshotTail || !log.isCached(nextIndex)) return false;
  return log.positionAfter(log.lastIndex) - log.positionAfter(nextIndex - 1) < (options.maxDeferredBytes ?? 0);
}

/**
 * Records whether clients wait at this peer. Every reply carries that, but the next one may be a heartbeat away. A
 * quiescent follower need not hurry, since its leader wakes with a heartbeat.
 */
export function setWaiting(state: State, isWaiting: boolean): void {
  if (!state.options.maxDeferredBytes) return;
  state.isWaiting = isWaiting;
  if (!isWaiting || state.hasReportedWaiting || state.isQuiescent) return;
  if (state.role === "follower" && state.leader !== undefined) notifyLeader(state, state.leader);
}
