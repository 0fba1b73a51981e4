import type { Mutant } from "./mutate.ts";

function mutant(file: string, name: string, ...edits: Mutant["edits"]): Mutant {
  return { name, file: `src/${file}`, edits };
}

const VOTES: readonly Mutant[] = [
  mutant("raft/role.ts", "a vote is not saved", [
    "setTerm(state, currentTerm(state), candidate);",
    "state.hardState = { currentTerm: currentTerm(state), votedFor: candidate };",
  ]),
  mutant("raft/role.ts", "a candidate that steps down within its term forgets its vote", [
    "if (term > currentTerm(state)) setTerm(state, term);",
    'if (term > currentTerm(state) || state.role === "candidate") setTerm(state, term);',
  ]),
  mutant("raft/role.ts", "the vote is kept in a later term", [
    "if (term > currentTerm(state)) setTerm(state, term);",
    "if (term > currentTerm(state)) setTerm(state, term, state.hardState.votedFor);",
  ]),
  mutant("raft/role.ts", "pending reads survive the loss of leadership", [
    "if (isLeader(state)) refuseReads(state);",
    "",
  ]),
  mutant("raft/election.ts", "a candidate's vote for itself is not recorded", [
    "setTerm(state, currentTerm(state) + 1, state.options.id);",
    "setTerm(state, currentTerm(state) + 1);",
  ]),
  mutant("raft/raft.ts", "a vote of an earlier term counts", [
    "if (!stale) onRequestVoteReply(",
    "onRequestVoteReply(",
    'case "RequestVoteReply": if (!stale) onRequestVoteReply(state, from, message, now);',
  ]),

  mutant("raft/election.ts", "pre-votes count as votes", [
    "state.granted = new Set();",
    "",
    "state.granted = new Set(); revokePreVotes(state);",
  ]),
  mutant(
    "raft/election.ts",
    "a peer that has voted votes again",
    ["(votedFor === undefined || votedFor === from) && state.log", "state.log"],
    ["if (votedFor === undefined) vote(state, from);", "vote(state, from);"],
  ),
  mutant("raft/log.ts", "logs are compared only by length", [
    "return lastLogTerm > this.lastTerm || (lastLogTerm === this.lastTerm && lastLogIndex >= this.#lastIndex);",
    "return lastLogTerm >= 0 && lastLogIndex >= this.#lastIndex;",
  ]),
  mutant("raft/log.ts", "logs are compared only by the last term", [
    "(lastLogTerm === this.lastTerm && lastLogIndex >= this.#lastIndex)",
    "(lastLogTerm === this.lastTerm && lastLogIndex >= 0)",
  ]),
  mutant("raft/log.ts", "every log counts as up to date", [
    "return lastLogTerm > this.lastTerm ||",
    "return true || lastLogTerm > this.lastTerm ||",
    "return lastLogTerm > this.lastTerm || (lastLogTerm === this.lastTerm && lastLogIndex >= this.#lastIndex);",
  ]),
  mutant("raft/raft.ts", "a later term in a reply is ignored", [
    "if (message.term > currentTerm(state) && tellsOfItsTerm(message)) {",
    'if (message.term > currentTerm(state) && tellsOfItsTerm(message) && !message.type.endsWith("Reply")) {',
  ]),
  mutant("raft/raft.ts", "a peer that is behind does not learn the term from refused pre-votes", [
    'return message.type !== "PreVote" && !(message.type === "PreVoteReply" && message.voteGranted);',
    'return message.type !== "PreVote" && message.type !== "PreVoteReply";',
  ]),
  mutant("raft/election.ts", "followers help other candidates although they are in contact with the leader", [
    "return now - state.lastLeaderContact < min;",
    "return now < min - min;",
  ]),
  mutant("raft/election.ts", "a restarted peer votes at once, against its earlier promise to a leader", [
    "if (now < state.noVoteBefore) return true;",
    "",
    "const [min, max] = state.options.electionMs; if (now < state.noVoteBefore) return true;",
  ]),
  mutant("raft/replication.ts", "a leader that reaches no majority does not step down", [
    "if (!hasQuorumContact(state, now, longest)) {",
    "if (now < 0 && !hasQuorumContact(state, now, longest)) {",
  ]),
  mutant("raft/quorum.ts", "half of the peers count as a majority", [
    "return Math.floor(voters / 2) + 1;",
    "return Math.ceil(voters / 2);",
    "export function majority(voters: number): number { return Math.floor(voters / 2) + 1;",
  ]),
  mutant("raft/election.ts", "a new leader appends no no-op", [
    "state.log.append(stampBatch(packEntries(EntryKind.noop, [new TextEncoder().encode(data)]), at));",
    "if (at.term < 0) state.log.append(stampBatch(packEntries(EntryKind.noop, [new TextEncoder().encode(data)]), at));",
  ]),
  mutant("raft/raft.ts", "a late notification that the leader's previous incarnation died counts for the leader", [
    "if (state.leader === peer && state.leaderIncarnation === incarnation) {",
    "if (state.leader === peer) {",
  ]),
  mutant("raft/initial-state.ts", "a restart forgets the vote", [
    "hardState: stored.hardState,",
    "hardState: { ...stored.hardState, votedFor: undefined },",
    "log, hardState: stored.hardState, hardStateChanged: false",
  ]),
  mutant("raft/election.ts", "a refused vote counts as a vote", [
    'if (state.role === "candidate" && message.voteGranted) countVote(',
    'if (state.role === "candidate") countVote(',
  ]),
  mutant("raft/election.ts", "a candidate does not ask for pre-votes", [
    "if (hasQuorum(state)) becomeCandidate(state, now); else ask(",
    "if (state.granted.size > 0) becomeCandidate(state, now); else ask(",
  ]),
  mutant("raft/election.ts", "a pre-vote for an earlier term counts", [
    "message.proposedTerm !== currentTerm(state) + 1 ||",
    "message.proposedTerm > currentTerm(state) + 1 ||",
  ]),
  mutant(
    "raft/election.ts",
    "pre-votes for an earlier attempt still count",
    [
      'state.role = "pre-candidate";',
      'const before = state.role === "pre-candidate" ? state.granted : []; state.role = "pre-candidate";',
      'state.role = "pre-candidate"; state.granted = new Set([state.options.id]);',
    ],
    ["state.granted = new Set([state.options.id]);", "state.granted = new Set([state.options.id, ...before]);"],
  ),
  mutant("raft/election.ts", "a pre-vote is saved as the vote", [
    'sendAfterSave(state, from, { type: "PreVoteReply",',
    'if (voteGranted) vote(state, from); sendAfterSave(state, from, { type: "PreVoteReply",',
  ]),
  mutant("raft/election.ts", "a late pre-vote makes a follower campaign", [
    'if (state.role !== "pre-candidate" || message.proposedTerm',
    "if (message.proposedTerm",
    'if (state.role !== "pre-candidate" || message.proposedTerm !== currentTerm(state) + 1 || !message.voteGranted) return;',
  ]),
];

const REPLICATION: readonly Mutant[] = [
  mutant("raft/commit.ts", "Figure 8: an entry of an earlier term is committed because a majority has it", [
    "if (index <= state.commitIndex || state.log.termAt(index) !== currentTerm(state)) return;",
    "if (index <= state.commitIndex || currentTerm(state) < 0) return;",
  ]),
  mutant("raft/raft.ts", "a leader counts itself before its own write is done", [
    "state.log.append(batch);",
    "state.log.append(batch); state.durableIndex = batch.lastIndex; advanceCommit(state, state.clock);",
    "}); state.log.append(batch);",
  ]),
  mutant("raft/quorum.ts", "one less than a majority commits", [
    "descending[majority(voters.length) - 1]",
    "descending[Math.max(0, majority(voters.length) - 2)]",
  ]),
  mutant("raft/replication.ts", "a late message truncates the log", [
    "if (conflict === undefined) return;",
    "if (conflict === undefined) { if (batch.lastIndex < log.lastIndex && batch.lastIndex >= state.commitIndex) log.truncateFrom(batch.lastIndex + 1); return; }",
    "const conflict = log.findConflict(batch); if (conflict === undefined) return;",
  ]),
  mutant("raft/replication.ts", "a heartbeat truncates the log", [
    "for (const batch of message.batches) takeIn(state, batch);",
    "if (message.batches.length === 0 && prevLogIndex < log.lastIndex && prevLogIndex >= state.commitIndex) log.truncateFrom(prevLogIndex + 1); for (const batch of message.batches) takeIn(state, batch);",
  ]),
  mutant("raft/replication.ts", "a conflict does not truncate the log", [
    "log.truncateFrom(conflict); state.configurations.truncatedFrom(conflict); state.durableIndex = Math.min(state.durableIndex, log.lastIndex);",
    "return;",
  ]),
  mutant("raft/replication.ts", "a heartbeat commits entries that it has not compared", [
    "Math.min(message.leaderCommit, matchIndex)",
    "Math.min(message.leaderCommit, log.lastIndex)",
  ]),
  mutant("raft/replication.ts", "the leader's commit index is adopted without a limit", [
    "Math.min(message.leaderCommit, matchIndex)",
    "message.leaderCommit",
  ]),
  mutant("raft/replication.ts", "the commit index decreases", [
    "state.commitIndex = Math.max(state.commitIndex, Math.min(message.leaderCommit, matchIndex));",
    "state.commitIndex = Math.min(message.leaderCommit, matchIndex);",
  ]),
  mutant("raft/replication.ts", "a reply to a heartbeat acknowledges the whole log", [
    "const matchIndex = message.batches.at(-1)?.lastIndex ?? prevLogIndex;",
    "const matchIndex = message.batches.at(-1)?.lastIndex ?? log.lastIndex;",
    "for (const batch of message.batches) takeIn(state, batch); const matchIndex = message.batches.at(-1)?.lastIndex ?? prevLogIndex;",
  ]),
  mutant("raft/replication.ts", "a reply acknowledges the leader's latest entries", [
    "progress.matched(matchIndex);",
    "progress.matched(lastIndex);",
    "progress.matched(matchIndex); advanceCommit(state, now);",
  ]),
  mutant("raft/raft.ts", "an acknowledgement of an earlier term counts", [
    "if (!stale) onAppendEntriesReply(",
    "onAppendEntriesReply(",
    'case "AppendEntriesReply": if (!stale) onAppendEntriesReply(state, from, message, now);',
  ]),
  mutant("raft/raft.ts", "entries from a former leader are accepted", [
    "if (stale) refuseAppend(",
    "if (stale && message.batches.length === 0) refuseAppend(",
    "if (stale) refuseAppend(state, from, { ...message, round: NO_ROUND }, message.prevLogIndex, -1);",
  ]),
  mutant("raft/replication.ts", "the term of the previous entry is not compared", [
    "if (ourTerm === undefined ? prevLogIndex > log.lastIndex : ourTerm !== message.prevLogTerm) {",
    "if (ourTerm === undefined && prevLogIndex > log.lastIndex) {",
  ]),
  mutant("raft/replication.ts", "the previous entry may be missing", [
    "if (ourTerm === undefined ? prevLogIndex > log.lastIndex : ourTerm !== message.prevLogTerm) {",
    "if (ourTerm !== undefined && ourTerm !== message.prevLogTerm) {",
  ]),
  mutant("raft/log.ts", "entries that were compacted are appended again", [
    "let index = Math.max(batch.firstIndex, this.#firstIndex);",
    "let index = batch.firstIndex;",
  ]),
  mutant("raft/log.ts", "a truncated log keeps the terms of removed entries", [
    "while ((this.#terms.at(-1)?.firstIndex ?? 0) >= index) this.#terms.pop();",
    "",
    "while ((this.#terms.at(-1)?.firstIndex ?? 0) >= index) this.#terms.pop(); this.#lastIndex = index - 1;",
  ]),
  mutant("raft/log.ts", "a truncated log keeps removed entries in its cache", [
    "this.#cached = cut(this.#cached, index, kept);",
    "",
    "this.#unsaved = cut(this.#unsaved, index, kept); this.#cached = cut(this.#cached, index, kept);",
  ]),
  mutant("raft/progress.ts", "a lost probe is not repeated", [
    "this.isPaused = isSilent || (pending?.graceBeats ?? 0) > 0;",
    "this.isPaused ||= isSilent;",
  ]),
  mutant("raft/progress.ts", "the window of unacknowledged messages is never freed", [
    "if (freed > 0) this.#inflight.splice(0, freed);",
    "",
    "this.#inflightBytes -= message.bytes; freed++; } if (freed > 0) this.#inflight.splice(0, freed);",
  ]),
  mutant("raft/replication.ts", "after a refusal, the leader sends the same entries again", [
    "return Math.max(1, Math.min(next, message.prevLogIndex));",
    "return Math.max(1, next, message.prevLogIndex + 1);",
  ]),
  mutant("raft/commit.ts", "nothing is committed while the next entry is of an earlier term", [
    "state.log.termAt(index) !== currentTerm(state)",
    "state.log.termAt(state.commitIndex + 1) !== currentTerm(state)",
  ]),
  mutant("raft/replication.ts", "entries before the start of the log count as a conflict, and truncate it", [
    "if (ourTerm === undefined ? prevLogIndex > log.lastIndex : ourTerm !== message.prevLogTerm) {",
    "if (ourTerm !== message.prevLogTerm) { if (prevLogIndex < log.firstIndex - 1 && log.firstIndex <= log.lastIndex) log.truncateFrom(log.firstIndex);",
  ]),
  mutant("raft/progress.ts", "the bytes of a window are not released when probing starts again", [
    "this.#inflightBytes = 0;",
    "",
    "this.nextIndex = Math.max(nextIndex, this.matchIndex + 1); this.#inflight = []; this.#inflightBytes = 0;",
  ]),
  mutant("raft/initial-state.ts", "a restart forgets that its snapshot is committed", [
    "commitIndex: Math.max(index,",
    "commitIndex: Math.max(log.firstIndex,",
  ]),
];

const SNAPSHOTS: readonly Mutant[] = [
  mutant("raft/snapshot.ts", "an old snapshot replaces a newer state", [
    "if (lastIncludedIndex <= state.commitIndex) return true;",
    "",
    "if (lastIncludedIndex <= state.commitIndex) return true; if (state.log.termAt(lastIncludedIndex) !== lastIncludedTerm) return false;",
  ]),
  mutant("raft/snapshot.ts", "a snapshot removes the entries after it", [
    "if (state.log.termAt(lastIncludedIndex) !== lastIncludedTerm) return false; state.commitIndex = lastIncludedIndex; return true;",
    "return lastIncludedTerm < 0;",
  ]),
  mutant("raft/snapshot.ts", "a snapshot keeps a log that conflicts with it", [
    "state.log.resetTo(info);",
    "",
    "state.log.resetTo(info); state.durableIndex = info.index;",
  ]),
  mutant("raft/snapshot.ts", "the term of a snapshot becomes the current term", [
    "state.configurations.resetTo(info);",
    "state.configurations.resetTo(info); state.hardState = { currentTerm: info.term, votedFor: undefined }; state.hardStateChanged = true;",
  ]),
  mutant("raft/snapshot.ts", "chunks of a snapshot are accepted in any order", [
    "if (incoming === undefined || incoming.nextChunk !== chunk) return;",
    "if (incoming === undefined) return;",
    "if (incoming === undefined || incoming.nextChunk !== chunk) return; state.isBuilding = false;",
  ]),
  mutant("raft/snapshot.ts", "chunks of two leaders' snapshots are mixed", [
    "const newest = state.incoming?.from === from ? state.incoming.info.index : 0;",
    "const newest = state.incoming?.info.index ?? 0;",
  ]),
  mutant("raft/snapshot.ts", "a snapshot is acknowledged after its first chunk", [
    "const installed = wasInstalled || holds(state, lastIncludedIndex, lastIncludedTerm);",
    "const installed = true;",
  ]),
  mutant("raft/raft.ts", "a snapshot from a former leader is accepted", [
    "if (stale) { const { lastIncludedIndex } = message;",
    "if (stale && message.chunk > 0) { const { lastIncludedIndex } = message;",
    "if (stale) { const { lastIncludedIndex } = message; const refusal = { round: NO_ROUND, lastIncludedIndex, nextChunk: 0, installed: false };",
  ]),
  mutant("raft/snapshot.ts", "the log is compacted beyond the snapshot", [
    "state.log.compactTo(Math.max(0, compactionIndex(state, info, now, hold)));",
    "state.log.compactTo(Math.min(state.log.lastIndex, info.index + 3));",
  ]),
  mutant("actors/peer/driver.ts", "the state machine is not replaced by an installed snapshot", [
    "if (restore !== undefined) this.#restore(restore);",
    "if (restore !== undefined) this.#snapshots.end();",
    "for (const chunk of chunks) this.#replica.prepare(chunk); if (restore !== undefined) this.#restore(restore);",
  ]),
  mutant("actors/peer/own-snapshots.ts", "a snapshot is labelled with an earlier index", [
    "return { index, term, time, configuration:",
    "return { index: Math.max(2, index - 1), term, time, configuration:",
  ]),
  mutant("actors/peer/own-snapshots.ts", "a snapshot has the term of a later entry", [
    "const term = raft.log.termAt(index);",
    "const term = raft.log.termAt(Math.min(raft.log.lastIndex, index + 1));",
  ]),
  mutant("actors/peer/durable-snapshots.ts", "saved state: the log is compacted beyond it", [
    "const state = replica.lastWrittenBack;",
    "const state = replica.applied;",
  ]),
  mutant("actors/peer/outgoing-state.ts", "saved state: each page is sent from a transaction of its own", [
    "new StateChunks(table, this.#chunkBytes)",
    "new StateChunks({ page: (range) => this.#table.freeze().page(range) }, this.#chunkBytes)",
  ]),
  mutant("actors/peer/durable-snapshots.ts", "saved state: it is sent under the index of an earlier snapshot", [
    "outgoing.end();",
    'outgoing.end(); if (["awaited"].includes(reason)) return outgoing.pin(raft.snapshot?.index ?? 0, now);',
  ]),
  mutant("machine/durable-content.ts", "saved state: it is sent without the sessions", [
    "Array.from(recordsUnder(onDisk, SESSION), ({ value }) => value);",
    "Array.from(recordsUnder(onDisk, SESSION), ({ value }) => value).slice(0, 0);",
  ]),
  mutant("actors/peer/state-chunks.ts", "saved state: a chunk begins at the start of its piece", [
    "this.#cursors[number + 1] = { place, offset };",
    "this.#cursors[number + 1] = { place, offset: number === 0 ? 0 : offset };",
  ]),
  mutant("machine/sessions.ts", "the sessions are not in the snapshot", [
    "Array.from(records, (record) => {",
    "Array.from([...records].slice(0, 0), (record) => {",
  ]),
  mutant("cluster/kv/map/key-value.ts", "the state is merged with the snapshot's", [
    "this.#cells = cells;",
    "for (const cell of this.#cells.all()) if (cells.get(cell.key) === undefined) cells.set(cell.key, cell); this.#cells = cells;",
    "this.#cells = cells; this.#index = index; this.#history = this.#history.emptyAfter(index);",
  ]),
  mutant("cluster/kv/map/key-value.ts", "a snapshot contains later writes", [
    "return chunks(this.#cells.all(), { count, index: this.#index, deletedVersion, expiredAt });",
    "const cells = this.#cells; return { [Symbol.iterator]: () => chunks(cells.all(), { count: cells.size, index: this.#index, deletedVersion, expiredAt })[Symbol.iterator]() };",
  ]),
  mutant("cluster/kv/map/memory-cells.ts", "a removed key reappears if its value was stored as bytes", [
    "this.#place(found, REMOVED, 0);",
    "",
    "this.#sorted?.delete(key); this.#place(found, REMOVED, 0);",
  ]),
  mutant("cluster/kv/map/memory-cells.ts", "a snapshot lacks keys that were removed later", [
    "const chunkOf = this.#chunkOf.slice(0, this.#numbers);",
    "const chunkOf = this.#chunkOf.subarray(0, this.#numbers);",
    "for (const chunk of chunks) chunk?.retain(); const chunkOf = this.#chunkOf.slice(0, this.#numbers);",
  ]),
  mutant("cluster/kv/map/memory-cells.ts", "a snapshot contains values that were put as bytes later", [
    "const starts = this.#starts.slice(0, this.#numbers);",
    "const starts = this.#starts.subarray(0, this.#numbers);",
    "const chunkOf = this.#chunkOf.slice(0, this.#numbers); const starts = this.#starts.slice(0, this.#numbers);",
  ]),
  mutant("cluster/kv/map/memory-cells.ts", "an older decoded value hides a newer one that was put as bytes", [
    "else if (chunk !== CELL) this.#cells",
    "else if (chunk === REMOVED) this.#cells",
    "else if (chunk !== CELL) this.#cells[entry] = undefined;",
  ]),
  mutant("raft/entry.ts", "a batch keeps its leader's checksum at another position", [
    "setUint32(batch.bytes, 0, 0);",
    "",
    "setUint32(batch.bytes, 0, 0); setFloat64(batch.bytes, 40, position);",
  ]),
  mutant("cluster/kv/map/key-value.ts", "a put as bytes reports that a new key existed already", [
    "this.#cells.size === size;",
    "this.#cells.size >= size;",
  ]),
  mutant("raft/snapshot.ts", "a snapshot is acknowledged before its last chunk is on disk", [
    "if (installed || state.hardStateChanged) sendAfterSave(",
    "if (state.hardStateChanged) sendAfterSave(",
  ]),
  mutant("cluster/replica/snapshotter.ts", "the last chunk of a snapshot is missing", [
    "if (this.#filled > 0 || done) {",
    "if (this.#chunks === 0 || !done) {",
    "if (this.#filled > 0 || done) { if (!taker.stageChunk(this.#chunks, this.#chunk.subarray(0, this.#filled))) return true;",
  ]),
  mutant("raft/raft.ts", "an answer to a snapshot of an earlier term counts", [
    "if (!stale) onInstallSnapshotReply(",
    "onInstallSnapshotReply(",
    'if (!stale) onInstallSnapshotReply(state, from, message, now); break; case "ReadIndex":',
  ]),
  mutant("raft/progress.ts", "a peer that has installed its snapshot still counts as receiving it", [
    "if (matchIndex < pending || replacesStale(pending, this.awaitedState)) return;",
    "if (this.pendingSnapshot !== undefined) return;",
  ]),
  mutant("raft/snapshot.ts", "chunks of a peer's own snapshot and of the leader's are mixed", [
    "state.incoming = undefined; state.isBuilding = true;",
    "state.isBuilding = true;",
    "if (!mayBegin(state)) return false; state.incoming = undefined; state.isBuilding = true;",
  ]),
];

const APPLYING: readonly Mutant[] = [
  mutant("cluster/replica/replica.ts", "the last entry of a snapshot is applied again", [
    "this.#lastApplied = index; this.#lastTime = time; this.#stateVersion",
    "this.#lastApplied = index - 1; this.#lastTime = time; this.#stateVersion",
  ]),
  mutant(
    "actors/peer/pending.ts",
    "a client gets the result of another command at the same index",
    [
      "if (waiting.term !== term) {",
      "if (waiting.term < 0) {",
      "if (waiting.term !== term) { this.#giveUp(waiting, (left) => superseded(left, term), answers);",
    ],
    [
      "(waiting) => waiting.term < term",
      "(waiting) => waiting.term < 0",
      "this.#giveUpAll((waiting) => waiting.term < term, error, answers);",
    ],
  ),
  mutant("actors/peer/pending.ts", "commands of an earlier term stay pending until their index is applied", [
    "(waiting) => waiting.term < term",
    "(waiting) => waiting.term < 0",
    "this.#giveUpAll((waiting) => waiting.term < term, error, answers);",
  ]),
  mutant("actors/peer/pending.ts", "replaced commands still count towards the limit of pending bytes", [
    "this.#bytes -= waiting.bytes; this.#tellResults(waiting, answers); const",
    "this.#tellResults(waiting, answers); const",
  ]),
  mutant(
    "machine/sessions.ts",
    "a command that arrives twice is applied twice",
    [
      "if (sequence !== session.lastSequence + 1 ||",
      "if (sequence < session.lastSequence || sequence > session.lastSequence + 1 ||",
      "if (sequence !== session.lastSequence + 1 || results.length >= MAX_RESULTS) return outOfTurn(id, session, sequence);",
    ],
    [
      "session.lastSequence++;",
      "session.lastSequence = sequence;",
      "session.lastSequence++; results.push(keptOf(applied));",
    ],
  ),
  mutant("actors/peer/driver.ts", "replies are sent before the save", [
    "if (effects.before.length > 0) this.#sendEarly(effects.before);",
    "this.#sendEarly([...effects.before, ...effects.after]);",
  ]),
  mutant("actors/peer/driver.ts", "a failed write is ignored", [
    "this.#options.store.save(save);",
    "try { this.#options.store.save(save); } catch (error) { if (!(error instanceof Error && error.name === 'RaftError')) throw error; }",
    "this.#options.store.save(save); const now = this.#now();",
  ]),
  mutant("raft/log.ts", "a leader sends entries that it read before they were truncated", [
    "if (index <= (this.#held.at(-1)?.lastIndex ?? 0)) this.#hold([]);",
    "",
  ]),
  mutant("actors/peer/applier.ts", "a peer applies entries that are not committed", [
    "Math.min(this.#fetched.at(-1)?.lastIndex ?? 0, raft.commitIndex)",
    "this.#fetched.at(-1)?.lastIndex ?? 0",
  ]),
  mutant(
    "actors/peer/applier.ts",
    "a peer applies entries that it read before they were truncated",
    ["Math.min(this.#fetched.at(-1)?.lastIndex ?? 0, raft.commitIndex)", "this.#fetched.at(-1)?.lastIndex ?? 0"],
    [
      "const { raft, replica, now } = this.#options;",
      "const { raft, replica, now } = this.#options; const { commitIndex } = raft;",
      "apply(): boolean { const { raft, replica, now } = this.#options;",
    ],
    ["Math.min(batch.lastIndex, this.#fetchedTo)", "Math.min(batch.lastIndex, commitIndex)"],
    [
      "if (isInTime) this.#releaseFetched();",
      "if (isInTime) {}",
      "if (!isInTime || batch.lastIndex >= this.#fetchedTo) break; } } if (isInTime) this.#releaseFetched();",
    ],
    [
      "if (!isInTime || batch.lastIndex >= this.#fetchedTo) break;",
      "if (!isInTime || batch.lastIndex >= commitIndex) break;",
    ],
  ),
  mutant("actors/peer/pending.ts", "commands within a snapshot are reported as not applied", [
    'message, outcome: "unknown" };',
    'message, outcome: "not-applied" };',
    'return { code: "ERR_UNKNOWN_OUTCOME", message, outcome: "unknown" };',
  ]),
  mutant("actors/peer/driver.ts", "clients whose commands are within a snapshot get no answer", [
    "this.#requests.pending.coveredBySnapshot(snapshot, this.#replies.ready);",
    "",
  ]),
  mutant("actors/peer/unused-buffers.ts", "a buffer is freed before its entries are applied", [
    "if (lastIndex <= lastApplied && isLast",
    "if (isLast",
    "if (lastIndex <= lastApplied && isLast) this.#free(bytes);",
  ]),
  mutant("actors/peer/unused-buffers.ts", "a packet is freed with its first batch", [
    "if (lastIndex <= lastApplied && isLast)",
    "if (lastIndex <= lastApplied)",
    "if (lastIndex <= lastApplied && isLast) this.#free(bytes);",
  ]),
  mutant("actors/peer/unused-buffers.ts", "buffers are freed before messages that contain them have been sent", [
    "this.#evicted.push(batch);",
    "this.#evicted.push(batch); if (batch.lastIndex % 2 === 0) this.release(batch.lastIndex);",
    "evicted(batch: Batch): void { this.#evicted.push(batch);",
  ]),
  mutant("actors/peer/driver.ts", "chunks of a snapshot are freed before they are saved", [
    "this.#unused.consumed(delivery.bytes);",
    "this.#options.release?.(delivery.bytes.buffer);",
    'if (messages.every(({ type }) => type === "InstallSnapshot")) this.#unused.consumed(delivery.bytes);',
  ]),
  mutant("actors/peer/driver.ts", "chunks of a snapshot are freed before they are sent", [
    "this.#outbox.send(this.#chunkRequests.keep(before));",
    'for (const { message } of before) if (message.type === "InstallSnapshot") this.#options.release?.(message.data.buffer as ArrayBuffer); this.#outbox.send(this.#chunkRequests.keep(before));',
  ]),
  mutant("cluster/replica/replica.ts", "an arriving state is not copied out of its packets, which are then freed", [
    "incoming.add(data.slice());",
    "incoming.add(data);",
  ]),
  mutant("cluster/replica/incoming-state.ts", "the leader's snapshot is installed without its sessions", [
    "const restored = Sessions.restore(sessions);",
    "const restored = Sessions.restore([]);",
  ]),
  mutant("actors/peer/applier.ts", "entries in the log's cache are freed when they are applied", [
    "if (this.#isStored) for (const { bytes } of this.#fetched)",
    "for (const { bytes } of this.#fetched)",
    "if (this.#isStored) for (const { bytes } of this.#fetched) this.#options.consumed(bytes);",
  ]),
  mutant("raft/log.ts", "entries that are cached for the next message are freed", [
    "for (const batch of this.#held) this.#onEvicted(batch);",
    "for (const batch of batches) this.#onEvicted(batch);",
    "for (const batch of this.#held) this.#onEvicted(batch); this.#held = batches;",
  ]),
];

const CLIENTS: readonly Mutant[] = [
  mutant("cluster/client/channel.ts", "a command that was sent is reported as not applied", [
    "call.id = this.#nextId++; call.indeterminate++;",
    "call.id = this.#nextId++;",
  ]),
  mutant("cluster/client/session-pipeline.ts", "a session acknowledges results that it has not received", [
    "const acknowledged = window.peekFront()?.sequence ?? sequence;",
    "const acknowledged = sequence;",
  ]),
];

const READS: readonly Mutant[] = [
  mutant("raft/reads.ts", "a new leader answers reads before it has committed anything", [
    "return state.log.termAt(state.commitIndex) === currentTerm(state);",
    "return currentTerm(state) > 0;",
  ]),
  mutant("raft/reads.ts", "a leader answers reads without a round of heartbeats", [
    "(progress.get(voter)?.ackedRound ?? 0) >= round",
    "(progress.get(voter)?.ackedRound ?? 0) >= 0 * round",
  ]),
  mutant("raft/reads.ts", "a round that began before the read confirms it", [
    "state.leadership.waitingReads.push({ id, from, round: state.leadership.round + 1, index });",
    "state.leadership.waitingReads.push({ id, from, round: state.leadership.round, index });",
  ]),
  mutant("raft/raft.ts", "a refusal of a message from an earlier term confirms later reads", [
    "refuseAppend(state, from, { ...message, round: NO_ROUND }, message.prevLogIndex, -1)",
    "refuseAppend(state, from, message, message.prevLogIndex, -1)",
  ]),
  mutant("actors/peer/client-requests.ts", "a read is answered before its index is applied", [
    "this.queries.release(id, index);",
    "this.queries.release(id, Math.min(0, index));",
  ]),
  mutant("raft/raft.ts", "a follower answers reads without querying the leader", [
    'else if (state.role === "follower" && state.leader !== undefined) state.unforwarded.push(id);',
    'else if (state.role === "follower" && state.leader !== undefined) state.reads.push({ id, index: state.commitIndex });',
  ]),
  mutant("raft/reads.ts", "a lease lasts too long", [
    "return now >= since && now - since < leaseMs;",
    "return now >= since && now - since < 3 * leaseMs;",
    "const since = state.leadership.progress.get(voter)?.ackedAt ?? Number.NEGATIVE_INFINITY; return now >= since && now - since < leaseMs;",
  ]),
  mutant("raft/reads.ts", "a lease starts when the reply arrives", [
    "progress.ackedAt = Math.max(progress.ackedAt, at);",
    "progress.ackedAt = Math.max(progress.ackedAt, state.clock);",
  ]),
  mutant("raft/reads.ts", "a lease is used before anything was committed in the term", [
    "|| leaseMs <= 0 || !knowsCommit(state)) return undefined;",
    "|| leaseMs <= 0) return undefined;",
    "if (!isLeader(state) || leaseMs <= 0 || !knowsCommit(state)) return undefined;",
  ]),
  mutant("raft/initial-state.ts", "requests for read indices reuse their tokens after a restart", [
    "(options.incarnation ?? 0) * 2 ** 32",
    "0",
    "(options.incarnation ?? 0) * 2 ** 32, isWaiting: false",
  ]),
];

const STORAGE: readonly Mutant[] = [
  mutant("storage/tables/record-store.ts", "a save is split into several transactions", [
    "this.commit([...writes, ...swept.writes]);",
    "for (const write of [...writes, ...swept.writes]) this.commit([write]);",
  ]),
  mutant("storage/tables/record-store.ts", "the term is written before the vote, in a transaction of its own", [
    "this.commit([...writes, ...swept.writes]);",
    'if (save.hardState !== undefined) this.commit([metaWrite("hardState", { ...save.hardState, votedFor: undefined })]); this.commit([...writes, ...swept.writes]);',
  ]),
  mutant("storage/tables/record-store.ts", "the term is not saved if there are entries to save", [
    "if (save.hardState !== undefined) writes.push(",
    "if (save.hardState !== undefined && save.batches.length === 0) writes.push(",
  ]),
  mutant("storage/tables/log-records.ts", "truncating the log leaves the terms of removed entries on disk", [
    'for (const table of ["log", "terms"] as const) { for (const key of records.keysFrom(table, from',
    'for (const table of ["log"] as const) { for (const key of records.keysFrom(table, from',
  ]),
  mutant("storage/tables/log-records.ts", "a log that starts again after a snapshot reuses the keys of old entries", [
    "log.shift + Math.max(0, log.lastIndex + 1 - index);",
    "log.shift + 0 * (log.lastIndex + 1 - index);",
  ]),
  mutant("storage/tables/opening.ts", "the incarnation is not saved", [
    'if (used) records.commit([metaWrite("incarnation", incarnation)]);',
    "",
  ]),
  mutant("storage/tables/opening.ts", "a peer that has lost its disk takes part again", [
    "if (born) throw storeLost(identity);",
    "",
    "function create(records: Records, { identity, configuration, born }: StoreOptions): void { if (born) throw storeLost(identity);",
  ]),
  mutant("storage/tables/codec.ts", "checksums of the log are not verified", [
    "if (!hasChecksum(record, crc32(record.subarray(CHECKSUM_BYTES)))) {",
    "if (record.byteLength < CHECKSUM_BYTES) {",
  ]),
  mutant("storage/tables/sweeping.ts", "sweeping deletes entries that are still in use", [
    "return [[0, log.firstIndex + log.shift]];",
    "return [[0, log.firstIndex + log.shift + 2]];",
    'if (table === "log") return [[0, log.firstIndex + log.shift]];',
  ]),
  mutant("storage/tables/record-store.ts", "a durable machine's state is written separately from its index", [
    "this.commit([...writes, ...swept.writes]);",
    'const state = writes.filter(({ table }) => table === "machine"); if (state.length > 0) this.commit(state); this.commit([...writes, ...swept.writes]);',
  ]),
  mutant("storage/tables/opening.ts", "a corrupt last entry is treated as an incomplete write", [
    'const lastKey = records.floor("log", Number.MAX_SAFE_INTEGER) ?? 0;',
    'let lastKey = records.floor("log", Number.MAX_SAFE_INTEGER) ?? 0; try { batchAt(records, pointer, lastKey - shift); } catch { lastKey = records.floor("log", lastKey - 1) ?? 0; }',
  ]),
];

const MEMBERSHIP: readonly Mutant[] = [
  mutant("raft/membership.ts", "membership: a new leader changes it before it has committed an entry (2015)", [
    "!knowsCommit(state) || configurations.latestIndex",
    "(now < 0 && !knowsCommit(state)) || configurations.latestIndex",
  ]),
  mutant("raft/membership.ts", "membership: a second change begins while the first is open", [
    "configurations.latestIndex > state.commitIndex",
    "configurations.latestIndex < 0",
  ]),
  mutant("raft/membership.ts", "membership: an id is used again", [
    "isMember || removed.includes(peer) ?",
    "isMember ?",
  ]),
  mutant(
    "raft/membership.ts",
    "membership: the last voter is removed",
    ['if (without(voters).length === 0) return "last-voter";', ""],
    ["if (!isQuorum(next.voters,", "if (next.voters.length > 0 && !isQuorum(next.voters,"],
  ),
  mutant("raft/replication.ts", "membership: a truncated change stays in effect", [
    "state.configurations.truncatedFrom(conflict);",
    "",
  ]),
  mutant("raft/replication.ts", "membership: a follower ignores changes in its log", [
    "state.configurations.appended(missing);",
    "",
  ]),
  mutant("raft/snapshot.ts", "membership: a snapshot has the latest configuration", [
    "configuration: state.configurations.at(given.index)",
    "configuration: state.configurations.latest",
  ]),
  mutant("raft/snapshot.ts", "membership: an installed snapshot does not replace the configuration", [
    "state.configurations.resetTo(info);",
    "",
  ]),
  mutant("raft/initial-state.ts", "membership: a restart forgets the changes after the snapshot", [
    "stored.configurations ?? scanConfigurations(log, index)",
    "(stored.configurations ?? scanConfigurations(log, index)).slice(0, 0)",
  ]),
  mutant("storage/tables/configuration-records.ts", "membership: a store's index keeps a truncated change", [
    "before.filter(({ index }) => index < truncateFrom)",
    "before.filter(() => truncateFrom > 0)",
  ]),
  mutant("raft/commit.ts", "membership: learners count for a commit", [
    "quorumValue(votersOf(state),",
    "quorumValue([...votersOf(state), ...(state.configurations.latest.learners ?? [])],",
  ]),
  mutant("raft/commit.ts", "membership: the old majority commits a change", [
    "quorumValue(votersOf(state),",
    "quorumValue(now < 0 ? votersOf(state) : state.configurations.at(state.commitIndex).voters,",
  ]),
  mutant("raft/commit.ts", "membership: a leader that removes itself counts itself", [
    "quorumValue(votersOf(state),",
    "quorumValue([...new Set([...votersOf(state), state.options.id])],",
  ]),
  mutant("raft/reads.ts", "membership: learners confirm reads", [
    "return isQuorum(votersOf(state), (voter) => voter === id ||",
    "return isQuorum([...votersOf(state), ...(state.configurations.latest.learners ?? [])], (voter) => voter === id ||",
  ]),
  mutant("raft/replication.ts", "membership: learners keep a leader in office", [
    "return isQuorum(votersOf(state), (id) => id === state.options.id || (progress.get(id)?.silentMs",
    "return isQuorum([...votersOf(state), ...(state.configurations.latest.learners ?? [])], (id) => id === state.options.id || (progress.get(id)?.silentMs",
  ]),
  mutant("raft/election.ts", "membership: a learner campaigns", [
    "if (!mayCampaign(state)) return;",
    "if (!mayCampaign(state) && !state.configurations.latest.learners?.includes(state.options.id)) return;",
  ]),
  mutant("raft/election.ts", "membership: a removed peer never campaigns", [
    "if (!mayCampaign(state)) return;",
    "if (!mayCampaign(state) || !isVoter(state)) return;",
  ]),
  mutant("raft/election.ts", "membership: a removed candidate counts its own vote", [
    "return isQuorum(votersOf(state), (voter) => state.granted.has(voter));",
    "return state.granted.size > votersOf(state).length / 2;",
  ]),
  mutant("raft/raft.ts", "membership: messages from outside the configuration are ignored", [
    "if (from === state.options.id ||",
    'if (from === state.options.id || (state.role !== "leader" && !this.configuration.voters.includes(from)) ||',
  ]),
  mutant("raft/transfer.ts", "membership: a removed leader does not step down", [
    "if (state.configurations.latestIndex > state.commitIndex || isVoter(state)) return;",
    "if (state.commitIndex > 0) return;",
  ]),
  mutant("raft/reads.ts", "transfer: the lease outlasts a TimeoutNow", ["state.leadership.hasSentTimeoutNow ||", ""]),
  mutant("raft/reads.ts", "transfer: the lease returns when the transfer is given up", [
    "state.leadership.hasSentTimeoutNow ||",
    "state.leadership.leaderTransfer !== undefined ||",
  ]),
  mutant("raft/election.ts", "transfer: the mark stays on later campaigns", [
    "state.isTransferee = isTransferee;",
    "state.isTransferee ||= isTransferee;",
  ]),
  mutant("raft/raft.ts", "transfer: a TimeoutNow of an earlier term counts", [
    "if (!stale) onTimeoutNow(state, now);",
    'if (state.role !== "leader") onTimeoutNow(state, now);',
  ]),
  mutant("raft/transfer.ts", "transfer: it is never given up", [
    "if (now >= leadership.leaderTransfer.deadline)",
    "if (now < 0)",
  ]),
];

const EXECUTOR = "services/object/executor/executor.ts";
const CACHE_SYNC = "services/object/executor/cache-sync.ts";

const QUIESCENCE: readonly Mutant[] = [
  mutant("raft/quiescence.ts", "quiescence: a follower that wakes keeps its long election timer", [
    "resetElectionTimer(state, state.clock);",
    "if (leader === undefined) resetElectionTimer(state, state.clock);",
  ]),
  mutant("raft/quiescence.ts", "quiescence: a probe needs no acknowledgement", [
    "if (leadership.isAsleep || !state.isQuiescent) leadership.consentRound",
    "if (!state.isQuiescent) leadership.consentRound",
  ]),
  mutant("cluster/client/proposer.ts", "quiescence: a call wakes no follower", ["this.#sleepers.onCall(call);", ""]),
  mutant("raft/quiescence.ts", "quiescence: a leader that wakes sends no heartbeat until the probe", [
    "if (leadership.isAsleep) leadership.heartbeatAt = state.clock;",
    "",
  ]),
  mutant("raft/quiescence.ts", "quiescence: a leader counts no idle heartbeats", [
    "if (!state.isQuiescent) leadership.awakeBeats--;",
    "",
  ]),
];

const DEFERRAL: readonly Mutant[] = [
  mutant("raft/replication.ts", "deferral: deferred entries count as stored", [
    "hasDeferred = true;",
    "hasDeferred = true; progress.matchIndex = log.lastIndex;",
  ]),
];

const OBJECTS: readonly Mutant[] = [
  mutant("services/object/store/object-store.ts", "objects: a commit ignores the version", [
    "versionOf(state) === expected",
    "true",
  ]),
  mutant("services/object/store/recent-changes.ts", "objects: only the last of several changes is sent", [
    "for (const change of commit.changes) changes.push(change);",
    "changes.splice(0, changes.length, ...commit.changes);",
  ]),
  mutant("services/object/store/object-rows.ts", "objects: removed rows stay in the store", [
    "if (text.startsWith(REMOVED)) blindDelete(state, prefix + key); else state",
    "if (!text.startsWith(REMOVED)) state",
  ]),
  mutant("services/object/store/commit-leases.ts", "objects: a commit lease ends only by the log's time", [
    "|| queue.some(([waiting]) => waiting === executor);",
    ";",
  ]),
  mutant(CACHE_SYNC, "objects: unchanged calls are released without a check of the version", [
    "call.number > this.#current && !isLocal(call)",
    "false",
  ]),
  mutant(CACHE_SYNC, "objects: reads catch up with a local query", [
    'const consistency = freshness === "read-first" && !queue.isEmpty ? "linearizable" : "local";',
    'if (freshness === "read-first") this.#current = queue.last; const consistency = "local";',
  ]),
  mutant(CACHE_SYNC, "objects: calls made during a query count as checked by it", [
    'if (consistency !== "local") this.#current = Math.max(this.#current, last);',
    'if (consistency !== "local") this.#current = queue.last;',
  ]),
  mutant(EXECUTOR, "objects: no rollback after a conflict", [
    "if (applied === undefined) await this.#runner.rollBack();",
    "if (applied === undefined) this.#runner.keep();",
  ]),
  mutant(EXECUTOR, "objects: outcomes are released after a conflict", [
    "return await committed;",
    "return (await committed) ?? [];",
  ]),
  mutant(EXECUTOR, "objects: calls run again after an unknown outcome", [
    "for (const call of calls) if (!call.isRead) queue.fail(call, error);",
    "",
  ]),
  mutant("services/object/executor/committer.ts", "objects: a sole owner ignores a commit of unknown outcome", [
    '(error as RaftError).outcome === "unknown" ? "indeterminate" : before',
    '(error as RaftError).outcome === undefined ? "indeterminate" : before',
  ]),
  mutant(
    "services/object/executor/call-queue.ts",
    "objects: a call that is abandoned during its commit counts as not applied",
    ["!call.isRead && this.#taken.includes(call)", "false"],
  ),
  mutant("services/object/runner/instance-runner.ts", "objects: local reads see the batch in flight", [
    'this.cache.show("before");',
    "void calls;",
  ]),
  mutant("services/object/state/large-state.ts", "objects: a call that throws is not undone", [
    "graph.stamps.returnBorrowed(); this.#undo();",
    "graph.isOpen = false; this.#untouch();",
  ]),
  mutant("services/object/state/large-state.ts", "objects: the pages of a rolled-back batch count as stored", [
    "this.#pages.discard();",
    "this.#pages.keep();",
    'this.#move(this.#sealed, "before"); this.#pages.discard();',
  ]),
];

const BATCH = "services/object/runner/open-batch.ts";
const TRANSACTION = "services/object/runner/transaction.ts";

/** They are simulated with many objects, by their names. */
const MANY_OBJECTS: readonly Mutant[] = [
  mutant(TRANSACTION, "many objects: an inner call is not undone", [
    "this.#undoLog.push(() => state.rewind(mark));",
    "void mark;",
  ]),
  mutant(TRANSACTION, "many objects: an object that a failed call has created stays", [
    "this.#undoLog.push(discard);",
    "",
  ]),
  mutant(TRANSACTION, "many objects: a deletion is not stored", ["this.effects.push([DELETE, name]);", "void DELETE;"]),
  mutant(TRANSACTION, "many objects: a call that catches the interruption for a load goes on", [
    "throw this.abort(INTERRUPTED);",
    "throw INTERRUPTED;",
  ]),
  mutant("services/object/runner/due-timers.ts", "many objects: a timer that its batch has superseded still runs", [
    "return (changedAt.get(object) ?? 0) <= setAt && (changedAt.get(timerName(object, key)) ?? 0) <= setAt;",
    "return changedAt.has(object + key) || setAt >= 0;",
  ]),
  mutant("services/object/methods/timer-rules.ts", "many objects: a timer that has run runs again", [
    "if (everyMs === undefined) return null;",
    "if (everyMs === undefined) return { method, given, ...dueAt(now + 500) };",
  ]),
  mutant("services/object/methods/timer-rules.ts", "many objects: an interval has no successor", [
    "if (everyMs === undefined) return null;",
    "if (everyMs === undefined || at > 0) return null;",
  ]),
  mutant("services/object/store/work/timers.ts", "many objects: timers run early", [
    "sortable(time + 1)",
    "sortable(time + 50)",
  ]),
  mutant("services/object/store/effects.ts", "many objects: a deleted object keeps its timers", [
    "cancelTimers(state, rules, effect[1]);",
    "void cancelTimers;",
  ]),
  mutant("services/object/executor/timer-watch.ts", "many objects: an executor overlooks the timers that it has set", [
    "if (timer?.due != null) this.#expect(object, timer.due);",
    "",
  ]),
  mutant(BATCH, "many objects: a receipt is not stored", ["this.addEffects([[PUT_RECEIPT, key, added]]);", ""]),
  mutant(BATCH, "many objects: a batch overlooks its own receipts", ["this.#receipts.set(key, added);", ""]),
  mutant("services/object/runner/object-cache.ts", "many objects: a change is not applied to a cached object", [
    "object.addChange(change[2]);",
    "void object;",
  ]),
  mutant("services/object/runner/object-cache.ts", "many objects: a deletion is not applied to a cached object", [
    "else object.discard();",
    "",
  ]),
];

const TASK_STORE = "services/object/store/work/tasks.ts";
const WORKER = "services/object/tasks/worker.ts";
const ATTEMPT = "services/object/tasks/attempt.ts";

/** They are simulated with workers, by their names. */
const TASKS: readonly Mutant[] = [
  mutant(TRANSACTION, "tasks: a call that is undone keeps its tasks", [
    "this.effects.length = effects;",
    "this.effects = this.effects.filter(([op], at) => at < effects || op === TASK);",
  ]),
  mutant("services/object/store/effects.ts", "tasks: a delayed task is not stored", [
    "else tasks.enqueue(effect[1], effect[2], effect[3]);",
    "else if (effect[3].at <= now) tasks.enqueue(effect[1], effect[2], effect[3]);",
  ]),
  mutant("services/object/store/effects.ts", "tasks: a deleted object gets its callbacks", [
    "cancelCallbacks(state, effect[1]);",
    "void cancelCallbacks;",
  ]),
  mutant(BATCH, "tasks: keys repeat between commits", [
    // biome-ignore lint/suspicious/noTemplateCurlyInString: it is source code.
    "`${this.#work.id}.${(++this.#keys).toString(36)}`",
    "(++this.#keys).toString(36)",
  ]),
  mutant("services/object/methods/plan-task.ts", "tasks: a delay is ignored", [
    "Math.max(now, now + delayMs, notBefore)",
    "Math.max(now, delayMs, notBefore)",
  ]),
  mutant("services/object/executor/direct-leases.ts", "tasks: a direct lease ignores the task's group", [
    "task === null || task.group !== undefined",
    "task === null",
  ]),
  mutant(TASK_STORE, "tasks: a report counts after its lease has expired", [
    "task?.lease === held && now < (task.due as number)",
    "task?.lease === held",
  ]),
  mutant(TASK_STORE, "tasks: a report counts under the lease of another attempt", [
    "task?.lease === held &&",
    'task?.lease !== undefined && held !== "" &&',
  ]),
  mutant(TASK_STORE, "tasks: a renewal does not extend the lease", [
    "this.#set(object, key, { ...task, due: now + leaseMs });",
    "void leaseMs;",
  ]),
  mutant(TASK_STORE, "tasks: an attempt whose process dies does not count", [
    "this.#fail(object, key, task, EXPIRED, false, now);",
    'this.#take(object, task, [key, EXPIRED.name, "released"], now, leaseMs);',
  ]),
  mutant(TASK_STORE, "tasks: an attempt that stop() cuts off counts", [
    "{ ...free, due: now }",
    "{ ...free, due: now, failures: (task.failures ?? 0) + 1 }",
  ]),
  mutant(TASK_STORE, "tasks: a permanent error is retried", ['state === "failed for good"', "false"]),
  mutant(TASK_STORE, "tasks: a result is not delivered", ["this.#callBack(key, task.onSuccess, outcome, now);", ""]),
  mutant(TASK_STORE, "tasks: a final error is not delivered", [
    "this.#callBack(key, task.onFailure, JSON.stringify([[error]]), now);",
    "",
  ]),
  mutant(TASK_STORE, "tasks: a task outlives its result, and delivers another", [
    "this.#callBack(key, task.onSuccess, outcome, now); this.#remove(object, key, task);",
    "this.#callBack(key, task.onSuccess, outcome, now);",
  ]),
  mutant(TASK_STORE, "tasks: a cancelled task delivers its result", [
    "this.#set(object, key, { ...task, isCancelled: true });",
    "return;",
  ]),
  mutant(TASK_STORE, "tasks: a cancelled task frees its group at once", [
    "task?.lease !== undefined && task.group !== undefined",
    'task?.lease === "" && task.group !== undefined',
  ]),
  mutant(TASK_STORE, "tasks: a cancelled task frees its group before its worker knows", [
    "task.isCancelled && !mayBeRunning",
    "task.isCancelled && (!mayBeRunning || true)",
  ]),
  mutant(TASK_STORE, "tasks: the tasks of a group run concurrently", [
    "isBlocked ? { ...task, isBlocked } : task",
    "task",
  ]),
  mutant(TASK_STORE, "tasks: a group runs its latest task first", [
    'const [next] = this.#state.entries({ prefix, from: prefix + (this.#floors.get(prefix) ?? "") });',
    "const next = [...this.#state.entries({ prefix, from: prefix + sortable(0) })].at(-1);",
  ]),
  mutant(TASK_STORE, "tasks: cancelling a waiting task starts the next of its group", [
    "group === undefined || isBlocked",
    "group === undefined || isBlocked === null",
  ]),
  mutant(TASK_STORE, "tasks: a task that has failed for good holds up its group", [
    "this.#leave(object, task); this.#count(object).failed++;",
    "this.#count(object).failed++;",
  ]),
  mutant(TASK_STORE, "tasks: a task before the floor of the index is overlooked", [
    "lowerFloor(this.#floors, object, timer.due, this.#timers.latest);",
    "void lowerFloor;",
  ]),
  mutant(ATTEMPT, "tasks: the key changes with each attempt", [
    "handler(input as never, context)",
    "handler(input as never, { ...context, key: attempt > 1 ? key + attempt : key })",
  ]),
  mutant(ATTEMPT, "tasks: an attempt that times out counts as a success", [
    "this.#fail(error); this.#controller.abort(error);",
    'this.#end([key, lease, "succeeded", "[[null]]"]); this.#controller.abort(error);',
  ]),
  mutant(ATTEMPT, "tasks: a handler that hangs is never timed out", [
    "this.#fail(error); this.#controller.abort(error);",
    "void error;",
  ]),
  mutant(WORKER, "tasks: a worker that is cut off lets its handlers run on", [
    "if (this.#cancelExpiry === undefined) this.#expire();",
    "",
  ]),
  mutant(WORKER, "tasks: a handler begins under a lease that has expired", [
    "this.#clock.wall() >= heldUntil",
    "heldUntil < 0",
  ]),
  mutant(WORKER, "tasks: a worker ignores the refusal of a renewal", [
    "for (const key of result.lost) this.#lose(key);",
    "",
  ]),
  mutant(WORKER, "tasks: a sole owner is not told of callbacks", ["this.#host.refresh();", "void 0;"]),
];

/*
 * Known bugs that are not in this list, because other parts of the design make them harmless here:
 *
 * - Election timeouts that are not random (§5.2). Candidates ask for pre-votes first, so they take no votes from each
 *   other. And delays always differ a little, so one of them gets ahead anyway.
 * - Progress that a late rejection resets (etcd #1366). `Progress.becomeProbe` never goes below the index that is known to
 *   match.
 * - A `durableIndex` that is not lowered when the log is truncated, or an acknowledgement of a write whose entries have
 *   been replaced since ("ABA" in hashicorp and etcd). Writes are synchronous, so the peer handles no message between a
 *   save and the report of it, and that report sets `durableIndex` again.
 * - A former leader that grants a read that was requested in an earlier term. It was the leader at the time of the
 *   request, so its index is valid for that read.
 * - Accepting messages from a peer's previous incarnation, if the network delivers them. Their content had been
 *   persisted, and a request carries its sender's incarnation, which the reply must echo.
 * - A refusal of entries before the start of the log (openraft #511), if the log is not truncated too. The leader sends
 *   such entries only if acknowledgements were lost. It soon compacts its own log, and then sends a snapshot instead.
 * - A transfer of a snapshot that ends only with an acknowledgement of exactly its index (etcd). A follower that
 *   acknowledges more has all entries of the leader, and the leader's next snapshot ends the transfer.
 * - A second RequestVote of the same candidate that gets no vote. That only costs a term.
 *
 * Also left out: a worker that takes the refusal of an old report for the loss of a new lease. It needs an order of events
 * that is too rare, and test/services/object/tasks/task-leases.test.ts plays it.
 */

/** The bugs that test/mutants/run.ts plants, one at a time. */
export const MUTANTS: readonly Mutant[] = [
  ...VOTES,
  ...REPLICATION,
  ...SNAPSHOTS,
  ...APPLYING,
  ...CLIENTS,
  ...READS,
  ...STORAGE,
  ...MEMBERSHIP,
  ...QUIESCENCE,
  ...DEFERRAL,
  ...OBJECTS,
  ...MANY_OBJECTS,
  ...TASKS,
];
