/** For each solution, the reasons why mutants are still correct, each with the names of its mutants. */
export const HARMLESS: Record<string, Record<string, readonly string[]>> = {
  "plain.ts": {
    "The delay is as good as the original.": [
      "top: HEARTBEAT_MS = «100 → 200»;",
      "top: ELECTION_MS = «300 → 600»;",
      "start: sendIn(«1 → 0»);",
      "start: sendIn(«1 → 2»);",
      "resetElectionTimer: ELECTION_MS * («1 → 2» + Math.random()));",
      "lead: sendIn(«0 → 1»);",
    ],
    "Terms may begin at any number.": ["top: term = «0 → 1»;"],
    "The next heartbeat makes up for it.": [
      "start: «sendIn(1); → ;»",
      "appendEntries: commit(Math.min(args.leaderCommit, args.prevLogIndex «+ → -» args.entries.length));",
      "replicate: «return replicate(peer); → ;»",
    ],
    "The service takes each snapshot at a new index.": [
      "snapshot: «if (index <= base.index) return; → ;»",
      "snapshot: if (index «<= → <» base.index) return;",
    ],
    "Compaction only waits until the index has passed the snapshot's term.": [
      "snapshot: (index <= base.«index → term») return;",
    ],
    "The value is never undefined, so its default is not used.": [
      "snapshot: term = «termAt(index) ?? 0 → (termAt(index))»;",
      "snapshot: termAt(index) ?? «0 → 1»;",
      "conflictIndex: term)?.index ?? «lastIndex → lastTerm»() + 1;",
      "replicate: prevLogIndex = («nextIndex[peer] ?? 1 → (nextIndex[peer])») - 1;",
      "replicate: (nextIndex[peer] ?? «1 → 0») - 1;",
      "replicate: (nextIndex[peer] ?? «1 → 2») - 1;",
      "replicate: prevLogTerm: «termAt(prevLogIndex) ?? 0 → (termAt(prevLogIndex))»,",
      "replicate: termAt(prevLogIndex) ?? «0 → 1»,",
      "replicate: nextIndex[peer] = Math.max(«reply.conflictIndex ?? prevLogIndex → (reply.conflictIndex)», (matchIndex[peer] ??",
      "replicate: ?? prevLogIndex, («matchIndex[peer] ?? 0 → (matchIndex[peer])») + 1);",
      "replicate: (matchIndex[peer] ?? «0 → 1») + 1);",
      "sendSnapshot: data: «data ?? new Uint8Array() → (data)»",
      "matched: match = Math.max(«matchIndex[peer] ?? 0 → (matchIndex[peer])», index);",
      "matched: Math.max(matchIndex[peer] ?? «0 → 1», index);",
      "matched: stored = «matchIndex.toSorted((a, b) => b - a)[Math.floor(env.peers / 2)] ?? 0 → (matchIndex.toSorted((a, b) => b - a)[Math.floor(env.peers / 2)])»;",
      "matched: 2)] ?? «0 → 1»;",
    ],
    "The saved log still has the entries, and the next save has the snapshot.": ["snapshot: «persist(); → ;»"],
    "The added or removed case cannot occur, or another condition decides it.": [
      "requestVote: || args.lastLogTerm «=== → >=» lastTerm &&",
      "appendEntries: if (entry.index «<= → <» base.index ||",
      "termAt: return index «=== → <=» base.index ?",
      "commit: if (index «<= → <» commitIndex) return;",
      "askForVote: || term «!== → >» args.term ||",
      "replicate: || term «!== → >» args.term) return;",
      "sendSnapshot: && term «=== → <=» args.term) matched(peer,",
      "matched: if (termAt(stored) «=== → >=» term) commit(stored);",
    ],
    "A repeated request for a vote is refused, which is like a lost reply.": [
      "requestVote: isFree = «votedFor === null || votedFor === args.candidateId → (votedFor === null)»;",
    ],
    "A request that begins inside the snapshot may be rejected.": [
      "appendEntries: if («args.prevLogIndex >= base.index && termAt(args.prevLogIndex) !== args.prevLogTerm → (termAt(args.prevLogIndex) !== args.prevLogTerm)») {",
    ],
    "The snapshot's last entry is committed, so it matches that of every leader.": [
      "appendEntries: if (args.prevLogIndex «>= → >» base.index &&",
    ],
    "It saves more often than it must.": [
      "appendEntries: if («args.entries.length > 0 → true») persist();",
      "appendEntries: if (args.entries.length «> → >=» 0) persist();",
    ],
    "The service gets a snapshot of the state that it has.": [
      "installSnapshot: if (index «<= → <» commitIndex) return",
    ],
    "Entries are applied at once, so commitIndex equals lastApplied.": [
      "installSnapshot: (index <= «commitIndex → lastApplied») return {",
      "commit: (index <= «commitIndex → lastApplied») return;",
      "replicate: leaderCommit: «commitIndex → lastApplied»",
    ],
    "A log that is too short is found one entry at a time, but conflicts are still skipped by terms.": [
      "conflictIndex: return «log.find((entry) => entry.term === term)?.index ?? lastIndex() + 1 → (log.find((entry) => entry.term === term)?.index)»;",
    ],
    "nextIndex is a guess. One that is too low repeats entries, and a rejection corrects one that is too high.": [
      "conflictIndex: => entry.term «=== → >=» term)?.index ??",
      "conflictIndex: => entry.term «=== → <=» term)?.index ??",
      "conflictIndex: ?? lastIndex() «+ → -» 1;",
      "conflictIndex: lastIndex() + «1 → 0»;",
      "lead: «nextIndex = new Array(env.peers).fill(lastIndex() + 1); → ;»",
      "lead: «nextIndex → matchIndex» = new",
      "replicate: «if (nextIndex[peer] !== prevLogIndex + 1) return; → ;»",
      "replicate: if (nextIndex[peer] «!== → >» prevLogIndex +",
      "replicate: if (nextIndex[peer] «!== → <» prevLogIndex +",
      "replicate: nextIndex[peer] = «Math.max(reply.conflictIndex ?? prevLogIndex, (matchIndex[peer] ?? 0) + 1) → (reply.conflictIndex ?? prevLogIndex)»;",
      "replicate: nextIndex[peer] = «Math.max(reply.conflictIndex ?? prevLogIndex, (matchIndex[peer] ?? 0) + 1) → ((matchIndex[peer] ?? 0) + 1)»;",
      "replicate: nextIndex[peer] = Math.«max → min»(reply.conflictIndex ?? prevLogIndex,",
      "replicate: ?? 0) «+ → -» 1);",
      "replicate: ?? prevLogIndex, («matchIndex[peer] ?? 0 → (0)») + 1);",
      "replicate: 0) + «1 → 0»);",
    ],
    "A defeated candidate asks no more, and its term has no second majority.": ['follow: «role = "follower"; → ;»'],
    "A further vote makes the leader forget its followers' progress, which it learns again.": [
      'askForVote: if («role !== "candidate" || term !== args.term → (term !== args.term)» || !vote.voteGranted)',
    ],
    "A leader loses its role only together with its term.": [
      'replicate: if («role !== "leader" || term !== args.term → (term !== args.term)») return;',
      'sendSnapshot: if («role === "leader" && term === args.term → (term === args.term)») matched(peer, args.lastIncludedIndex);',
    ],
    "A delayed reply lowers matchIndex, which stays a lower bound, and the next reply raises it.": [
      "matched: match = «Math.max(matchIndex[peer] ?? 0, index) → (index)»;",
      "matched: match = Math.max(«matchIndex[peer] ?? 0 → (0)», index);",
    ],
  },
};
