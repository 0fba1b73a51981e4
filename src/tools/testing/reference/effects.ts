import { beginSave, demandSaved } from "./disk.ts";
import { eachEntry } from "./plain-log.ts";
import { demandReadable, demandReleased } from "./reads.ts";
import { demand } from "./rules.ts";
import type { Leadership, Owed, Server } from "./server.ts";
import { aboutChunk } from "./snapshots.ts";
import type {
  AppendEntries,
  Effects,
  InstallSnapshot,
  InstallSnapshotReply,
  Message,
  Outgoing,
  VoteRequest,
} from "./trace.ts";
import { sendTimeoutNow } from "./transfer.ts";

/** Checks the effects of all steps since effects were last taken: messages, a save, and released reads. */
export function takeEffects(server: Server, effects: Effects | undefined): void {
  if (effects !== undefined) {
    for (const outgoing of effects.before) sendBefore(server, outgoing);
    if (effects.save !== undefined) beginSave(server, effects.save);
    else if (effects.after.length > 0) demandPersisted(server);
    for (const outgoing of effects.after) sendAfter(server, outgoing);
    for (const { id, index } of effects.reads) demandReleased(server, id, index);
  }
  // Any message may be lost, so those that were not sent by now never will be.
  server.asked = [];
  server.owed = [];
  server.ended = [];
  server.pendingReads = server.pendingReads.filter(({ term }) => term === server.leadership?.term);
  if (server.leadership !== undefined) server.leadership.configurations = [server.log.configuration];
  server.iteration++;
}

/** Checks that everything is on disk: a server may reply without a save only if it has nothing to save. */
function demandPersisted(server: Server): void {
  const { durable, currentTerm, votedFor, dirtyFrom, log } = server;
  const isSaved = durable.currentTerm === currentTerm && durable.votedFor === votedFor && dirtyFrom > log.lastIndex;
  demand(
    isSaved && durable.log.lastIndex === log.lastIndex,
    "persistFirst",
    () =>
      `it replies in term ${currentTerm} with a log up to ${log.lastIndex}, but only term ${durable.currentTerm} and entries ` +
      `up to ${Math.min(durable.log.lastIndex, dirtyFrom - 1)} are on its disk`,
  );
  demandSaved(server);
}

/** Checks a message that is sent before the save is durable. */
function sendBefore(server: Server, { to, message }: Outgoing): void {
  if (message.type === "InstallSnapshotReply") {
    answerBefore(server, to, message);
    return;
  }
  demand(
    message.type === "AppendEntries" || message.type === "InstallSnapshot",
    "persistFirst",
    () => `${message.type} is sent before the save`,
  );
  const { durable, id } = server;
  demand(
    durable.currentTerm === message.term && durable.votedFor === id,
    "leaderWrites",
    () =>
      `${message.type} of term ${message.term} is sent before the save, but the disk has term ${durable.currentTerm} and a ` +
      `vote for ${durable.votedFor ?? "nobody"}`,
  );
  sendAsLeader(server, message);
}

/**
 * Checks the reply to a chunk that is sent before the save. This is safe, since the chunks of an incomplete snapshot are
 * lost with the process anyway, saved or not. But the reply must not say that the snapshot is installed, and its term
 * must be durable.
 */
function answerBefore(server: Server, to: string, reply: InstallSnapshotReply): void {
  const { durable, owed } = server;
  demand(
    !reply.installed && durable.currentTerm === reply.term,
    "persistFirst",
    () =>
      `before the save a chunk is answered in term ${reply.term}, ${reply.installed ? "as installed" : "as not installed"}, ` +
      `and term ${durable.currentTerm} is on disk`,
  );
  const at = owed.findIndex((other) => other.to === to && other.about === aboutChunk(reply));
  demandReply(owed[at], to, reply);
  owed.splice(at, 1);
}

function sendAsLeader(server: Server, message: AppendEntries | InstallSnapshot): void {
  const leadership = server.leadershipOf(message.term);
  demand(
    leadership !== undefined,
    message.type === "AppendEntries" ? "appendEntries" : "sendSnapshot",
    () => `${message.type} of term ${message.term}, in which it does not lead`,
  );
  const { sentRounds } = leadership;
  if (message.round > (sentRounds.at(-1)?.round ?? 0)) sentRounds.push({ round: message.round, at: server.clock });
  if (message.type === "AppendEntries") sendEntries(leadership, message);
  else sendChunk(leadership, message);
}

/** AppendEntries(i, j): a leader sends entries of its log. */
function sendEntries({ log, commitIndex }: Leadership, message: AppendEntries): void {
  const { prevLogIndex, prevLogTerm, leaderCommit } = message;
  demand(
    log.termAt(prevLogIndex) === prevLogTerm,
    "appendEntries",
    () =>
      `it says that its entry ${prevLogIndex} is of term ${prevLogTerm}, but it is of term ${log.termAt(prevLogIndex)}`,
  );
  demand(
    leaderCommit <= commitIndex,
    "appendEntries",
    () => `it says that ${leaderCommit} is committed, but only ${commitIndex} is`,
  );
  let expected = prevLogIndex + 1;
  eachEntry(message.batches, (index, entry) => {
    demand(
      index === expected && log.at(index) !== undefined && log.has(index, entry),
      "appendEntries",
      () => `it sends an entry ${index} of term ${entry.term} after ${expected - 1}, which is not in its log`,
    );
    expected++;
  });
}

function sendChunk({ log, commitIndex }: Leadership, message: InstallSnapshot): void {
  const { lastIncludedIndex: index, lastIncludedTerm: term, chunk, info } = message;
  demand(
    index <= commitIndex && log.termAt(index) === term,
    "sendSnapshot",
    () =>
      `it sends a snapshot of ${index} of term ${term}, with ${commitIndex} committed, of term ${log.termAt(index)}`,
  );
  demand(
    chunk > 0 || (info?.index === index && info.term === term),
    "sendSnapshot",
    () => `the first chunk of the snapshot of ${index} does not describe the snapshot`,
  );
}

/** Checks a message that is sent once the save, if there is one, is durable. */
function sendAfter(server: Server, { to, message }: Outgoing): void {
  switch (message.type) {
    case "AppendEntries":
    case "InstallSnapshot":
      sendAsLeader(server, message);
      break;
    case "PreVote":
    case "RequestVote":
      demandAsked(server, message);
      break;
    case "TimeoutNow":
      sendTimeoutNow(server, to, message);
      break;
    case "ReadIndex":
      if (!server.forwarded.has(message.token)) {
        server.forwarded.set(message.token, { iteration: server.iteration, index: undefined });
      }
      break;
    case "ReadIndexReply":
      if (message.granted) demandReadable(server, to, message.token, message.index);
      break;
    default:
      demandOwed(server, to, message);
  }
}

/** RequestVote(i, j), and PreVote: only a candidate requests votes, with its term and its last entry. */
function demandAsked({ asked }: Server, { type, term, lastLogIndex, lastLogTerm, isTransfer }: VoteRequest): void {
  const fitting = asked.find(
    (own) =>
      own.type === type && own.term === term && own.lastLogIndex === lastLogIndex && own.lastLogTerm === lastLogTerm,
  );
  const permitted = asked.map((own) => `${own.type} of term ${own.term} with ${own.lastLogIndex}, ${own.lastLogTerm}`);
  demand(
    fitting !== undefined,
    "voteRequest",
    () =>
      `${type} of term ${term} with a log up to ${lastLogIndex}, ${lastLogTerm}; permitted: ${permitted.join("; ") || "nothing"}`,
  );
  demand(
    isTransfer !== true || fitting.isTransfer === true,
    "transfer",
    () => `its RequestVote of term ${term} is marked as a transfer, but no leader has asked for it`,
  );
}

/** Checks a reply. Replies are sent in the order of their requests. Those that were skipped count as lost. */
function demandOwed(server: Server, to: string, reply: Message): void {
  const at = server.owed.findIndex((owed) => owed.to === to && owed.type === reply.type);
  demandReply(server.owed[at], to, reply);
  server.owed.splice(0, at + 1);
}

function demandReply(owed: Owed | undefined, to: string, reply: Message): void {
  demand(owed !== undefined, "replies", () => `${reply.type} to ${to}, which sent no such request`);
  owed.check(reply);
}
