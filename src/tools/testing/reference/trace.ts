/*
 * The records that the reference reads: a peer's inputs and outputs, in order. The reference declares its own types,
 * since it shares nothing with the code that it checks. The records of `actors/recording/record.ts` satisfy them.
 */

export type Role = "follower" | "pre-candidate" | "candidate" | "leader";

/** The servers of a cluster (dissertation 4.1, 4.2.1), and those that have left it. */
export interface Configuration {
  readonly voters: readonly string[];
  readonly learners?: readonly string[];
  readonly removed?: readonly string[];
}

/** A configuration, with the index at which it takes effect. */
export interface ConfigurationAt {
  readonly index: number;
  readonly configuration: Configuration;
}

/** A request to add a learner, to make a learner a voter, or to remove a server. */
export interface Change {
  readonly type: "add" | "promote" | "remove";
  readonly peer: string;
}

/** Where a leader has appended entries. */
export interface Appended {
  readonly firstIndex: number;
  readonly lastIndex: number;
  readonly term: number;
}

/** Consecutive entries of one term. */
export interface Entries {
  readonly firstIndex: number;
  readonly lastIndex: number;
  readonly term: number;
  /** Four bytes for each entry, the same for equal entries. Those of a no-op are zeros. */
  readonly digests: Uint8Array;
  /** Set if this is a single entry that changes the membership. */
  readonly configuration?: Configuration | undefined;
}

/** A placeholder for the bytes of a chunk. */
export interface Bytes {
  readonly bytes: number;
  readonly crc: number;
}

export interface Snapshot {
  readonly index: number;
  readonly term: number;
  /** May be left out in a trace whose members never change. */
  readonly configuration?: Configuration | undefined;
  readonly chunks: number;
  readonly bytes: number;
}

export interface VoteRequest {
  readonly type: "PreVote" | "RequestVote";
  readonly term: number;
  readonly lastLogIndex: number;
  readonly lastLogTerm: number;
  /** Whether the leader has asked for this campaign (dissertation 4.2.3). */
  readonly isTransfer?: boolean;
}

export interface PreVoteReply {
  readonly type: "PreVoteReply";
  readonly term: number;
  readonly proposedTerm: number;
  readonly voteGranted: boolean;
}

export interface RequestVoteReply {
  readonly type: "RequestVoteReply";
  readonly term: number;
  readonly voteGranted: boolean;
}

export interface AppendEntries {
  readonly type: "AppendEntries";
  readonly term: number;
  readonly prevLogIndex: number;
  readonly prevLogTerm: number;
  readonly leaderCommit: number;
  readonly round: number;
  readonly isQuiet: boolean;
  readonly batches: readonly Entries[];
}

export interface AppendEntriesReply {
  readonly type: "AppendEntriesReply";
  readonly term: number;
  readonly round: number;
  readonly success: boolean;
  readonly prevLogIndex: number;
  readonly matchIndex: number;
  readonly conflictIndex: number;
  readonly conflictTerm: number;
}

export interface InstallSnapshot {
  readonly type: "InstallSnapshot";
  readonly term: number;
  readonly round: number;
  readonly lastIncludedIndex: number;
  readonly lastIncludedTerm: number;
  readonly chunk: number;
  readonly info: Snapshot | undefined;
  readonly data: Bytes;
}

export interface InstallSnapshotReply {
  readonly type: "InstallSnapshotReply";
  readonly term: number;
  readonly round: number;
  readonly lastIncludedIndex: number;
  readonly nextChunk: number;
  readonly installed: boolean;
}

export interface ReadIndex {
  readonly type: "ReadIndex";
  readonly term: number;
  readonly token: number;
}

export interface ReadIndexReply {
  readonly type: "ReadIndexReply";
  readonly term: number;
  readonly token: number;
  readonly granted: boolean;
  readonly index: number;
}

export interface TimeoutNow {
  readonly type: "TimeoutNow";
  readonly term: number;
}

export type Message =
  | VoteRequest
  | PreVoteReply
  | RequestVoteReply
  | AppendEntries
  | AppendEntriesReply
  | InstallSnapshot
  | InstallSnapshotReply
  | ReadIndex
  | ReadIndexReply
  | TimeoutNow;

export interface Outgoing {
  readonly to: string;
  readonly message: Message;
}

/** One atomic write, in the order of its fields. */
export interface Save {
  readonly hardState: { readonly currentTerm: number; readonly votedFor: string | undefined } | undefined;
  readonly chunks: readonly { readonly number: number; readonly data: Bytes }[];
  readonly snapshot: Snapshot | undefined;
  readonly resetTo: Snapshot | undefined;
  readonly truncateFrom: number | undefined;
  readonly batches: readonly Entries[];
  readonly compactTo: number | undefined;
}

/** The messages `before` leave at once, those in `after` when `save` is durable. A later step `saved` reports that. */
export interface Effects {
  readonly before: readonly Outgoing[];
  readonly save: Save | undefined;
  readonly after: readonly Outgoing[];
  readonly reads: readonly { readonly id: number; readonly index: number }[];
}

export type RaftCall =
  | {
      readonly kind: "step";
      readonly from: string;
      readonly incarnation: number;
      readonly message: Message;
      readonly now: number;
    }
  | {
      readonly kind: "propose";
      readonly digests: Uint8Array;
      readonly returned?: Appended | undefined;
    }
  // For these two, a string is the reason for a refusal.
  | {
      readonly kind: "changeMembership";
      readonly change: Change;
      readonly now: number;
      readonly returned?: Appended | string | undefined;
    }
  | {
      readonly kind: "transferLeadership";
      readonly to: string | undefined;
      readonly now: number;
      readonly returned?: string | undefined;
    }
  | { readonly kind: "read"; readonly id: number; readonly returned?: boolean | undefined }
  | { readonly kind: "leaseIndex"; readonly now: number; readonly returned?: number | undefined }
  | { readonly kind: "stageChunk"; readonly number: number; readonly data: Bytes }
  | { readonly kind: "completeSnapshot"; readonly info: Snapshot; readonly now: number }
  | { readonly kind: "advance" | "saved"; readonly now: number }
  | { readonly kind: "peerDied"; readonly peer: string; readonly incarnation: number; readonly now: number }
  | { readonly kind: "unreachable"; readonly peer: string }
  | { readonly kind: "effects"; readonly returned?: Effects | undefined };

/** The visible state of a peer. */
export interface Shown {
  readonly role: Role;
  readonly currentTerm: number;
  readonly votedFor: string | undefined;
  readonly leader: string | undefined;
  readonly commitIndex: number;
  readonly firstIndex: number;
  readonly lastIndex: number;
}

export interface Step {
  readonly call: RaftCall;
  /** The parts of the visible state that have changed. */
  readonly changed?: Partial<Shown> | undefined;
  /**
   * The messages in `before` are sent at once, those in `after` when `save` is durable. A later step `saved` reports
   * that.
   */
  readonly threw?: string | undefined;
}

/** The state with which an incarnation started. */
export interface Start {
  /** The id of the cluster, if it is known. */
  readonly cluster?: string | undefined;
  readonly options: {
    readonly id: string;
    readonly incarnation?: number | undefined;
    readonly electionMs: readonly [number, number];
    readonly maxElectionBackoff?: number | undefined;
    readonly leaseMs?: number | undefined;
    /** A stored state that ends before this entry is stale, and awaits a snapshot that includes it. */
    readonly minStateIndex?: number | undefined;
    /** Whether, at some time since the peer's previous incarnation, no peer was running. */
    readonly coldStart?: boolean | undefined;
  };
  readonly stored: {
    readonly hardState: { readonly currentTerm: number; readonly votedFor: string | undefined };
    /** The configuration of the snapshot, or of entry 1. */
    readonly configuration: Configuration;
    /** The later configurations, if the store indexes them. */
    readonly configurations?: readonly ConfigurationAt[] | undefined;
    readonly snapshot: Snapshot | undefined;
    /** The last entry that a durable state machine has applied. It was committed. */
    readonly applied?: { readonly index: number } | undefined;
    /** Whether there was an earlier incarnation. */
    readonly used: boolean;
    readonly firstIndex: number;
    readonly lastIndex: number;
    readonly terms: readonly { readonly firstIndex: number; readonly term: number }[];
  };
  /** The later configurations, if the peer has read its log to find them. */
  readonly scanned?: readonly ConfigurationAt[] | undefined;
  readonly now: number;
  readonly state: Shown;
}

/** The record of one incarnation of a peer. */
export interface IncarnationRecord {
  readonly start: Start;
  readonly steps: readonly Step[];
  /** Whether the record ends before the incarnation did. */
  readonly isCut: boolean;
}
