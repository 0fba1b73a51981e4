import { isMajorityOf } from "./configuration.ts";
import { type Entry, PlainLog } from "./plain-log.ts";
import type { Bytes, Configuration, Message, Role, Save, Snapshot, Start, VoteRequest } from "./trace.ts";

/** What is on disk, and so what an incarnation leaves to the next (Figure 2, persistent state). */
export interface Durable {
  currentTerm: number;
  votedFor: string | undefined;
  log: PlainLog;
  snapshot: Snapshot | undefined;
}

/** What a server knows as leader of a term (Figure 2, volatile state on leaders). It is kept for a while afterwards. */
export interface Leadership {
  readonly term: number;
  /** The server's log. After the leadership: a copy of the log as it was at the end. */
  log: PlainLog;
  commitIndex: number;
  readonly matchIndex: Map<string, number>;
  /** The latest round that each follower has acknowledged. */
  readonly ackedRound: Map<string, number>;
  /** For each round, the latest time at which it can first have been sent. */
  readonly sentRounds: { readonly round: number; readonly at: number }[];
  /** The configurations that it has used since effects were last taken. Each may have confirmed reads. */
  configurations: Configuration[];
  /** Until when a leadership transfer lasts at least. Undefined unless one has begun since the last entry was appended. */
  transferUntil: number | undefined;
  /** Whether it has sent TimeoutNow. */
  hasSentTimeoutNow: boolean;
}

/** A read that the leader has not released yet. */
export interface PendingRead {
  /** The server whose client reads: the leader itself, or a follower. */
  readonly from: string;
  /** The number of the read, or its token if it is a follower's. */
  readonly id: number;
  /** The leader may release the read only after a majority has acknowledged a later round than this one. */
  readonly round: number;
  /** The commit index when the read arrived. */
  readonly minIndex: number;
  readonly term: number;
}

/** A reply that the server may send, since it has received a request. */
export interface Owed {
  readonly to: string;
  readonly type: Message["type"];
  /** Identifies the request. Only for replies that may overtake others. */
  readonly about?: string;
  /** @throws Forbidden if this is not a correct reply to the request. */
  readonly check: (reply: Message) => void;
}

/** One server of the specification, with all that is needed to check its next step. */
export class Server {
  readonly id: string;
  readonly electionMs: readonly [number, number];
  /** The longest election timeout, with all the backoff that the options allow. */
  readonly #maxTimeoutMs: number;
  readonly leaseMs: number;

  // Figure 2, persistent state, and the part of it that is on disk.
  currentTerm: number;
  votedFor: string | undefined;
  readonly log: PlainLog;
  durable: Durable;
  /** The first index from which the log may differ from that on disk. */
  dirtyFrom = Number.POSITIVE_INFINITY;
  /** The save in flight: issued, and not yet reported as durable. */
  saving: Save | undefined;

  // Figure 2, volatile state.
  role: Role = "follower";
  commitIndex: number;
  leader: string | undefined;
  leadership: Leadership | undefined;
  /** The leaderships that ended since effects were last taken. Their messages may still be sent. */
  ended: Leadership[] = [];
  /**
   * The peers that granted a pre-vote for the next term, with the times when it arrived. Includes the server itself.
   */
  preVotes = new Map<string, number>();
  votesGranted = new Set<string>();
  /** On candidates: whether a TimeoutNow began the campaign. */
  isInvited = false;

  // Refinements.
  snapshot: Snapshot | undefined;
  readonly incarnations = new Map<string, number>();
  /** The latest time in the record so far. */
  clock: number;
  lastLeaderContact = Number.NEGATIVE_INFINITY;
  /** The incarnation of the leader at that contact. The death of an earlier one changes nothing. */
  leaderIncarnation = 0;
  /** The server must not vote before this time, since it may have been in contact with a leader before a restart. */
  readonly noVoteBefore: number;
  /** The vote requests that the server may send: those of its roles since effects were last taken. */
  asked: VoteRequest[] = [];
  /** The replies that the server may send, in the order of the requests. */
  owed: Owed[] = [];
  pendingReads: PendingRead[] = [];
  /** How often effects were taken. */
  iteration = 0;
  /** On followers: the reads of their own clients, with the iterations in which they arrived. */
  readonly forwardedReads = new Map<number, number>();
  /** On followers: the ReadIndex requests by token, with the iterations in which they were sent, and the replies. */
  readonly forwarded = new Map<number, { readonly iteration: number; index: number | undefined }>();

  // Snapshots that are being received or saved.
  /** The chunks that were received, by sender and index of the snapshot. */
  readonly received = new Map<
    string,
    { readonly term: number; info: Snapshot | undefined; readonly chunks: Map<number, Bytes> }
  >();
  /** The entry that a snapshot must include to replace a stale state. Infinity if the state is not stale. */
  awaitedState: number;
  /** Completes such a snapshot if the log holds its last entry. Only a save shows that it was installed. */
  replaceState: (() => void) | undefined;
  /** The chunks that were saved, and belong to no complete snapshot yet. */
  aside: Bytes[] = [];
  /**
   * A snapshot that is complete, but not saved yet. `chunks` are those that were received; undefined if it is the
   * server's own.
   */
  completed: { readonly info: Snapshot; readonly chunks: ReadonlyMap<number, Bytes> | undefined } | undefined;

  /**
   * @param log the log that the previous incarnation left. Without it, only the terms of the stored entries are known.
   */
  constructor(start: Start, log = PlainLog.stored(start)) {
    const { options, stored, now } = start;
    this.id = options.id;
    this.electionMs = options.electionMs;
    this.#maxTimeoutMs = options.electionMs[1] * 2 ** (options.maxElectionBackoff ?? 0);
    this.leaseMs = options.leaseMs ?? 0;
    this.currentTerm = stored.hardState.currentTerm;
    this.votedFor = stored.hardState.votedFor;
    this.log = log;
    this.snapshot = stored.snapshot;
    this.durable = { ...stored.hardState, log: log.copy(), snapshot: stored.snapshot };
    // Entry 1, the configuration, is in all logs from the beginning, and so it is committed.
    this.commitIndex = Math.max(stored.snapshot?.index ?? 1, stored.applied?.index ?? 0);
    const { minStateIndex = 0 } = options;
    const stateIndex = Math.max(stored.snapshot?.index ?? 0, stored.applied?.index ?? 0);
    this.awaitedState = stateIndex < minStateIndex ? minStateIndex : Number.POSITIVE_INFINITY;
    this.clock = now;
    this.noVoteBefore = stored.used && !options.coldStart ? now + options.electionMs[0] : Number.NEGATIVE_INFINITY;
  }

  /** Whether these servers are a majority in the latest configuration. */
  isMajority(servers: Iterable<string>): boolean {
    return isMajorityOf(this.log.configuration, servers);
  }

  get isVoter(): boolean {
    return this.log.configuration.voters.includes(this.id);
  }

  /** Whether the server knows that its latest configuration is committed. */
  get isSettled(): boolean {
    return this.log.configurationAt(this.log.lastIndex).index <= this.commitIndex;
  }

  append(entry: Entry): void {
    this.log.append(entry);
    this.dirtyFrom = Math.min(this.dirtyFrom, this.log.lastIndex);
  }

  truncateFrom(index: number): void {
    this.log.truncateFrom(index);
    this.dirtyFrom = Math.min(this.dirtyFrom, index);
  }

  /** Whether a log with this last entry is at least as up to date as the server's own (§5.4.1). */
  isUpToDate(lastLogIndex: number, lastLogTerm: number): boolean {
    const { lastTerm, lastIndex } = this.log;
    return lastLogTerm > lastTerm || (lastLogTerm === lastTerm && lastLogIndex >= lastIndex);
  }

  /** The leader of the server's term has sent entries or a snapshot. */
  heardLeader(leader: string, now: number): void {
    this.lastLeaderContact = now;
    this.leaderIncarnation = this.incarnations.get(leader) ?? 0;
  }

  /**
   * Removes old pre-votes, when the server has checked its timers. They last no longer than an attempt to be elected:
   * for the longest election timeout.
   */
  endPreVotes(now: number): void {
    for (const [from, at] of this.preVotes) if (now - at >= this.#maxTimeoutMs) this.preVotes.delete(from);
  }

  /**
   * Leader stickiness: whether the server must not vote, because it has heard from a leader recently, or may have
   * before a restart (dissertation 4.2.3).
   */
  hasCurrentLeader(now: number): boolean {
    return now < this.noVoteBefore || now - this.lastLeaderContact < this.electionMs[0];
  }

  /** The leadership of a term, if it has not ended before effects were last taken. */
  leadershipOf(term: number): Leadership | undefined {
    return [this.leadership, ...this.ended].find((leadership) => leadership?.term === term);
  }
}
