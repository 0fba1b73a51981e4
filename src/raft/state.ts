import type { Configurations } from "./configurations.ts";
import type { HardState, Outgoing, ReleasedRead, SnapshotChunk } from "./effects.ts";
import type { ElectionBackoff } from "./election-backoff.ts";
import type { Leadership } from "./leadership.ts";
import type { Log } from "./log.ts";
import { type AppendEntriesReply, type Message, NO_ROUND, type PeerId } from "./message.ts";
import type { ResolvedRaftOptions } from "./options.ts";
import type { SnapshotInfo } from "./snapshot-info.ts";

/**
 * A peer's role. A pre-candidate checks that it could win an election before it increments its term (dissertation 9.6).
 */
export type Role = "follower" | "pre-candidate" | "candidate" | "leader";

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

/** The whole state of one peer (Figure 2). The modules of this folder share it; each implements some of the rules. */
export interface State {
  readonly options: ResolvedRaftOptions;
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
  /** Whether this leader's heartbeats announce that the idle cluster sleeps, or the last that this follower accepted did. */
  isQuiescent: boolean;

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
  /** The option `minStateIndex` while this peer's state is stale, and otherwise 0; see stale-state.ts. */
  awaitedState: number;

  /** What only a leader has. Undefined in the other roles. */
  leadership: Leadership | undefined;

  /** Followers: reads that arrived since the last effects were taken. */
  unforwarded: number[];
  /** Followers: forwarded reads that the leader has not replied to. */
  forwarded: ForwardedReads[];
  /** The token of the next ReadIndex. Undefined without an incarnation, which keeps it from repeating an earlier one. */
  nextToken: number | undefined;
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

/** The state of a leader. A function that takes it must not be called once `becomeFollower` has run. */
export interface LeaderState extends State {
  leadership: Leadership;
}

/** Whether this peer leads, and so has a `leadership`. */
export function isLeader(state: State): state is LeaderState {
  return state.role === "leader";
}

export function currentTerm(state: State): number {
  return state.hardState.currentTerm;
}

/** The voters of the latest configuration. */
export function votersOf(state: State): readonly PeerId[] {
  return state.configurations.latest.voters;
}

/** Whether this peer is a voter of the latest configuration. */
export function isVoter(state: State): boolean {
  return votersOf(state).includes(state.options.id);
}

/** All voters but this peer. */
export function others(state: State): readonly PeerId[] {
  return votersOf(state).filter((voter) => voter !== state.options.id);
}

/** The last entry known to be on the disk of a voter, this peer included (Figure 2, matchIndex). */
export function matchIndexOf(state: LeaderState, voter: PeerId): number {
  return voter === state.options.id ? state.durableIndex : (state.leadership.progress.get(voter)?.matchIndex ?? 0);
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
