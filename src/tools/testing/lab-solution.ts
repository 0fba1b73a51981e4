/** An entry of a solution's log. The first has the index 1. */
export interface LabEntry {
  index: number;
  term: number;
  command: unknown;
}

/** The request RequestVote of the paper's Figure 2. */
export interface RequestVoteArgs {
  term: number;
  candidateId: number;
  lastLogIndex: number;
  lastLogTerm: number;
}

/** The reply to {@link RequestVoteArgs}. */
export interface RequestVoteReply {
  term: number;
  voteGranted: boolean;
}

/** The request AppendEntries of Figure 2. A heartbeat has no entries. */
export interface AppendEntriesArgs {
  term: number;
  leaderId: number;
  prevLogIndex: number;
  prevLogTerm: number;
  entries: LabEntry[];
  leaderCommit: number;
}

/** The reply to {@link AppendEntriesArgs}. A rejection may have more fields, for fast backtracking. */
export interface AppendEntriesReply {
  term: number;
  success: boolean;
}

/** The request InstallSnapshot of Figure 13, with the whole snapshot in one piece. */
export interface InstallSnapshotArgs {
  term: number;
  leaderId: number;
  lastIncludedIndex: number;
  lastIncludedTerm: number;
  data: Uint8Array;
}

/** The reply to {@link InstallSnapshotArgs}. */
export interface InstallSnapshotReply {
  term: number;
}

/** The arguments of each request, by the name of its handler. */
export interface RpcArgs {
  requestVote: RequestVoteArgs;
  appendEntries: AppendEntriesArgs;
  installSnapshot: InstallSnapshotArgs;
}

/** The reply to each request, by the name of its handler. */
export interface RpcReplies {
  requestVote: RequestVoteReply;
  appendEntries: AppendEntriesReply;
  installSnapshot: InstallSnapshotReply;
}

/** The name of a request, and of its handler. */
export type RpcMethod = keyof RpcArgs;

/** What a peer hands to its service: the next committed command, or a snapshot of all commands up to `index`. */
export type ApplyMessage = { index: number; command: unknown } | { index: number; term: number; snapshot: Uint8Array };

/** A peer's disk, which survives a crash. Reads and saves copy the bytes. */
export interface Persister {
  /** The state that was saved last. Undefined before the first save. */
  readState(): Uint8Array | undefined;
  /** The snapshot that was saved last, if the last save had one. */
  readSnapshot(): Uint8Array | undefined;
  /** Replaces both at once. Without `snapshot`, the saved snapshot is removed. */
  save(state: Uint8Array, snapshot?: Uint8Array): void;
}

/** What the tester of `flotilla lab --raft` passes to the constructor of a solution. */
export interface Environment {
  /** This peer's number, from 0. */
  readonly me: number;
  /** How many peers there are, including this one. */
  readonly peers: number;
  /**
   * Sends a request. Arguments and replies are copied. Resolves with undefined if the request or its reply is lost, which
   * may take 7 seconds.
   */
  call<Method extends RpcMethod>(
    to: number,
    method: Method,
    args: RpcArgs[Method],
  ): Promise<RpcReplies[Method] | undefined>;
  readonly persister: Persister;
  /** Hands over committed commands, in order and each once. It may call the peer's `snapshot` before it returns. */
  apply(message: ApplyMessage): void;
}

/** A peer of your own Raft. Its class is the default export of its file, and is constructed with an {@link Environment}. */
export interface Solution {
  /** The current term, and whether this peer believes that it leads. */
  getState(): { term: number; isLeader: boolean };
  /** Appends a command to a leader's log, and returns its place at once. Any other peer returns undefined. */
  start(command: unknown): { index: number; term: number } | undefined;
  /** The service has a snapshot of all commands up to `index`, so the log can drop them. */
  snapshot(index: number, data: Uint8Array): void;
  requestVote(args: RequestVoteArgs): RequestVoteReply | Promise<RequestVoteReply>;
  appendEntries(args: AppendEntriesArgs): AppendEntriesReply | Promise<AppendEntriesReply>;
  installSnapshot(args: InstallSnapshotArgs): InstallSnapshotReply | Promise<InstallSnapshotReply>;
}

/** The default export of a solution's file. */
export type SolutionClass = new (env: Environment) => Solution;
