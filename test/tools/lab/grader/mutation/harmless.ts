/**
 * For each solution, reasons with the names of their mutants. The reasons are model-labelled: a language model argued
 * them from the code, and no person has reviewed them. `run.ts --harmless` tries to refute them.
 */
type Reasons = Record<string, Record<string, readonly string[]>>;

/** Mutants that are still safe and make progress. Some are slower, or send more. */
export const HARMLESS: Reasons = {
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
  "ticks.js": {
    "The delay changes, but heartbeats stay more frequent than timeouts.": [
      "top: TICK_MS = «25 → 50»;",
      "top: HEARTBEAT_TICKS = «4 → 8»;",
      "top: electionMs = «250 → 500», maxEntries =",
      "#wait: electionMs * («1 → 2» + Math.random());",
      "#tick: if (performance.now() «>= → >» due) #campaign();",
      "#replicate: if (++follower.idle «< → <=» HEARTBEAT_TICKS &&",
      "#replicate: follower.idle = «0 → 1»;",
    ],
    "Terms may begin at any number.": ["constructor: term = «0 → 1», vote, log"],
    "Terms need only increase.": ["#campaign: #enter(term + «1 → 2»);"],
    "The next heartbeat makes up for it.": [
      "top: sendsAtHeartbeats = «false → true» } =",
      "appendEntries: #commitTo(Math.min(leaderCommit, prevLogIndex «+ → -» entries.length));",
      "#replicate: follower.sent < log.«last → start».index && !sendsAtHeartbeats;",
      "#replicate: if («++follower.idle < HEARTBEAT_TICKS && !hasNews → (++follower.idle < HEARTBEAT_TICKS)») return;",
      "#replicate: entries, leaderCommit: «commit → applied» };",
      "#replicate: #matched(follower, index «+ → -» entries.length);",
    ],
    "It repeats requests sooner than it must, which costs only messages.": [
      "#replicate: hasNews = follower.«sent → match» < log.last.index",
      "#replicate: «follower.sent = start.index; → ;»",
      "#replicate: «follower.sent += entries.length; → ;»",
    ],
    "It sends at every tick or only at heartbeats. Both are safe, though the first wastes messages.": [
      "#replicate: follower.sent < log.last.«index → term» && !sendsAtHeartbeats;",
    ],
    "A follower may get a snapshot that it does not need, until it acknowledges one.": [
      "#replicate: if (follower.«sent → match» < start.index)",
    ],
    "The entries are pipelined after the snapshot, and are rejected if they overtake it.": [
      "#replicate: «return; → ;»",
    ],
    "The service takes each snapshot at a new index.": [
      "snapshot: if («index > log.start.index → true») #compact({ index,",
      "snapshot: if (index «> → >=» log.start.index) #compact({",
    ],
    "Compaction only waits until the index has passed the snapshot's term.": [
      "snapshot: (index > log.start.«index → term») #compact({ index,",
    ],
    "The saved log still has the entries, and the next save has the snapshot.": ["snapshot: «#flush(); → ;»"],
    "It saves more often than it must.": [
      "top: #isDirty = «false → true»;",
      "#flush: «if (!#isDirty) return; → ;»",
      "#flush: «#isDirty = false; → ;»",
      "#flush: #isDirty = «false → true»;",
    ],
    "The added or removed case cannot occur, or another condition decides it.": [
      "floor: while (at «> → >=» start.index &&",
      "requestVote: : lastLogTerm «< → <=» last.term;",
      "#enter: return term «=== → >=» term;",
      "#call: && term «=== → >=» term) then(reply);",
      "#replicate: hasNews = «follower.sent < log.last.index && !sendsAtHeartbeats → (follower.sent < log.last.index)»;",
      "#matched: if (log.at(stored)?.term «=== → >=» term) #commitTo(stored);",
    ],
    "The added case changes nothing: the peer has that entry, snapshot or commit index already.": [
      "appendEntries: => index «> → >=» log.start.index))) #isDirty",
      "installSnapshot: && end.index «> → >=» commit) {",
      "#commitTo: if (index «<= → <» commit) return;",
    ],
    "The term of an entry inside the snapshot can only lower a guess, or commit what is committed.": [
      "at: return index «=== → <=» start.index ?",
      "floor: at, term: «at(at)?.term ?? 0 → (at(at)?.term)» };",
      "floor: at(at)?.term ?? «0 → 1» };",
    ],
    "A request that begins inside the snapshot is rejected, but the pipelined one after it gets a useful hint.": [
      "appendEntries: if («prevLogIndex > log.start.index && !log.has(previous) → (!log.has(previous))») {",
    ],
    "The snapshot's last entry is committed, so it matches that of every leader.": [
      "appendEntries: if (prevLogIndex «> → >=» log.start.index &&",
    ],
    "Installing a snapshot whose last entry it has keeps the entries after that.": [
      "installSnapshot: if («!log.has(end) → true») #compact(end, data);",
    ],
    "A defeated candidate asks no more, and its term has no second majority.": ["#follow: «#votes = void 0; → ;»"],
    "A further vote makes the leader forget its followers' progress, which it learns again.": [
      "#campaign: «#votes = void 0; → ;»",
    ],
    "A deposed leader may campaign at once, which costs one election.": ["#tick: «#wait(); → ;»"],
    "The leader goes back further than it must, and repeats entries or its snapshot.": [
      "floor: = Math.min(index, «last → start».index);",
      "floor: while («at > start.index && at(at).term > term → (at > start.index)») at--;",
      "floor: && at(at).term «> → >=» term) at--;",
      "floor: && at(at).term «> → <=» term) at--;",
      "#replicate: guess = «floor.term > hint.term ? floor.index - 1 : floor.index → (floor.index - 1)»;",
      "#replicate: = floor.term «> → >=» hint.term ?",
      "#replicate: floor.index - «1 → 2» : floor.index;",
      "#replicate: follower.sent = «Math.max(follower.match, Math.min(follower.sent, guess)) → (follower.match)»;",
      "#replicate: follower.sent = «Math.max(follower.match, Math.min(follower.sent, guess)) → (Math.min(follower.sent, guess))»;",
      "#replicate: follower.sent = Math.«max → min»(follower.match, Math.min(follower.sent, guess));",
      "#replicate: = Math.max(follower.match, Math.min(follower.«sent → match», guess));",
      "#matched: «follower.sent = Math.max(follower.sent, index); → ;»",
      "#matched: follower.sent = «Math.max(follower.sent, index) → (follower.sent)»;",
      "#matched: follower.sent = «Math.max(follower.sent, index) → (index)»;",
      "#matched: follower.sent = Math.«max → min»(follower.sent, index);",
      "#matched: follower.sent = Math.max(follower.«sent → match», index);",
    ],
    "A delayed reply moves the guess of where to send, and a later reply corrects it.": [
      "#replicate: else if («index > follower.match → true») {",
      "#replicate: if (index «> → >=» follower.match) {",
      "#replicate: = Math.max(follower.match, «Math.min(follower.sent, guess) → (guess)»);",
    ],
    "A delayed reply lowers the match index, which stays a lower bound, and the next reply raises it.": [
      "#matched: follower.match = «Math.max(follower.match, index) → (index)»;",
    ],
  },
  "loops.ts": {
    "The delay changes, but heartbeats stay more frequent than timeouts.": [
      "top: electionMs = «400 → 800», handlerMs =",
      "top: handlerMs = «1 → 0», saveMs =",
      "top: handlerMs = «1 → 2», saveMs =",
      "top: saveMs = «2 → 0», applyMs =",
      "top: saveMs = «2 → 4», applyMs =",
      "top: applyMs = «15 → 0» } =",
      "top: applyMs = «15 → 30» } =",
      "requestVote: «await sleep(handlerMs); → ;»",
      "appendEntries: «await sleep(handlerMs); → ;»",
      "installSnapshot: «await sleep(handlerMs); → ;»",
      "#postpone: electionMs * («1 → 2» + Math.random());",
      "#ticker: if (Date.now() «< → <=» #deadline) continue;",
      "#replicator: #leads(term); await sleep(«15 → 0»)) {",
      "#replicator: #leads(term); await sleep(«15 → 30»)) {",
      "#replicator: - sentAt «< → <=» 100) continue;",
      "#replicator: sentAt < «100 → 200») continue;",
    ],
    "Terms may begin at any number.": ["top: { term: «0 → 1», vote: -1,"],
    "No election has term 0, so the first vote is never read.": [
      "top: 0, vote: -«1 → 0», offset: 0,",
      "top: 0, vote: -«1 → 2», offset: 0,",
    ],
    "The initial value is replaced before it matters.": [
      "top: #deadline = «0 → 1»;",
      "#replicator: 1, commit: «0 → 1» };",
      "#replicator: isAnswered = «true → false»;",
    ],
    "The next heartbeat makes up for it.": [
      "appendEntries: Math.min(args.leaderCommit, previous «+ → -» entries.length));",
      "#replicator: hasNews = «progress.next <= #last || progress.commit < #committed → (progress.next <= #last)»;",
      "#replicator: hasNews = «progress.next <= #last || progress.commit < #committed → (progress.commit < #committed)»;",
      "#replicator: = progress.next «<= → <» #last ||",
      "#replicator: #last || progress.«commit → applied» < #committed;",
      "#replicator: if («!(isAnswered && hasNews) && Date.now() - sentAt < 100 → (Date.now() - sentAt < 100)») continue;",
      "#replicator: «isAnswered ||= reply !== void 0; → ;»",
      "#replicator: ||= reply «!== → ===» void 0;",
    ],
    "It repeats requests sooner than it must, which costs only messages.": [
      "#replicator: if (!(«isAnswered && hasNews → (hasNews)») && Date.now()",
      "#replicator: «isAnswered = false; → ;»",
      "#replicator: isAnswered = «false → true»;",
    ],
    "The service takes each snapshot at a new index.": [
      "snapshot: «if (index <= #hard.offset) return; → ;»",
      "snapshot: if (index «<= → <» #hard.offset) return;",
    ],
    "The saved log still has the entries, and the next save has the snapshot.": ["snapshot: «void #save(); → ;»"],
    "The added or removed case cannot occur, or another condition decides it.": [
      "requestVote: = term «=== → >=» hard.term &&",
      "#leads: && #hard.term «=== → <=» term;",
      "#applier: if («applied < offset && #snapshot → (applied < offset)») {",
      "#campaign: && #hard.term «=== → <=» term;",
      "#stored: && #termOf(at) «=== → >=» #hard.term; at--)",
    ],
    "The added case changes nothing: the peer has that entry, snapshot or commit index already.": [
      "installSnapshot: && lastIncludedIndex «> → >=» #hard.offset) {",
      "#stored: #last; at «> → >=» #committed &&",
    ],
    "A delayed reply moves the guess of where to send, and a later reply corrects it.": [
      "#send: progress.next = «Math.max(progress.next, reached + 1) → (reached + 1)»;",
      "#send: else if («progress.next === previous + 1 → true») {",
      "#send: if (progress.next «=== → >=» previous +",
      "#send: if (progress.next «=== → <=» previous +",
      "#send: progress.next = «Math.max(Math.min(guess, #last + 1), (#match[peer] ?? 0) + 1) → (Math.min(guess, #last + 1))»;",
      "#send: ?? 0) «+ → -» 1);",
      "#send: + 1), («#match[peer] ?? 0 → (0)») + 1);",
      "#send: 0) + «1 → 0»);",
    ],
    "A delayed reply lowers the match index, which stays a lower bound, and the next reply raises it.": [
      "#stored: #match[peer] = «Math.max(#match[peer] ?? 0, index) → (index)»;",
      "#stored: #match[peer] = Math.max(«#match[peer] ?? 0 → (0)», index);",
    ],
    "The value is never undefined, so its default is not used.": [
      "snapshot: #compact(index, «#termOf(index) ?? 0 → (#termOf(index))», data);",
      "snapshot: #termOf(index) ?? «0 → 1», data);",
      "requestVote: lastLogTerm - («#termOf(#last) ?? 0 → (#termOf(#last))») || lastLogIndex",
      "requestVote: (#termOf(#last) ?? «0 → 1») || lastLogIndex",
      "#applier: offset, term: «#termOf(offset) ?? 0 → (#termOf(offset))», snapshot: #snapshot",
      "#applier: #termOf(offset) ?? «0 → 1», snapshot: #snapshot",
      "#campaign: #last, lastLogTerm: «#termOf(#last) ?? 0 → (#termOf(#last))» };",
      "#campaign: #termOf(#last) ?? «0 → 1» };",
      "#send: lastIncludedTerm: «#termOf(offset) ?? 0 → (#termOf(offset))»,",
      "#send: #termOf(offset) ?? «0 → 1»,",
      "#send: data: «#snapshot ?? new Uint8Array() → (#snapshot)»",
      "#send: prevLogTerm: «#termOf(previous) ?? 0 → (#termOf(previous))»,",
      "#send: #termOf(previous) ?? «0 → 1»,",
      "#send: reply.firstIndex ?? («reply.length ?? 0 → (reply.length)») + 1;",
      "#send: (reply.length ?? «0 → 1») + 1;",
      "#send: + 1), («#match[peer] ?? 0 → (#match[peer])») + 1);",
      "#send: (#match[peer] ?? «0 → 1») + 1);",
      "#stored: #match[peer] = Math.max(«#match[peer] ?? 0 → (#match[peer])», index);",
      "#stored: Math.max(#match[peer] ?? «0 → 1», index);",
    ],
    "A peer that has sent a request is at least in term 1.": [
      "#campaign: #see(reply?.term ?? «0 → 1»);",
      "#replicator: #see(reply?.term ?? «0 → 1»);",
    ],
    "Leader stickiness is optional, and only delays a vote.": [
      'requestVote: «if (#role === "leader" || Date.now() - #heardAt < electionMs * 0.8) { → ;»',
      'requestVote: if («#role === "leader" || Date.now() - #heardAt < electionMs * 0.8 → (#role === "leader")») {',
      'requestVote: if («#role === "leader" || Date.now() - #heardAt < electionMs * 0.8 → (Date.now() - #heardAt < electionMs * 0.8)») {',
      "requestVote: - #heardAt «< → <=» electionMs *",
      "requestVote: || Date.now() «- → +» #heardAt <",
      "requestVote: electionMs * «0.8 → 0») {",
      "requestVote: electionMs * «0.8 → 1.6») {",
      "requestVote: «return #onceSaved({ term: hard.term, voteGranted: false }); → ;»",
      "#hear: «#heardAt = Date.now(); → ;»",
    ],
    "Check-quorum is optional: a leader without a majority commits nothing.": [
      "#ticker: - at «< → <=» electionMs *",
      "#ticker: electionMs * «6 → 12»);",
      '#ticker: «if (2 * (alive.length + 1) <= #env.peers) #role = "follower"; → ;»',
      "#ticker: + 1) «<= → <» #env.peers) #role",
      "#ticker: if («2 → 4» * (alive.length",
      "#ticker: (alive.length + «1 → 2») <= #env.peers)",
      "#replicator: if («reply && #leads(term) → true») #ackedAt[peer] =",
      "#replicator: if («reply && #leads(term) → (reply)») #ackedAt[peer] =",
      "#replicator: if («reply && #leads(term) → (#leads(term))») #ackedAt[peer] =",
    ],
    "A leader that has stepped down for lack of a quorum goes on replicating, in a term that is still its own.": [
      '#leads: return «#role === "leader" && #hard.term === term → (#hard.term === term)»;',
    ],
    "A leader steps down if its check of the quorum comes before the first replies, which costs one election.": [
      "#lead: «#ackedAt[peer] = Date.now(); → ;»",
    ],
    "The applier never goes back, and the next request raises the commit index again.": [
      "appendEntries: #committed = «Math.max(#committed, Math.min(args.leaderCommit, previous + entries.length)) → (Math.min(args.leaderCommit, previous + entries.length))»;",
      "installSnapshot: #committed = «Math.max(#committed, lastIncludedIndex) → (lastIncludedIndex)»;",
    ],
    "The service does not use the term of a snapshot.": [
      "#applier: offset, term: «#termOf(offset) ?? 0 → (0)», snapshot: #snapshot",
    ],
    "The ticker wakes at other times, but still compares with the deadline.": [
      "#ticker: await sleep(«Math.max(1, #deadline - Date.now()) → (1)»);",
      "#ticker: await sleep(«Math.max(1, #deadline - Date.now()) → (#deadline - Date.now())»);",
      "#ticker: await sleep(Math.«max → min»(1, #deadline -",
      "#ticker: await sleep(Math.max(«1 → 0», #deadline -",
      "#ticker: await sleep(Math.max(«1 → 2», #deadline -",
    ],
    "The delay overflows a timer and so becomes 1 ms. The ticker still compares with the deadline.": [
      "#ticker: sleep(Math.max(1, #deadline «- → +» Date.now()));",
    ],
    "Requests for votes may be repeated at any pace, since a voter counts once.": [
      "#campaign: isRunning(); await sleep(«100 → 0»)) {",
      "#campaign: isRunning(); await sleep(«100 → 200»)) {",
      "#campaign: #others) if («!voters.has(peer) → true») void ask(peer);",
    ],
    "The guess after a conflict may be off, but each conflict shortens the follower's log until it matches.": [
      "appendEntries: = hard.offset «+ → -» hard.log.findIndex(([own]) =>",
      "appendEntries: => own «=== → !==» conflictTerm);",
      "appendEntries: => own «=== → >=» conflictTerm);",
      "appendEntries: => own «=== → <=» conflictTerm);",
      "#send: guess = «own >= 0 ? #hard.offset + own + 1 : reply.firstIndex ?? (reply.length ?? 0) + 1 → (reply.firstIndex ?? (reply.length ?? 0) + 1)»;",
      "#send: = own «>= → >» 0 ?",
      "#send: own >= «0 → 1» ? #hard.offset",
      "#send: + own «+ → -» 1 :",
      "#send: ? #hard.offset «+ → -» own +",
      "#send: own + «1 → 0» : reply.firstIndex",
      "#send: own + «1 → 2» : reply.firstIndex",
      "#send: 1 : «reply.firstIndex ?? (reply.length ?? 0) + 1 → ((reply.length ?? 0) + 1)»;",
    ],
    "The hint leads past the conflict, and the entries that come then truncate the log.": [
      "appendEntries: «hard.log.length = previous - hard.offset; → ;»",
    ],
    "The first request repeats entries, or is a snapshot. An empty one ends at index 0, and is ignored.": [
      "#replicator: next: #last «+ → -» 1, commit:",
      "#replicator: #last + «1 → 0», commit: 0",
    ],
    "No hint points beyond the end of the leader's log.": [
      "#send: progress.next = Math.max(«Math.min(guess, #last + 1) → (guess)», (#match[peer] ??",
      "#send: #last + «1 → 2»), (#match[peer] ??",
    ],
    "It repeats the last entry to a follower that has the whole log.": ["#send: #last + «1 → 0»), (#match[peer] ??"],
  },
};

/** Mutants that are wrong, and pass every test. */
export const UNDETECTED: Reasons = {
  "loops.ts": {
    // A script would have to lose acknowledgements while a follower compacts before its leader, which the lab's service
    // never does then, or demand a repair without a new command. Either could fail a solution that is right for the lab.
    "A follower whose snapshot ends just before the leader's last entry is stalled until the next command.": [
      "#send: Math.max(Math.min(guess, #last «+ → -» 1), (#match[peer]",
    ],
  },
};
