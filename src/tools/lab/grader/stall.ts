import { formatSeconds } from "../../../base/quantities.ts";
import { type Scope, waitForOpenCall } from "./open-calls.ts";
import { revealedLogs } from "./revealed-logs.ts";
import { type RoleInTerm, revealedRoles } from "./revealed-roles.ts";
import { entry, type Row, rowsOf } from "./rows.ts";

export const ELECTION = "§5.2: a connected majority elects a leader, and the lab gives it five seconds";
export const AGREEMENT =
  "§5.3: a leader brings its followers' logs up to date, and every server applies what is committed";
export const NO_WAITING =
  "§5.1, §5.2: requests go out in parallel, and neither a heartbeat nor an election waits for a reply";
const CONSISTENCY =
  "§5.3, Figure 2: a follower accepts a request whose previous entry it has, and a leader goes back after a rejection";
const BACKTRACKING = "The end of §5.3, and the lab's limits: a leader skips many conflicting entries at a time";

/** Fewer rejections in a row are part of any repair of a log. */
const MIN_REJECTIONS = 5;
/** Rejections that ended longer ago than this do not explain a stall. */
const RECENT_MS = 1_000;

/** A wait of one of the lab's tests that has timed out. Times are virtual milliseconds. */
interface Stall extends Scope {
  readonly peers: readonly { readonly isConnected: boolean; readonly applied: number }[];
}

interface PeerState extends RoleInTerm {
  readonly peer: number;
  readonly isConnected: boolean;
  readonly applied: number;
  /** The terms of its entries by index, as far as messages have revealed them. */
  readonly terms: readonly (number | undefined)[];
  readonly lastEntry: string;
  /** When it last was the leader, or 0. */
  readonly ledUntil: number;
}

interface Finding {
  readonly rule: string;
  readonly lines: readonly string[];
}

/** What the events show about a stall, and a table of the peers. There is a `rule` only if there is a finding. */
export function diagnose(stall: Stall): { readonly rule: string | undefined; readonly lines: readonly string[] } {
  const rows = rowsOf(stall.events);
  const states = statesOf(rows, stall);
  const connected = states.filter(({ isConnected }) => isConnected);
  const waited = rows.filter(({ event }) => event.at >= stall.since);
  const finding =
    noLeader(waited, connected, stall) ?? noRepair(waited, connected, stall) ?? slowRepair(waited, connected);
  const wait = waitForOpenCall(stall);
  const lines = [...(finding?.lines ?? []), ...(wait === undefined ? [] : [wait]), ...states.map(describe)];
  return { rule: finding?.rule ?? (wait === undefined ? undefined : NO_WAITING), lines };
}

function statesOf(rows: readonly Row[], { peers, now }: Stall): PeerState[] {
  const [roles, changes] = [revealedRoles(rows), revealedLogs(rows).flat()];
  return peers.map((known, peer) => {
    let current: RoleInTerm = { role: "down", term: 0 };
    let ledUntil = 0;
    for (const [position, row] of rows.entries()) {
      if (row.peer !== peer) continue;
      if (current.role === "leader") ledUntil = row.event.at;
      current = roles[position] ?? current;
    }
    const terms = [0];
    for (const [, index, term] of changes.filter(([owner]) => owner === peer)) {
      if (term === undefined) terms.length = index;
      else terms[index] = term;
    }
    const last = terms.findLastIndex((term) => term !== undefined);
    const lastEntry = entry(last, terms[last] ?? 0);
    return { ...known, ...current, peer, terms, lastEntry, ledUntil: current.role === "leader" ? now : ledUntil };
  });
}

function describe({ peer, role, term, lastEntry, applied, isConnected }: PeerState): string {
  if (role === "down") return `  peer ${peer}: down`;
  const log = `last entry seen ${lastEntry}, applied ${applied}`;
  return `  peer ${peer}: ${role} in term ${term}, ${log}${isConnected ? "" : ", cut off"}`;
}

/** A finding if there was no leader for at least the second half of the wait. */
function noLeader(rows: readonly Row[], connected: readonly PeerState[], { since, now }: Stall): Finding | undefined {
  const from = Math.max(since, ...connected.map(({ ledUntil }) => ledUntil));
  if (from >= (since + now) / 2) return undefined;
  const events = rows
    .filter((row) => row.event.at >= from && connected.some(({ peer }) => peer === row.peer))
    .flatMap(({ event, request }) => (request?.method === "requestVote" ? [event] : []));
  const votes = events.flatMap((event) =>
    event.kind === "reply" && "voteGranted" in event.reply ? [event.reply.voteGranted] : [],
  );
  const granted = votes.filter(Boolean).length;
  const lines = [
    `No connected peer has been the leader for the last ${formatSeconds(now - from)}.`,
    events.some(({ kind }) => kind === "request")
      ? `Votes in that time: ${granted} granted, ${votes.length - granted} refused.`
      : "None of them has asked for a vote in that time.",
  ];
  return { rule: ELECTION, lines };
}

/** A finding about the first follower that lacks the latest leader's last entry, and keeps rejecting requests. */
function noRepair(rows: readonly Row[], connected: readonly PeerState[], { now }: Stall): Finding | undefined {
  const leader = latestLeader(connected);
  for (const { peer, terms, lastEntry } of connected) {
    if (leader === undefined || lastEntry === leader.lastEntry) continue;
    const rejections = rejectionsOf(rows, peer).filter(({ from }) => from === leader.peer);
    if (rejections.length < MIN_REJECTIONS) continue;
    const [first, last] = [rejections[0], rejections.at(-1)];
    if (first === undefined || last === undefined || now - last.at > RECENT_MS) continue;
    const previous = entry(last.index, last.prevLogTerm);
    const seen = `Peer ${peer} has rejected ${rejections.length} requests of its leader, peer ${leader.peer}, in the last ${formatSeconds(now - first.at)}, and accepted no entry.`;

    if (terms[last.index] === last.prevLogTerm) {
      const refused =
        last.index === 0
          ? "prevLogIndex 0, at which all logs match"
          : `the previous entry ${previous}, which its own messages have shown in its log`;
      return { rule: CONSISTENCY, lines: [seen, `It refuses even ${refused}.`] };
    }
    // Only a request that was sent after a rejection had arrived shows what the leader makes of it.
    const same = rejections.filter(({ index, term }) => index === last.index && term === last.term);
    const repeated = same.filter(({ sentAt }) => sentAt >= (same[0]?.at ?? now));
    if (repeated.length >= MIN_REJECTIONS) {
      const stuck = `${same.length} of them had the previous entry ${previous}.`;
      const choice = "If the follower has that entry, it must accept. If not, the leader must go back further.";
      return { rule: CONSISTENCY, lines: [seen, stuck, choice] };
    }
  }
  return undefined;
}

/**
 * A finding about the first follower for which no leader has gone back by more entries than it got rejections. Replies
 * may be delayed and leaders may change, so the rejected indexes need not be consecutive.
 */
function slowRepair(rows: readonly Row[], connected: readonly PeerState[]): Finding | undefined {
  for (const { peer, lastEntry } of connected) {
    if (lastEntry === latestLeader(connected)?.lastEntry) continue;
    const rejections = rejectionsOf(rows, peer);
    const steps = stepsBack(rows, peer, rejections[0]?.sentAt ?? Number.POSITIVE_INFINITY);
    const fallen = steps.reduce((sum, { entries }) => sum + entries, 0);
    if (fallen < MIN_REJECTIONS || steps.some((step) => step.entries > step.rejections)) continue;
    const seen = `Peer ${peer} has rejected ${rejections.length} requests, and accepted no entry.`;
    const slow = `The leader goes back by one entry at a time: prevLogIndex fell by only ${fallen} in that time.`;
    return { rule: BACKTRACKING, lines: [seen, slow] };
  }
  return undefined;
}

/** Each fall of `prevLogIndex` between two requests of one term to a follower, with the rejections that came between them. */
function stepsBack(rows: readonly Row[], follower: number, since: number) {
  const steps: { entries: number; rejections: number }[] = [];
  const byTerm = new Map<number, { index: number; rejections: number }>();
  for (const { event, request } of rows) {
    if (request?.to !== follower || request.method !== "appendEntries" || event.at < since) continue;
    const { term, prevLogIndex: index } = request.args;
    const last = byTerm.get(term);
    if (event.kind === "answer" && last !== undefined && Object(event.reply).success === false) last.rejections++;
    if (event.kind !== "request") continue;
    if (last !== undefined && index < last.index)
      steps.push({ entries: last.index - index, rejections: last.rejections });
    if (index !== last?.index) byTerm.set(term, { index, rejections: 0 });
  }
  return steps;
}

function latestLeader(connected: readonly PeerState[]): PeerState | undefined {
  return connected.toSorted((one, other) => other.ledUntil - one.ledUntil || other.term - one.term)[0];
}

/** The rejections that have reached leaders since the follower last accepted entries, except those for a stale term. */
function rejectionsOf(rows: readonly Row[], follower: number) {
  const rejections: { from: number; at: number; sentAt: number; term: number; index: number; prevLogTerm: number }[] =
    [];
  let acceptedAt = 0;
  for (const { event, request } of rows) {
    if (request?.to !== follower || request.method !== "appendEntries") continue;
    if (!("reply" in event) || event.reply === undefined || !("success" in event.reply)) continue;
    const { term, prevLogIndex: index, prevLogTerm, entries } = request.args;
    if (event.reply.success) {
      if (event.kind === "reply" && entries.length > 0) acceptedAt = event.at;
    } else if (event.kind === "answer" && event.reply.term <= term) {
      rejections.push({ from: request.from, at: event.at, sentAt: request.at, term, index, prevLogTerm });
    }
  }
  return rejections.filter(({ sentAt }) => sentAt >= acceptedAt);
}
