// Finds a leader or a candidate that does nothing because it awaits a reply. A lost call takes up to 7 s to fail.

import type { LabEvent, Reply, Request, Role } from "./events.ts";
import { seconds } from "./rows.ts";
import { extraFields, REQUESTS } from "./shapes.ts";

/** Stands for the heartbeat interval of a solution that has not shown it. */
const UNKNOWN_INTERVAL_MS = 500;
/** A candidate that is idle for this long does not merely batch its work. */
const IDLE_MS = 100;

const ADVICE = "Send to all peers at once, and handle each reply when it comes.";
const MISCOUNT = "Either it waits for that reply, or it miscounts: its own vote counts too.";

type Call = Request & { readonly sentAt: number; answeredAt: number; reply?: Reply | undefined };

/** A peer's time in one role and term. */
interface Tenure {
  readonly peer: number;
  readonly role: Role;
  readonly term: number;
  readonly from: number;
  until: number;
  /** The calls that the peer made in that term. An open call counts as answered at the end of the run. */
  readonly calls: Call[];
}

/** The part of a run in which to look. Times are virtual milliseconds. */
export interface Scope {
  readonly events: readonly LabEvent[];
  readonly since: number;
  readonly now: number;
  readonly peers: readonly { readonly isConnected: boolean }[];
}

/** Describes the latest wait of a connected leader or candidate for an open call. Undefined if there is none. */
export function waitForOpenCall(scope: Scope): string | undefined {
  const connected = scope.peers.flatMap(({ isConnected }, peer) => (isConnected ? [peer] : []));
  const tenures = tenuresOf(scope);
  const silenceMs = 2 * Math.max(heartbeatInterval(tenures) ?? UNKNOWN_INTERVAL_MS, IDLE_MS);
  for (const tenure of tenures.toReversed()) {
    if (tenure.until < scope.since || !connected.includes(tenure.peer)) continue;
    const others = connected.filter((peer) => peer !== tenure.peer);
    const found =
      tenure.role === "leader"
        ? silentLeader(tenure, others, scope.since, silenceMs)
        : idleCandidate(tenure, others, scope.peers.length);
    if (found !== undefined) return found;
  }
  return undefined;
}

/** The tenures of leaders and candidates, in the order of their beginnings. */
function tenuresOf({ events, now }: Scope): Tenure[] {
  const tenures: Tenure[] = [];
  const current = new Map<number | undefined, Tenure>();
  const calls = new Map<number, Call>();
  // A role is noted after the step in which it began, and so after its first requests.
  const byTerm = new Map<string, Call[]>();
  const callsOf = (peer: number, term: number) => byTerm.getOrInsertComputed(`${peer}/${term}`, () => []);
  for (const event of events) {
    if (event.kind === "request") {
      const call = { ...event, sentAt: event.at, answeredAt: now };
      calls.set(event.call, call);
      callsOf(event.from, event.args.term).push(call);
    } else if (event.kind === "answer") {
      Object.assign(calls.get(event.call) ?? {}, { answeredAt: event.at, reply: event.reply });
    } else if (event.kind === "state" || (event.kind === "note" && event.text === "crashes")) {
      Object.assign(current.get(event.peer) ?? {}, { until: event.at });
      current.delete(event.peer);
      if (event.kind !== "state" || event.role === "follower") continue;
      const { peer, role, term } = event;
      const tenure = { peer, role, term, from: event.at, until: now, calls: callsOf(peer, term) };
      current.set(peer, tenure);
      tenures.push(tenure);
    }
  }
  return tenures;
}

/** The intervals in which a leader sent nothing to a follower, or without one, to anybody. The latest comes first. */
function silencesOf({ from, until, calls }: Tenure, follower: number | undefined): [begin: number, end: number][] {
  const times = calls
    .filter(({ method, sentAt, to }) => method !== "requestVote" && sentAt <= until && to === (follower ?? to))
    .map(({ sentAt }) => sentAt);
  return [from, ...times].map((begin, at): [number, number] => [begin, times[at] ?? until]).reverse();
}

/** The longest time for which a leader has been silent without an open call. */
function heartbeatInterval(tenures: readonly Tenure[]): number | undefined {
  let longest = 0;
  for (const tenure of tenures.filter(({ role }) => role === "leader")) {
    for (const [begin, end] of silencesOf(tenure, undefined)) {
      // The search for an open call would be too slow for each request of a burst.
      if (end - begin <= Math.max(longest, IDLE_MS / 10)) continue;
      if (openDuring(tenure.calls, begin, (begin + end) / 2) === undefined) longest = end - begin;
    }
  }
  return longest > 0 ? longest : undefined;
}

/** @param silenceMs longer than any pause that the solution makes by itself. */
function silentLeader(tenure: Tenure, others: readonly number[], since: number, silenceMs: number): string | undefined {
  // Without a connected follower, only its silence towards all peers matters.
  for (const follower of others.length > 0 ? others : [undefined]) {
    for (const [begin, end] of silencesOf(tenure, follower)) {
      if (end < since || end - begin < silenceMs) continue;
      const open = openDuring(tenure.calls, begin, (begin + end) / 2);
      if (open === undefined) continue;
      const did = `sent nothing${follower === undefined ? "" : ` to peer ${follower}`}`;
      return `Peer ${tenure.peer} led term ${tenure.term}, but ${did} from ${seconds(begin)} to ${seconds(end)}, ${whileOpen(open)}.\n${ADVICE}`;
    }
  }
  return undefined;
}

function idleCandidate(tenure: Tenure, others: readonly number[], peers: number): string | undefined {
  const { peer, term, from, until } = tenure;
  const calls = tenure.calls.filter(
    ({ method, args, sentAt }) =>
      method === "requestVote" && sentAt <= until && extraFields(args, REQUESTS.requestVote).length === 0,
  );
  const voters = new Set([peer]);
  for (const { to, reply, answeredAt } of calls.toSorted((one, other) => one.answeredAt - other.answeredAt)) {
    if (!Object(reply).voteGranted || 2 * voters.add(to).size <= peers) continue;
    const open = until - answeredAt >= IDLE_MS ? openDuring(calls, answeredAt, answeredAt + IDLE_MS) : undefined;
    const did = `had a majority in term ${term} at ${seconds(answeredAt)}, but did not lead`;
    return open && `Peer ${peer} ${did} ${whileOpen(open)}.\n${MISCOUNT}`;
  }
  const unasked = others.find((other) => calls.every(({ to }) => to !== other));
  const open = until - from >= IDLE_MS ? openDuring(calls, until - IDLE_MS, until) : undefined;
  if (unasked === undefined || open === undefined) return undefined;
  return `Peer ${peer} was a candidate in term ${term}, but did not ask peer ${unasked} ${whileOpen(open)}.\n${ADVICE}`;
}

/** The longest of the calls that were open throughout an interval. */
function openDuring(calls: readonly Call[], begin: number, end: number): Call | undefined {
  const open = calls.filter(({ sentAt, answeredAt }) => sentAt <= begin && answeredAt >= end);
  return open.sort((one, other) => other.answeredAt - one.answeredAt)[0];
}

function whileOpen({ method, to, sentAt }: Call): string {
  return `while its ${method} to peer ${to} of ${seconds(sentAt)} was open`;
}
