/** How long a script waits for something that a correct peer does in its own time. */
export const PATIENCE_MS = 20_000;

/** What Figure 2 requires a peer to do. A peer that neglects one of these fails every script that depends on it. */
export const DUTIES = {
  reply: "§5.1, Figure 2: a server responds to the requests of candidates and leaders",
  campaign: "§5.2, Figure 2: a server that hears from no leader increments its term and asks for votes",
  vote: "§5.2, §5.4.1, Figure 2: a server that has not voted in a term votes for a log that is at least as up to date",
  win: "§5.2, Figure 2: a candidate with the votes of a majority becomes leader",
  heartbeat: "§5.2, Figure 2: a leader keeps sending heartbeats to each server, and begins no election",
  replicate: "§5.3, Figure 2: a leader appends each command to its log, and sends it to every follower",
  repair: "§5.3, §7: after a rejection, a leader sends earlier entries or its snapshot, until the logs match",
  accept: "§5.3, Figure 2: a server accepts its leader's request if it has prevLogTerm at prevLogIndex",
  commit: "§5.3, Figure 2: a leader commits and applies an entry of its term once a majority has it",
  apply: "§5.3, Figure 2: a follower commits up to leaderCommit, and applies what is committed",
  install: "§7, Figure 13: a follower resets its state machine from a snapshot that is ahead of its log",
} as const;
