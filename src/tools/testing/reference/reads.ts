import { isMajorityOf } from "./configuration.ts";
import { demand } from "./rules.ts";
import type { Leadership, PendingRead, Server } from "./server.ts";
import type { ReadIndex, ReadIndexReply } from "./trace.ts";
import type { Permits } from "./transitions.ts";

/** A read arrives at a leader, which records its commit index and its latest round (dissertation 6.4). */
export function addRead(server: Server, from: string, id: number): void {
  const { leadership, commitIndex, currentTerm } = server;
  if (leadership === undefined) return;
  const round = leadership.sentRounds.at(-1)?.round ?? 0;
  server.pendingReads.push({ from, id, round, minIndex: commitIndex, term: currentTerm });
}

/** A follower requests the index at which it may serve a read. */
export function receiveReadIndex(server: Server, from: string, message: ReadIndex): Permits {
  if (message.term === server.currentTerm) addRead(server, from, message.token);
  return {};
}

/** The leader has replied to a ReadIndex request. */
export function receiveReadIndexReply(
  server: Server,
  from: string,
  { term, token, granted, index }: ReadIndexReply,
): Permits {
  const asked = server.forwarded.get(token);
  if (asked !== undefined && term === server.currentTerm && granted && from === server.leader) asked.index ??= index;
  return {};
}

/** Checks that a leader may release a read, to be served at `index`. */
export function demandReadable(server: Server, from: string, id: number, index: number): void {
  const read = server.pendingReads.find((pending) => pending.from === from && pending.id === id);
  const leadership = read && server.leadershipOf(read.term);
  demand(
    read !== undefined && leadership !== undefined,
    "readIndex",
    () => `the read ${id} of ${from} is released, but no leader received it`,
  );
  const { commitIndex, log, term } = leadership;
  demand(
    log.termAt(commitIndex) === term,
    "readIndex",
    () => `the read ${id} is released, but nothing of term ${term} is committed`,
  );
  demand(
    index >= read.minIndex && index <= commitIndex,
    "readIndex",
    () =>
      `the read ${id} is released at ${index}; ${read.minIndex} was committed when it came, and ${commitIndex} is now`,
  );
  demandRound(server, leadership, read);
  server.pendingReads = server.pendingReads.filter((pending) => pending !== read);
}

/** Checks that a majority has acknowledged a round that began after the read arrived. */
function demandRound(server: Server, { ackedRound, configurations }: Leadership, { id, round }: PendingRead): void {
  const acknowledged = [...ackedRound].filter(([, acked]) => acked > round).map(([peer]) => peer);
  demand(
    configurations.some((configuration) => isMajorityOf(configuration, [server.id, ...acknowledged])),
    "readIndex",
    () =>
      `the read ${id} came after round ${round}, and a later one was answered by ${acknowledged.join(", ") || "nobody"}`,
  );
}

/**
 * Checks that a server may serve a read of its own client at `index`: as leader, or because its leader replied with
 * this index.
 */
export function demandReleased(server: Server, id: number, index: number): void {
  if (server.pendingReads.some((pending) => pending.from === server.id && pending.id === id)) {
    demandReadable(server, server.id, id, index);
    return;
  }
  const asked = server.forwardedReads.get(id);
  demand(asked !== undefined, "followerReads", () => `the read ${id} is released, but was never requested`);
  const named = [...server.forwarded.values()].some(
    (question) => question.iteration >= asked && question.index === index,
  );
  demand(named, "followerReads", () => `the read ${id} is released at ${index}, which the leader has not named since`);
  server.forwardedReads.delete(id);
}

/**
 * Checks that a leader may serve a read from its lease (dissertation 6.4.1). The lease runs for a while from the
 * sending of a round that a majority acknowledged, since those peers vote for no other candidate during that time.
 */
export function demandLease(server: Server, index: number, now: number): void {
  const { leadership, leaseMs, commitIndex } = server;
  demand(leadership !== undefined, "lease", () => `a ${server.role} serves a lease read`);
  demand(
    index === commitIndex && leadership.log.termAt(commitIndex) === leadership.term,
    "lease",
    () => `it serves a lease read at ${index}, but ${commitIndex} is committed`,
  );
  demand(!leadership.hasSentTimeoutNow, "leaseAfterTransfer", () => "it serves a lease read after a TimeoutNow");
  const startOf = (acked: number) =>
    leadership.sentRounds.findLast(({ round }) => round <= acked)?.at ?? Number.NEGATIVE_INFINITY;
  const fresh = [...leadership.ackedRound].filter(([, acked]) => now - startOf(acked) < leaseMs).map(([peer]) => peer);
  demand(
    leaseMs > 0 && server.isMajority([server.id, ...fresh]),
    "lease",
    () =>
      `it serves a read from its lease of ${leaseMs} ms, but only ${fresh.length} others have acknowledged a round that recent`,
  );
}
