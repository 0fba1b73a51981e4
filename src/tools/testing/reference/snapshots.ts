import { acknowledge, demandMajority } from "./leader.ts";
import { demand } from "./rules.ts";
import type { Server } from "./server.ts";
import type { InstallSnapshot, InstallSnapshotReply, Message, Shown, Snapshot } from "./trace.ts";
import type { Permits } from "./transitions.ts";

/** §7, Figure 13: chunks may arrive in any order. The snapshot may be installed only when all have arrived. */
export function receiveInstallSnapshot(
  server: Server,
  from: string,
  message: InstallSnapshot,
  now: number,
  shown: Shown,
): Permits {
  const { currentTerm } = server;
  const { lastIncludedIndex: index, lastIncludedTerm: term, round } = message;
  const isCurrent = message.term === currentTerm;
  if (isCurrent) {
    demand(server.role !== "leader", "oneLeader", () => `${from} and it both lead in term ${currentTerm}`);
    server.heardLeader(from, now);
    noteChunk(server, from, message);
  }
  const holds = server.log.termAt(index) === term;
  const covered = index <= server.commitIndex;
  const isInstalled = isCurrent && !covered && !holds && shown.commitIndex === index;
  if (isInstalled) install(server, from, message);
  else if (isCurrent && holds && index >= server.awaitedState && isLastChunk(server, from, message)) {
    server.replaceState = () => complete(server, from, message);
  }
  server.owed.push({
    to: from,
    type: "InstallSnapshotReply",
    about: aboutChunk({ lastIncludedIndex: index, round: isCurrent ? round : 0 }),
    check: (reply: Message) => {
      if (reply.type !== "InstallSnapshotReply") return;
      demand(
        reply.term === currentTerm && reply.round === (isCurrent ? round : 0) && reply.lastIncludedIndex === index,
        "replies",
        () =>
          `a chunk of the snapshot of ${index}, round ${round}, received in term ${currentTerm}, gets a reply that does not match`,
      );
      demand(
        !reply.installed || (isCurrent && (covered || holds || isInstalled)),
        "installSnapshot",
        () => `it says that it has all entries up to ${index}, but its commitIndex was ${server.commitIndex}`,
      );
    },
  });
  if (!isCurrent) return {};
  return {
    stepDown: `${from} leads`,
    leaders: [from],
    commit: (committed) => {
      demand(
        committed === index && (holds || isInstalled),
        "installSnapshot",
        () => `${committed} is committed at a chunk of the snapshot of ${index}`,
      );
    },
  };
}

/** Identifies a chunk's request, and the reply to it. */
export function aboutChunk({ lastIncludedIndex, round }: Pick<InstallSnapshotReply, "lastIncludedIndex" | "round">) {
  return `the snapshot of ${lastIncludedIndex} in round ${round}`;
}

/** The key in `Server.received` for the snapshot of `index` from this sender. */
function chunksFrom(from: string, index: number): string {
  return `${from} ${index}`;
}

function noteChunk(
  server: Server,
  from: string,
  { term, lastIncludedIndex, info, chunk, data }: InstallSnapshot,
): void {
  const key = chunksFrom(from, lastIncludedIndex);
  const before = server.received.get(key);
  // The chunks of a streamed snapshot count only within one term.
  const isObsolete = before?.term !== term && (before?.info ?? info)?.chunks === 0;
  const known = before === undefined || isObsolete ? { term, info: undefined, chunks: new Map() } : before;
  server.received.set(key, known);
  known.info ??= info;
  known.chunks.set(chunk, data);
}

function isLastChunk(server: Server, from: string, { lastIncludedIndex, chunk, data }: InstallSnapshot): boolean {
  const chunks = server.received.get(chunksFrom(from, lastIncludedIndex))?.info?.chunks;
  return chunks === 0 ? data.bytes === 0 : chunks === chunk + 1;
}

/** Figure 13, 6 to 8: the snapshot replaces the log. Only the index and the term of its last entry remain known. */
function install(server: Server, from: string, message: InstallSnapshot): void {
  const info = complete(server, from, message);
  server.log.resetTo(info);
  server.dirtyFrom = info.index;
}

/** Checks that all chunks have arrived, and makes the snapshot the server's. */
function complete(
  server: Server,
  from: string,
  { lastIncludedIndex: index, lastIncludedTerm: term, chunk: last, data }: InstallSnapshot,
): Snapshot {
  const { info, chunks = new Map() } = server.received.get(chunksFrom(from, index)) ?? {};
  demand(
    info !== undefined && info.index === index && info.term === term,
    "installSnapshot",
    () => `the snapshot of ${index} is installed, but ${from} has not described it`,
  );
  const isStreamed = info.chunks === 0;
  demand(
    !isStreamed || data.bytes === 0,
    "installSnapshot",
    () => `the streamed snapshot of ${index} is installed at chunk ${last}, which is not empty`,
  );
  const count = isStreamed ? last : info.chunks;
  for (let chunk = 0; chunk < count; chunk++) {
    demand(chunks.has(chunk), "installSnapshot", () => `chunk ${chunk} of the snapshot of ${index} has not arrived`);
  }
  if (index >= server.awaitedState) server.awaitedState = Number.POSITIVE_INFINITY;
  server.replaceState = undefined;
  server.snapshot = info;
  server.completed = { info: { ...info, chunks: count }, chunks };
  return info;
}

export function receiveInstallSnapshotReply(server: Server, from: string, message: InstallSnapshotReply): Permits {
  if (message.term !== server.currentTerm || server.leadership === undefined) return {};
  acknowledge(server, from, message.round, message.installed ? message.lastIncludedIndex : 0);
  return { commit: (index) => demandMajority(server, index) };
}

/** §7: a peer has taken its own snapshot. It must cover only committed entries. */
export function completeSnapshot(server: Server, info: Snapshot): void {
  const { commitIndex, log, snapshot } = server;
  if (info.index === snapshot?.index) return;
  demand(
    info.index <= commitIndex && info.index > (snapshot?.index ?? 0) && log.termAt(info.index) === info.term,
    "ownSnapshot",
    () =>
      `a snapshot of ${info.index} of term ${info.term} after that of ${snapshot?.index ?? 0}, with ${commitIndex} ` +
      `committed and entry ${info.index} of term ${log.termAt(info.index)}`,
  );
  server.snapshot = info;
  server.completed = { info, chunks: undefined };
}
