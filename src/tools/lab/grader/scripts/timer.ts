// The election timer, in all parts. A solution chooses its timeouts and how it checks them, so these scripts assume no
// length: they repeat a request for longer than any timeout, or compare the peer with itself. Learning of a later term
// may reset the timer or not.
import { DUTIES, PATIENCE_MS } from "./duties.ts";
import { agree, type Script, type Stage } from "./stage.ts";
import { Unreached } from "./unreached.ts";

export const RESETS =
  "§5.2, Figure 2: a request of the current leader resets the election timer, as does a granted vote";
export const NO_RESET = "§5.2, Figure 2: neither a refused candidate nor a deposed leader resets the election timer";

/** The lab's tests want a leader sooner than this. */
const LONGEST_TIMEOUT_MS = 8000;
const REPEAT_MS = 25;
/** A single election proves nothing, since the timer may have fired just before a request arrived. */
const OFFENCES = 3;
/** A wait is no timeout if it is this many times shorter than those that the peer has shown. */
const MARGIN = 4;

/** Repeats `send` until the peer begins an election, at most for `ms`. @returns whether it has begun one. */
async function campaignsDuring(s: Stage, ms: number, send: () => Promise<unknown>): Promise<boolean> {
  await send();
  const { lastCampaign } = s;
  for (const end = s.now + ms; s.now < end; await send()) {
    if (await s.within(REPEAT_MS, () => s.lastCampaign > lastCampaign)) return true;
  }
  return s.lastCampaign > lastCampaign;
}

/** The milliseconds until the peer's next election. Infinity if it backs off for longer than a script waits. */
async function timeToElection(s: Stage): Promise<number> {
  const { now, lastCampaign } = s;
  return (await s.within(LONGEST_TIMEOUT_MS, () => s.lastCampaign > lastCampaign)) ? s.now - now : Infinity;
}

/**
 * The peer must begin no election while a request is repeated.
 * @param prepare returns what sends the request. It is called again after each election, which outdates a term.
 * @param isExcused whether the peer had a legal reason not to reset its timer.
 */
export async function expectReset(
  s: Stage,
  did: string,
  prepare: () => () => Promise<unknown>,
  isExcused = () => false,
): Promise<void> {
  for (let offences = 0; offences < OFFENCES; offences++) {
    if (!(await campaignsDuring(s, LONGEST_TIMEOUT_MS, prepare())) || isExcused()) return;
  }
  const gap = REPEAT_MS + s.slowestReplyMs;
  if ((await timeToElection(s)) < MARGIN * gap) throw new Unreached("timed out between two requests");
  const isBroken = (await campaignsDuring(s, LONGEST_TIMEOUT_MS, prepare())) && !isExcused();
  s.forbid(isBroken, `began an election, although every ${Math.round(gap)} ms it ${did}.`);
}

/** The peer must begin an election, although a request is repeated. */
export async function expectNoReset(s: Stage, requests: string, send: () => Promise<unknown>): Promise<void> {
  if (await campaignsDuring(s, PATIENCE_MS, send)) return;
  // A peer that does not campaign in silence either has another mistake.
  s.note("the requests stop");
  await s.candidacy();
  s.forbid(true, `began no election for ${PATIENCE_MS / 1000} seconds, in which it got only ${requests}.`);
}

/** Asks for a vote shortly before the timer is likely to fire, in a term that the peer knows already. */
async function expectLateVoteResets(s: Stage): Promise<void> {
  const end = s.now + 3 * PATIENCE_MS;
  s.answer = ({ args }) => ({ term: args.term + 1, voteGranted: false });
  await s.candidacy();
  const timeouts: number[] = [];
  while (timeouts.length < 20 && s.now < end) timeouts.push(await timeToElection(s));
  const shortest = Math.min(...timeouts);
  const median = timeouts.sort((a, b) => a - b)[timeouts.length >> 1] ?? shortest;
  for (let trials = 0, offences = 0; trials < 60 && s.now + median < end; trials++) {
    const { lastCampaign } = s;
    if (await s.within(median - shortest / MARGIN / 2, () => s.lastCampaign > lastCampaign)) continue;
    const isGranted = await s.ask(1, lastCampaign + 1);
    const ms = await timeToElection(s);
    // An election that follows at once may have waited for the handler, or for a save.
    if (isGranted && ms > 2 * s.slowestReplyMs + 1 && ms < shortest / MARGIN) offences++;
    s.forbid(
      offences === OFFENCES,
      `began an election ${Math.round(ms)} ms after it had granted a vote. Otherwise it waits at least ${Math.round(shortest)} ms.`,
    );
  }
}

/** The scripts of part 3A. */
export const timer: Script[] = [
  {
    name: "HeartbeatTimer",
    title: "heartbeats prevent elections",
    rule: RESETS,
    async play(s) {
      await expectReset(s, "got a heartbeat from its leader", () => {
        const leader = s.leader(1);
        return () => leader.append();
      });
      await s.candidacy();
    },
  },
  {
    name: "CandidateTimer",
    title: "each election has a new timeout",
    rule: "§5.2, Figure 2: a candidate resets its election timer, and begins a new election when that elapses",
    async play(s) {
      await s.leader(1).store();
      const asFollower = await timeToElection(s);
      const elections = 10;
      const { term } = await s.candidacy();
      const { now } = s;
      // A candidate may be less patient than a follower, if it leaves time for replies.
      const isHasty = await s.within(
        elections * Math.min(60, asFollower / MARGIN),
        () => s.lastCampaign >= term + elections,
      );
      s.forbid(
        isHasty,
        `began ${elections} elections in ${Math.round(s.now - now)} ms, although as a follower it had waited ${Math.round(asFollower)} ms for one.`,
      );
    },
  },
  {
    name: "GrantedVoteTimer",
    title: "a granted vote resets the timer",
    rule: RESETS,
    async play(s) {
      await s.getVote(1);
      let hasRefused = false;
      const ask = async () => {
        if (!(await s.ask(1, s.laterTerm()))) hasRefused = true;
      };
      await expectReset(
        s,
        "granted a vote",
        () => ask,
        () => hasRefused,
      );
      await expectLateVoteResets(s);
    },
  },
  {
    name: "RefusedVoteTimer",
    title: "a refused vote does not reset the timer",
    rule: NO_RESET,
    async play(s) {
      const term = await s.getVote(1);
      await expectNoReset(s, "requests for a vote that it had given to another peer", () => s.ask(2, term));
      const own = s.term;
      await expectNoReset(s, "requests from a rival candidate of its term", () => s.ask(2, own));
      await expectNoReset(s, "requests from a candidate of an earlier term", () => s.ask(2, term));
    },
  },
  {
    name: "StaleAppendTimer",
    title: "a deposed leader does not reset the timer",
    rule: NO_RESET,
    async play(s) {
      const old = s.leader(1);
      await s.leader(2).store();
      await expectNoReset(s, "heartbeats of an earlier term", () => old.append());
    },
  },
  {
    name: "LeaderTimer",
    title: "a leader does not time out",
    rule: DUTIES.heartbeat,
    async play(s) {
      const term = await s.elect([1]);
      s.forbid(
        await s.within(LONGEST_TIMEOUT_MS, () => s.term > term),
        `gave up term ${term}, which it led, although peer 1 acknowledged every request, and the two are a majority.`,
      );
      const reached = new Set<number>();
      s.answer = (request) => {
        reached.add(request.to);
        return agree(request);
      };
      await s.requireOfLeader(DUTIES.heartbeat, "send a heartbeat to each follower", () => reached.size === 2);
    },
  },
  {
    name: "DeposedTimer",
    title: "a deposed leader's timer runs again",
    rule: DUTIES.campaign,
    async play(s) {
      await s.elect();
      await s.settle(LONGEST_TIMEOUT_MS);
      await s.deposeByReply();
      await s.candidacy();
    },
  },
];
