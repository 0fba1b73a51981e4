import type { Batch } from "./entry.ts";
import type { SnapshotInfo } from "./snapshot-info.ts";

/** The name of a peer, unique in its cluster. */
export type PeerId = string;

/** Asks whether the receiver would vote for the sender in `term`. The receiver's state does not change (dissertation 9.6). */
export interface PreVote {
  readonly type: "PreVote";
  /** The term in which the sender would campaign: its current term plus one. */
  readonly term: number;
  readonly lastLogIndex: number;
  readonly lastLogTerm: number;
}

/** The reply to {@link PreVote}. */
export interface PreVoteReply {
  readonly type: "PreVoteReply";
  /** The responder's current term, so that a sender in an older term can catch up. */
  readonly term: number;
  /** The term of the request. */
  readonly proposedTerm: number;
  readonly voteGranted: boolean;
}

/** RequestVote RPC (Figure 2). The sender of the message is the candidate. */
export interface RequestVote {
  readonly type: "RequestVote";
  readonly term: number;
  readonly lastLogIndex: number;
  readonly lastLogTerm: number;
  /** Whether the leader of the previous term has asked for this campaign, so that voters override leader stickiness. */
  readonly isTransfer?: boolean;
}

/** The reply to {@link RequestVote}. */
export interface RequestVoteReply {
  readonly type: "RequestVoteReply";
  readonly term: number;
  readonly voteGranted: boolean;
}

/** AppendEntries RPC (Figure 2). One without entries is a heartbeat. */
export interface AppendEntries {
  readonly type: "AppendEntries";
  readonly term: number;
  readonly prevLogIndex: number;
  readonly prevLogTerm: number;
  readonly leaderCommit: number;
  /**
   * The leader's heartbeat round, counted from 1 in each term. The reply echoes it, which proves that the follower
   * replied after the round began. Linearizable reads and leases depend on this (§8).
   */
  readonly round: number;
  /** Whether this heartbeat carries no new information. A follower does not reply to a quiet heartbeat. */
  readonly isQuiet: boolean;
  /** Whether the next heartbeat may be as late as `RaftOptions.probeMs`. A quiescent heartbeat is never quiet. */
  readonly isQuiescent?: boolean;
  /** How many times the leader has doubled the election timeout; see `RaftOptions.maxElectionBackoff`. Absent for 0. */
  readonly backoff?: number;
  /** The entries after `prevLogIndex`, in consecutive batches. */
  readonly batches: readonly Batch[];
}

/**
 * The `round` of a reply that rejects a request from an earlier term. The sender of that request may become leader
 * again, in the term of the reply, and restart its rounds from 1. A round number from the earlier term would then
 * confirm reads that arrived long after it.
 */
export const NO_ROUND = 0;

/** The reply to {@link AppendEntries}. */
export interface AppendEntriesReply {
  readonly type: "AppendEntriesReply";
  readonly term: number;
  /** The round of the request, or {@link NO_ROUND} if the request was of an earlier term. */
  readonly round: number;
  readonly success: boolean;
  /** The `prevLogIndex` of the request. */
  readonly prevLogIndex: number;
  /** On success, the last entry that the request proved to match. All entries up to it are on the follower's disk. */
  readonly matchIndex: number;
  /**
   * On failure, a hint where the leader should probe next (end of §5.3): the first entry of `conflictTerm` in the
   * follower's log, or the index after its last entry if the log is too short. On success 0, unless the follower's state
   * is stale: it then awaits a snapshot that includes this entry.
   */
  readonly conflictIndex: number;
  /** On failure, the term of the follower's entry at `prevLogIndex`, or -1 if it has no such entry. */
  readonly conflictTerm: number;
  /** Whether clients wait at the follower for further entries; see `Raft.setWaiting`. Absent for false. */
  readonly isWaiting?: boolean;
}

/**
 * InstallSnapshot RPC (Figure 13). Chunks are numbered instead of addressed by byte offset, since stores keep them as
 * written.
 */
export interface InstallSnapshot {
  readonly type: "InstallSnapshot";
  readonly term: number;
  /** As in {@link AppendEntries}. */
  readonly round: number;
  readonly lastIncludedIndex: number;
  readonly lastIncludedTerm: number;
  /** The number of this chunk, from 0. */
  readonly chunk: number;
  /** Describes the whole snapshot. Sent with chunk 0 only. */
  readonly info: SnapshotInfo | undefined;
  readonly data: Uint8Array;
}

/** The reply to {@link InstallSnapshot}. */
export interface InstallSnapshotReply {
  readonly type: "InstallSnapshotReply";
  readonly term: number;
  /** As in {@link AppendEntriesReply}. */
  readonly round: number;
  readonly lastIncludedIndex: number;
  /** The next chunk that the follower needs. */
  readonly nextChunk: number;
  /** Whether the follower has everything up to `lastIncludedIndex` on disk, from this snapshot or from its log. */
  readonly installed: boolean;
}

/** Requests from the leader an index at which the sender may serve its clients' reads (dissertation 6.4). */
export interface ReadIndex {
  readonly type: "ReadIndex";
  readonly term: number;
  /** Identifies the request. A peer never reuses a token, even after a restart. */
  readonly token: number;
}

/** The reply to {@link ReadIndex}. */
export interface ReadIndexReply {
  readonly type: "ReadIndexReply";
  readonly term: number;
  /** The token of the request. */
  readonly token: number;
  /** Whether the responder was still the leader after the request arrived. */
  readonly granted: boolean;
  /** If granted, the leader's commit index when the request arrived. */
  readonly index: number;
}

/** Tells a follower that has the leader's whole log to campaign at once (dissertation 3.10). It has no reply. */
export interface TimeoutNow {
  readonly type: "TimeoutNow";
  readonly term: number;
}

/** Every message that peers send to each other. */
export type Message =
  | PreVote
  | PreVoteReply
  | RequestVote
  | RequestVoteReply
  | AppendEntries
  | AppendEntriesReply
  | InstallSnapshot
  | InstallSnapshotReply
  | ReadIndex
  | ReadIndexReply
  | TimeoutNow;

/** The value of a message's `type`. */
export type MessageType = Message["type"];
