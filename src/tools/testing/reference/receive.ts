import { acknowledge, demandMajority } from "./leader.ts";
import { eachEntry, sameValue } from "./plain-log.ts";
import { receiveReadIndex, receiveReadIndexReply } from "./reads.ts";
import { demand } from "./rules.ts";
import type { Server } from "./server.ts";
import { receiveInstallSnapshot, receiveInstallSnapshotReply } from "./snapshots.ts";
import type {
  AppendEntries,
  AppendEntriesReply,
  Message,
  PreVoteReply,
  RaftCall,
  RequestVoteReply,
  Shown,
  VoteRequest,
} from "./trace.ts";
import { type Permits, updateTerm } from "./transitions.ts";

type Received = RaftCall & { readonly kind: "step" };

/**
 * Receive(m): the changes that a message permits. Changes of the term and of the log are made here.
 * @param shown the visible state of the server after the step.
 */
export function receive(server: Server, { from, incarnation, message, now }: Received, shown: Shown): Permits {
  // Dissertation 4.1: the sender need not be in the receiver's configuration.
  if (from === server.id) return {};
  // Messages of a process that was replaced by a later one count as lost.
  if (incarnation < (server.incarnations.get(from) ?? 0)) return {};
  server.incarnations.set(from, incarnation);
  if (message.term > server.currentTerm && raisesTerm(message)) {
    if (message.type === "RequestVote" && shown.currentTerm === server.currentTerm)
      return disregard(server, message, now);
    updateTerm(server, message.term);
  }
  switch (message.type) {
    case "PreVote":
      return receivePreVote(server, from, message, now);
    case "PreVoteReply":
      return receivePreVoteReply(server, from, message, now);
    case "RequestVote":
      return receiveRequestVote(server, from, message, now, shown);
    case "RequestVoteReply":
      return receiveRequestVoteReply(server, from, message);
    case "AppendEntries":
      return receiveAppendEntries(server, from, message, now);
    case "AppendEntriesReply":
      return receiveAppendEntriesReply(server, from, message);
    case "InstallSnapshot":
      return receiveInstallSnapshot(server, from, message, now, shown);
    case "InstallSnapshotReply":
      return receiveInstallSnapshotReply(server, from, message);
    case "ReadIndex":
      return receiveReadIndex(server, from, message);
    case "TimeoutNow":
      return message.term === server.currentTerm ? { campaign: "invited" } : {};
    case "ReadIndexReply":
      return receiveReadIndexReply(server, from, message);
  }
}

/**
 * Whether the receiver of a message adopts its term. PreVotes and their grants carry a term that has not begun
 * (dissertation 9.6).
 */
function raisesTerm(message: Message): boolean {
  return message.type !== "PreVote" && !(message.type === "PreVoteReply" && message.voteGranted);
}

/** Leader stickiness: a server with a current leader ignores a RequestVote, including its term (dissertation 4.2.3). */
function disregard(server: Server, { term, isTransfer }: VoteRequest, now: number): Permits {
  demand(
    isTransfer !== true,
    "transfer",
    () => `it ignores a RequestVote of term ${term} that its leader has asked for`,
  );
  demand(
    server.role === "leader" || server.hasCurrentLeader(now),
    "updateTerm",
    () => `it stays in term ${server.currentTerm} after a RequestVote of term ${term}, but has no current leader`,
  );
  return {};
}

function receivePreVote(server: Server, from: string, message: VoteRequest, now: number): Permits {
  const { currentTerm, votedFor } = server;
  const isFree = votedFor === undefined || votedFor === from;
  const mayVote = message.term > currentTerm || (message.term === currentTerm && isFree);
  const isUpToDate = server.isUpToDate(message.lastLogIndex, message.lastLogTerm);
  const isBound = server.hasCurrentLeader(now);
  const complaint = describeLogs(message, server);
  server.owed.push({
    to: from,
    type: "PreVoteReply",
    check: (reply) => {
      if (reply.type !== "PreVoteReply") return;
      // If the server has entered that term or a later one since, it refuses, and replies with its new term.
      const isWithdrawn = !reply.voteGranted && reply.term >= message.term && reply.term <= server.currentTerm;
      demand(
        (reply.term === currentTerm || isWithdrawn) && reply.proposedTerm === message.term,
        "replies",
        () =>
          `${from} sent PreVote for term ${message.term}, but the reply has term ${reply.term} and proposed term ${reply.proposedTerm}`,
      );
      if (!reply.voteGranted) return;
      demand(
        mayVote,
        "preVote",
        () =>
          `it grants a pre-vote for term ${message.term}, but is in term ${currentTerm} with a vote for ${votedFor}`,
      );
      demand(isUpToDate, "upToDate", () => complaint);
      demand(!isBound, "stickiness", () => `it grants a pre-vote to ${from}, but has a current leader`);
    },
  });
  return {};
}

function receivePreVoteReply(server: Server, from: string, message: PreVoteReply, now: number): Permits {
  if (server.role !== "pre-candidate" || message.proposedTerm !== server.currentTerm + 1) return {};
  if (message.voteGranted) server.preVotes.set(from, now);
  return { campaign: "ongoing" };
}

/** HandleRequestVoteRequest: the server may vote for the sender. */
function receiveRequestVote(server: Server, from: string, message: VoteRequest, now: number, shown: Shown): Permits {
  const { currentTerm } = server;
  const isStale = message.term < currentTerm;
  const isFree = server.votedFor === undefined || server.votedFor === from;
  const isUpToDate = server.isUpToDate(message.lastLogIndex, message.lastLogTerm);
  const isBound = message.isTransfer !== true && server.hasCurrentLeader(now);
  const complaint = describeLogs(message, server);
  server.owed.push({
    to: from,
    type: "RequestVoteReply",
    check: (reply) => {
      if (reply.type !== "RequestVoteReply") return;
      demand(
        reply.term === currentTerm,
        "replies",
        () => `a RequestVote that was received in term ${currentTerm} is answered in term ${reply.term}`,
      );
      if (!reply.voteGranted) return;
      demand(!isStale, "staleTerm", () => `a vote for ${from} of term ${message.term} in term ${currentTerm}`);
      demand(
        isFree && shown.votedFor === from,
        "oneVote",
        () => `${from} is granted the vote in term ${currentTerm}, but it voted for ${shown.votedFor ?? "nobody"}`,
      );
      demand(isUpToDate, "upToDate", () => complaint);
      demand(!isBound, "stickiness", () => `it votes for ${from}, but has a current leader`);
    },
  });
  if (isStale) return {};
  const grants = shown.votedFor === from;
  if (grants && server.votedFor === undefined) demand(isUpToDate, "upToDate", () => complaint);
  // A pre-candidate that votes for another abandons its own campaign.
  return grants && server.role === "pre-candidate" ? { voteFor: from, stepDown: "it votes" } : { voteFor: from };
}

/** Describes how the candidate's log is behind. */
function describeLogs({ lastLogIndex, lastLogTerm }: VoteRequest, { log }: Server): string {
  const theirs = `${lastLogIndex} of term ${lastLogTerm}`;
  return `it votes for a log that ends with ${theirs}, but its own ends with ${log.lastIndex} of term ${log.lastTerm}`;
}

/** HandleRequestVoteResponse. */
function receiveRequestVoteReply(server: Server, from: string, message: RequestVoteReply): Permits {
  if (message.term !== server.currentTerm || server.role !== "candidate") return {};
  if (message.voteGranted) server.votesGranted.add(from);
  return { election: true };
}

/** HandleAppendEntriesRequest, for any number of entries. */
function receiveAppendEntries(server: Server, from: string, message: AppendEntries, now: number): Permits {
  const { currentTerm } = server;
  const { prevLogIndex, prevLogTerm, round, leaderCommit } = message;
  const matchIndex = message.batches.at(-1)?.lastIndex ?? prevLogIndex;
  const isCurrent = message.term === currentTerm;
  if (isCurrent) {
    demand(server.role !== "leader", "oneLeader", () => `${from} and it both lead in term ${currentTerm}`);
    server.heardLeader(from, now);
  }
  const success = isCurrent && appendEntries(server, message);
  const reply = (sent: Message) => {
    if (sent.type !== "AppendEntriesReply") return;
    demand(
      sent.term === currentTerm && sent.round === (isCurrent ? round : 0) && sent.prevLogIndex === prevLogIndex,
      "replies",
      () => `round ${round} after ${prevLogIndex}, received in term ${currentTerm}, gets a reply that does not match`,
    );
    demand(
      sent.success === success,
      "consistency",
      () => `it ${sent.success ? "accepts" : "rejects"} entries after ${prevLogIndex} of term ${prevLogTerm}`,
    );
    demand(
      sent.matchIndex === (success ? matchIndex : 0),
      "matchIndex",
      () =>
        `it says that its log matches up to ${sent.matchIndex}, but the request proves that only up to ${success ? matchIndex : 0}`,
    );
    // The end of §5.3: the reply carries the index at which the leader retries. It must not be after the failed one.
    demand(
      success || sent.conflictIndex <= Math.max(1, prevLogIndex),
      "consistency",
      () => `it lacks an entry ${prevLogIndex}, but names ${sent.conflictIndex}`,
    );
  };
  if (!message.isQuiet || !success) server.owed.push({ to: from, type: "AppendEntriesReply", check: reply });
  if (!isCurrent) return {};
  const limit = Math.min(leaderCommit, matchIndex);
  return {
    stepDown: `${from} leads`,
    leaders: [from],
    commit: (index) => {
      demand(
        success && index <= limit,
        "followerCommit",
        () =>
          `${index} is committed, by a leader that says ${leaderCommit} and has shown ${success ? matchIndex : "nothing"}`,
      );
    },
  };
}

/**
 * Appends the entries of a message, and removes conflicting ones (AppendEntries 3 and 4).
 * @returns false if the log lacks the entry before them (AppendEntries 2).
 */
function appendEntries(server: Server, { prevLogIndex, prevLogTerm, batches }: AppendEntries): boolean {
  const { log } = server;
  // Entries before the log's base are committed, so they are in the leader's log too.
  if (prevLogIndex >= log.baseIndex && log.termAt(prevLogIndex) !== prevLogTerm) return false;
  let expected = prevLogIndex + 1;
  eachEntry(batches, (index, entry) => {
    demand(index === expected, "appendEntries", () => `entry ${index} comes after ${expected - 1}`);
    expected++;
    if (index <= log.baseIndex) return;
    const own = log.at(index);
    if (own?.term === entry.term) {
      demand(
        sameValue(own, entry.value),
        "logMatching",
        () => `entry ${index} of term ${entry.term} differs in content from the one in its log`,
      );
      return;
    }
    if (own !== undefined) {
      demand(
        index > server.commitIndex,
        "leaderCompleteness",
        () => `entry ${index} of term ${own.term} is committed, but one of term ${entry.term} would replace it`,
      );
      server.truncateFrom(index);
    }
    server.append(entry);
  });
  return true;
}

/** HandleAppendEntriesResponse. */
function receiveAppendEntriesReply(server: Server, from: string, message: AppendEntriesReply): Permits {
  const { leadership } = server;
  if (message.term !== server.currentTerm || leadership === undefined) return {};
  acknowledge(server, from, message.round, message.success ? message.matchIndex : 0);
  return { commit: (index) => demandMajority(server, index) };
}
