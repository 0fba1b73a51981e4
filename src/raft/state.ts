import type { Fifo } from "../base/fifo.ts";
import type { Configurations } from "./configurations.ts";
import type { HardState, Outgoing, ReleasedRead, SnapshotChunk } from "./effects.ts";
import type { ElectionBackoff } from "./election-backoff.ts";
import type { Log } from "./log.ts";
import { type AppendEntriesReply, type Message, NO_ROUND, type PeerId } from "./message.ts";
import type { RaftOptions } from "./options.ts";
import type { Progress } from "./progress.ts";
import type { SnapshotInfo } from "./snapshot-info.ts";

/**
 * A peer's role. A pre-candidate checks that it could win an election before it increments its term (dissertation 9.6).
 */
export type Role = "follower" | "pre-candidate" | "candidate" | "leader";

/** A linearizable read that waits at the leader until a majority has acknowledged its round. */
export interface WaitingRead {
  /** The caller's id for a local read, or the token of a forwarded one. */
  readonly id: number;
  /** The follower that forwarded the read. Undefined for a local read. */
  readonly from: PeerId | undefined;
  /** The first round that began after the read arrived. */
  readonly round: number;
  /** The commit index when the read arrived. Undefined if the leader had not committed an entry of its term yet. */
  readonly index: number | undefined;
}

/** Reads that a follower forwarded to its leader in one ReadIndex request. */
export interface ForwardedReads {
  readonly token: number;
  readonly ids: readonly number[];
  sentAt: number;
}

/**
 * Reads a chunk of the snapshot whose last entry is `index`. Returns undefined once a newer snapshot has replaced it.
 * For a snapshot with 0 chunks it may also do so until it is ready, and is then asked again by the next `effects`.
 */
export type ChunkReader = (index: number, chunk: number) => Uint8Array | undefined;

/** A snapshot that a follower is receiving. */
interface IncomingSnapshot {
  readonly from: PeerId;
  /** The term in which it is being sent. */
  readonly term: number;
  readonly info: SnapshotInfo;
  nextChunk: number;
  /** The size of the chunks so far. */
  bytes: number;
}

/** See quiescence.ts. */
interface Quiescence {
  /** Whether this leader's heartbeats are quiescent, or the last one that this follower accepted was. */
  isQuiescent: boolean;
  /** Leaders: whether the heartbeat timer was postponed until the probe, and has not fired since. */
  isAsleep: boolean;
  /** Leaders: followers consent to the next sleep by acknowledging this round or a later one. */
  firstRound: number;
  /** Leaders: how many more ordinary heartbeats must precede a quiescent one. */
  awakeBeats: number;
}

/** The whole state of one peer (Figure 2). The modules of this folder share it; each implements some of the rules. */
export interface State {
  readonly options: RaftOptions;
  readonly configurations: Configurations;
  readonly log: Log;
  /** The latest complete snapshot. It covers all entries before the first one of the log. */
  snapshot: SnapshotInfo | undefined;
  readonly readChunk: ChunkReader;

  /** Current term and vote. Only `setTerm` and `vote` change them, and no message reveals them before they are saved. */
  hardState: HardState;
  /** Whether `hardState` differs from what is on disk. */
  hardStateChanged: boolean;

  /** The latest time that the caller passed in: a lower bound on the current time. */
  clock: number;

  role: Role;
  /** The leader of the current term, if known. */
  leader: PeerId | undefined;
  /** The leader's incarnation, so that a late report of an earlier incarnation's death is ignored. */
  leaderIncarnation: number;
  commitIndex: number;
  /** The last entry on this peer's disk. Later entries do not count as held by this peer (dissertation 10.2.1). */
  durableIndex: number;

  /** When the election timer fires. For a candidate, when the next attempt starts. */
  electionDeadline: number;
  readonly backoff: ElectionBackoff;
  /** When this peer last heard from a leader that it does not know to be dead (dissertation 4.2.3). */
  lastLeaderContact: number;
  /**
   * The peer grants no vote before this time, since a leader may hold a lease that it acknowledged before restarting.
   */
  noVoteBefore: number;
  readonly quiescence: Quiescence;

  /** Candidates: the voters that granted their vote. The candidate itself is added once its own vote is on disk. */
  granted: Set<PeerId>;
  /** Candidates: whether this campaign began with a TimeoutNow. */
  isTransferee: boolean;
  /** Candidates: when to resend the request to voters that have not granted their vote. */
  resendVotesAt: number;

  /** Whether the staged chunks belong to this peer's own next snapshot. */
  isBuilding: boolean;
  /** Followers: the snapshot that the leader is sending, and the next chunk expected. */
  incoming: IncomingSnapshot | undefined;

  /** Leaders: the replication progress of each follower. */
  progress: Map<PeerId, Progress>;
  /** Leaders: when the next heartbeat is due. */
  heartbeatAt: number;
  /** Leaders: when to send deferred entries and commit indexes; see deferral.ts. */
  deferredAt: number;
  /** Leaders: the number of the latest round. See `AppendEntries.round`. */
  round: number;
  /** Leaders: whether reads arrived that need a new round. */
  roundWanted: boolean;
  /** Leaders: reads in the order of their rounds. */
  readonly waitingReads: Fifo<WaitingRead>;
  /** Leaders: the start times of the most recent rounds, without gaps. Rounds too old for a lease are dropped. */
  roundTimes: { readonly round: number; readonly at: number }[];

  /** Leaders: the leadership transfer in progress, and when it is aborted (dissertation 3.10). */
  handover: { readonly to: PeerId; readonly deadline: number; isSent: boolean } | undefined;
  /** The latest term in which this peer has sent TimeoutNow. */
  timeoutNowTerm: number;

  /** Followers: reads that arrived since the last effects were taken. */
  unforwarded: number[];
  /** Followers: forwarded reads that the leader has not replied to. */
  forwarded: ForwardedReads[];
  nextToken: number;
  /** Followers: whether clients wait here for further entries, and whether the last AppendEntriesReply said so. */
  isWaiting: boolean;
  hasReportedWaiting: boolean;

  /** The latest incarnation seen of each peer. */
  readonly incarnations: Map<PeerId, number>;

  // Effects that the caller has not taken yet.
  before: Outgoing[];
  after: Outgoing[];
  chunks: SnapshotChunk[];
  /** A snapshot whose last chunk is staged, and which the next save makes current. */
  completed: SnapshotInfo | undefined;
  restore: SnapshotInfo | undefined;
  reads: ReleasedRead[];
  refusedReads: number[];
}

export function currentTerm(state: State): number {
  return state.hardState.currentTerm;
}

/** The voters of the latest configuration. */
export function votersOf(state: State): readonly PeerId[] {
  return state.configurations.latest.voters;
}

/** Whether this peer is one of them. */
export function isVoter(state: State): boolean {
  return votersOf(state).includes(state.options.id);
}

/** All voters but this peer. */
export function others(state: State): readonly PeerId[] {
  return votersOf(state).filter((voter) => voter !== state.options.id);
}

/** Leaders: the last entry known to be on the disk of a voter, this peer included (Figure 2, matchIndex). */
export function matchIndexOf(state: State, voter: PeerId): number {
  return voter === state.options.id ? state.durableIndex : (state.progress.get(voter)?.matchIndex ?? 0);
}

/** Queues a message that must not be sent until the next save is durable. */
export function sendAfterSave(state: State, to: PeerId, message: Message): void {
  state.after.push({ to, message });
}

/** Queues an AppendEntriesReply, which also says whether clients wait at this peer. */
export function replyToAppend(state: State, to: PeerId, reply: AppendEntriesReply): void {
  const { isWaiting } = state;
  state.hasReportedWaiting = isWaiting;
  sendAfterSave(state, to, isWaiting ? { ...reply, isWaiting } : reply);
}

/** Sends a rejection that refers to no request and no round. It only wakes the leader, and carries `isWaiting`. */
export function notifyLeader(state: State, leader: PeerId): void {
  const rejection = { round: NO_ROUND, success: false, prevLogIndex: 0, matchIndex: 0, conflictIndex: 0 };
  replyToAppend(state, leader, {
    type: "AppendEntriesReply",
    term: currentTerm(state),
    ...rejection,
    conflictTerm: -1,
  });
}

/** Sets a new random election timeout, so that peers rarely time out together (§5.2). */
export function resetElectionTimer(state: State, now: number): void {
  const [min, max] = state.backoff.timeoutMs;
  state.electionDeadline = now + min + state.options.random() * (max - min);
}
