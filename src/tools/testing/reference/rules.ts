/**
 * The rules of the specification, each with its source: Figure 2 or a section of the extended Raft paper, and the
 * action of the TLA+ specification (raft.tla). Refinements come from the dissertation. A refinement forbids more than
 * Figure 2, or settles what Figure 2 leaves open. It never allows what Figure 2 forbids.
 */
export const RULES = {
  restart:
    "Figure 2, persistent state; Restart: an incarnation starts as a follower, with what the previous one had on its disk",
  monotonicTerm: "Figure 2, currentTerm increases monotonically",
  updateTerm:
    "§5.1, Figure 2, all servers; UpdateTerm: a peer that receives a later term adopts it and becomes a follower",
  staleTerm: "§5.1; DropStaleResponse: a message of an earlier term changes nothing",
  timeout: "§5.2, Figure 2, candidates; Timeout: a peer begins a term, and votes for itself, only when its timer fires",
  preVote: "dissertation 9.6, a refinement: a peer begins a term only if a majority would vote for it",
  oneVote: "§5.2, Figure 2, RequestVote 2; HandleRequestVoteRequest: a peer votes once in a term",
  upToDate: "§5.4.1, Figure 2, RequestVote 2; HandleRequestVoteRequest: no vote for a log that is behind",
  stickiness: "dissertation 4.2.3, a refinement: no vote soon after contact with a leader, or after a restart",
  voteRequest: "§5.2; RequestVote(i, j): only candidates request votes, and name the last entry of their log",
  majorityOfVotes:
    "§5.2, Figure 2, candidates; BecomeLeader: votes of this term from a majority, its own only once it is durable",
  roles: "Figure 4: there is no such change of role",
  oneLeader: "§5.2, Figure 3, Election Safety: a term has at most one leader",
  leaderKnown: "§5.2: a peer follows only a leader from which it has heard in this term",
  noop: "§8, dissertation 6.4, a refinement: a leader begins its term with a no-op",
  clientRequest: "§5.3, Figure 2, leaders; ClientRequest: only a leader appends commands, at the end of its log",
  appendOnly: "§5.3, Figure 3, Leader Append-Only: a leader only appends to its log",
  appendEntries: "§5.3; AppendEntries(i, j): a leader sends what is in its log",
  consistency:
    "§5.3, Figure 2, AppendEntries 1 and 2; HandleAppendEntriesRequest: success if, and only if, the log has the entry before",
  conflict:
    "§5.3, Figure 2, AppendEntries 3 and 4; HandleAppendEntriesRequest: only a conflicting entry truncates the log",
  logMatching: "§5.3, Figure 3, Log Matching: entries with the same index and term are equal",
  matchIndex: "§5.3; HandleAppendEntriesRequest: mmatchIndex is the last entry that the request has shown to match",
  monotonicCommit: "Figure 2, commitIndex increases monotonically",
  leaderCommit:
    "§5.3, §5.4, Figure 2, leaders; AdvanceCommitIndex: an entry is committed when a majority has it on disk",
  figure8: "§5.4.2, Figure 8; AdvanceCommitIndex: a leader counts replicas only for entries of its own term",
  followerCommit:
    "§5.3, Figure 2, AppendEntries 5: a follower commits up to leaderCommit, and no entry that was not shown to match",
  stateMachineSafety: "§5.4.3, Figure 3, State Machine Safety: only one entry is ever committed at an index",
  leaderCompleteness: "§5.4.3, Figure 3, Leader Completeness: every later leader has all committed entries in its log",
  persistFirst: "Figure 2, persistent state is updated before RPCs are answered",
  leaderWrites:
    "dissertation 10.2.1, a refinement: only a leader whose term and vote are durable sends before it writes",
  wholeSave: "Figure 2, persistent state: a save has everything that has changed",
  replies: "Figure 2: each reply answers a request, and states its result",
  sent: "Receive(m): every message that is received was sent, and not before the state it reports was durable",
  ownSnapshot: "§7: a snapshot covers committed entries only, and more than the one before",
  compaction: "§7: only entries that the snapshot covers are discarded",
  installSnapshot: "§7, Figure 13: a snapshot is installed whole, when all its chunks have arrived from one leader",
  sendSnapshot: "§7, Figure 13: a leader sends a snapshot of its own log",
  readIndex: "§8, dissertation 6.4: reads wait for a commit of the term, and for a round that began after they arrived",
  lease: "dissertation 6.4.1, a refinement: a lease runs from the sending of a round that a majority acknowledged",
  followerReads: "dissertation 6.4: a follower serves reads at the index that its leader named",
  oneChange: "dissertation 4.1: a leader changes the membership only when the previous change is committed",
  ownTermFirst: "the correction of dissertation 4.1 (2015): a leader commits an entry of its term before any change",
  validChange:
    "dissertation 4.1, 4.2.1: a voter that leads adds a new id as a learner, promotes a learner, or removes a member but the last voter",
  eligible:
    "dissertation 4.2.1, 4.2.2: only voters campaign, and a peer that does not know its removal to be committed",
  retire: "dissertation 4.2.2: a leader steps down when its removal is committed",
  snapshotConfiguration: "§7: a snapshot has the latest configuration as of its last entry",
  transfer:
    "dissertation 3.10, 4.2.3: a leader stops appending, and sends TimeoutNow to a voter that has its log; only that campaign overrides stickiness",
  leaseAfterTransfer: "dissertation 6.4.1, a refinement: TimeoutNow ends a leader's leases for its term",
  invariant: "an invariant that the peer itself checks",
} as const;

/** The name of a rule. */
export type Rule = keyof typeof RULES;

/** A step is not permitted by the specification. The message says what the peer did. */
export class Forbidden extends Error {
  readonly rule: Rule;

  constructor(rule: Rule, message: string) {
    super(message);
    this.rule = rule;
  }
}

/** @throws {@link Forbidden} unless `holds`. */
export function demand(holds: boolean, rule: Rule, message: () => string): asserts holds {
  if (!holds) throw new Forbidden(rule, message());
}
