// Part 3A: terms and votes. All logs are empty, and the peer never restarts.
import type { LabEntry } from "../../../testing/lab-solution.ts";
import { DUTIES, PATIENCE_MS } from "./duties.ts";
import type { Leader } from "./leader.ts";
import { agree, type Script, type Stage } from "./stage.ts";
import { deposes, expectLeaderUnmoved, STALE, TERM_CASES } from "./terms.ts";
import { Unreached } from "./unreached.ts";

export const DEFEAT = "§5.2, Figure 2: a candidate that hears from the leader of its term becomes a follower";
export const ONE_VOTE = "§5.2, Figure 2: a server votes for at most one candidate in a term";
const MAJORITY = "§5.2, Figure 2: a candidate wins only with the votes of a majority, all given in its current term";

export async function expectNoSecondVote(
  s: Stage,
  term: number,
  history: string,
  log?: readonly LabEntry[],
): Promise<void> {
  s.forbid(
    await s.votesFor(2, term, log),
    `${history} It then voted for peer 2 in that term, so two leaders could win it.`,
  );
}

/**
 * Peer 1 wins the term of the peer's candidacy, and repeats a request. No late votes test the peer's role, since a
 * solution may rely on there being no second majority. It may also repeat a request until that is answered (§5.1).
 */
export async function expectConcession(s: Stage, adds: number, accepts: (winner: Leader) => Promise<boolean>) {
  let askedAt = 0;
  s.answer = ({ args: { term } }) => {
    askedAt = s.now;
    return { term, voteGranted: false };
  };
  const { term } = await s.candidacy();
  const winner = s.leader(1, { term, adds });
  const { now } = s;
  const replies: boolean[] = [];
  for (; s.now < now + 2000 && s.term === term; await s.pause()) replies.push(await accepts(winner));
  // The first request may only end the candidacy, and the last may have met the next one.
  s.forbid(
    replies.length > 2 && !replies.includes(true),
    `was a candidate in term ${term}, and rejected every request of that term's leader.`,
  );
  if (s.term > term) throw new Unreached(`left term ${term}`);
  s.forbid(
    askedAt > now + 1000,
    `still asked for votes in term ${term}, a second after it had heard from that term's leader.`,
  );
}

/** The peer wins a term, and no follower answers. @returns that term once it has stepped down, as with CheckQuorum. */
export async function stepDown(s: Stage): Promise<number | undefined> {
  const term = await s.elect([1], () => undefined);
  // Polling catches it before its next election.
  for (const end = s.now + PATIENCE_MS / 2; s.isLeader && s.now < end;) await s.settle(10);
  return s.isLeader ? undefined : term;
}

async function expectNoWin(s: Stage, ms: number, votes: string): Promise<void> {
  s.forbid(await s.within(ms, () => s.isLeader), `became leader of term ${s.term} ${votes}`);
}

export const elections: Script[] = [
  { name: "LaterAppend", title: "a later term in appendEntries deposes", ...deposes(TERM_CASES.heartbeats) },
  { name: "LaterVoteRequest", title: "a later term in requestVote deposes", ...deposes(TERM_CASES.voteRequests) },
  { name: "LaterVoteReply", title: "a later term in a reply deposes a candidate", ...deposes(TERM_CASES.voteReplies) },
  {
    name: "LaterAppendReply",
    title: "a later term in a reply deposes a leader",
    ...deposes(TERM_CASES.heartbeatReplies),
  },
  {
    name: "StaleVoteRequest",
    title: "no vote for a candidate of an earlier term",
    rule: STALE,
    async play(s) {
      const leader = s.leader(1);
      await leader.store();
      const stale = leader.term - 1;
      s.forbid(await s.votesFor(2, stale), `was in term ${leader.term}, but voted for a candidate of term ${stale}.`);
      s.forbid(s.term < leader.term, `went back from term ${leader.term} to term ${s.term}.`);
      await expectLeaderUnmoved(s, "a requestVote", () => s.ask(2, stale));
    },
  },
  {
    name: "StaleAppend",
    title: "a leader of an earlier term is rejected",
    rule: STALE,
    async play(s) {
      const [old, leader] = [s.leader(1), s.leader(2)];
      await leader.store();
      const { success, term } = await old.append();
      s.forbid(success, `was in term ${leader.term}, but accepted a heartbeat of term ${old.term}.`);
      s.forbid(s.term < leader.term, `went back from term ${leader.term} to term ${s.term}.`);
      s.forbid(term < leader.term, `was in term ${leader.term}, but told a deposed leader that the term is ${term}.`);
      await expectLeaderUnmoved(s, "a heartbeat", () => old.append());
    },
  },
  {
    name: "StaleInEachRole",
    title: "a candidate and a leader refuse earlier terms",
    rule: STALE,
    async play(s) {
      const old = s.leader(1);
      await old.store();
      const expectRefusals = async (was: string) => {
        s.forbid((await old.append()).success, `was ${was}, but accepted a heartbeat of term ${old.term}.`);
        s.forbid(await s.ask(2, old.term), `was ${was}, but voted for a candidate of term ${old.term}.`);
      };
      await expectRefusals(`a candidate in term ${(await s.candidacy()).term}`);
      await expectRefusals(`the leader of term ${await s.elect()}`);
    },
  },
  {
    name: "GrantVote",
    title: "each term brings a new vote",
    rule: DUTIES.vote,
    async play(s) {
      await s.getVote(1);
      await s.getVote(2, [], "Its vote for peer 1 was of an earlier term.");
      await s.candidacy();
      await s.getVote(1, [], "Its vote for itself was of an earlier term.");
      await s.leader(1).store();
      await s.getVote(2);
    },
  },
  {
    name: "OneVote",
    title: "one vote in a term",
    rule: ONE_VOTE,
    async play(s) {
      const term = await s.getVote(1);
      await expectNoSecondVote(s, term, `voted for peer 1 in term ${term}.`);
      const next = await s.getVote(2);
      s.forbid(await s.votesFor(1, next), `voted for peer 2 and then for peer 1 in term ${next}.`);
    },
  },
  {
    name: "OwnVote",
    title: "a candidate has voted for itself",
    rule: ONE_VOTE,
    async play(s) {
      const { term } = await s.candidacy();
      await expectNoSecondVote(s, term, `was a candidate in term ${term}, and so had voted for itself.`);
    },
  },
  {
    name: "LeaderVote",
    title: "a leader has voted for itself",
    rule: ONE_VOTE,
    async play(s) {
      const term = await s.elect([1]);
      await expectNoSecondVote(s, term, `won term ${term}, and so had voted for itself.`);
    },
  },
  {
    name: "VoteAfterStepDown",
    title: "a leader that steps down keeps its vote",
    rule: ONE_VOTE,
    async play(s) {
      const term = await stepDown(s);
      if (term === undefined) return;
      await expectNoSecondVote(s, term, `won term ${term} with its own vote, and stepped down when nobody answered.`);
    },
  },
  {
    name: "VoteAfterHeartbeat",
    title: "a heartbeat does not clear the vote",
    rule: ONE_VOTE,
    peers: 5,
    async play(s) {
      const term = await s.getVote(1);
      await s.leader(1, { term }).store();
      await expectNoSecondVote(s, term, `voted for peer 1 in term ${term}, and got a heartbeat of the same term.`);
    },
  },
  {
    name: "CandidateConcedes",
    title: "a candidate follows the winner of its term",
    rule: DEFEAT,
    play: (s) => expectConcession(s, 0, async (winner) => (await winner.append()).success),
  },
  {
    name: "VoteAfterDefeat",
    title: "a defeated candidate keeps its vote",
    rule: ONE_VOTE,
    peers: 5,
    async play(s) {
      const { term } = await s.candidacy();
      await s.leader(1, { term }).store();
      await expectNoSecondVote(s, term, `voted for itself in term ${term}, and followed the winner of that term.`);
    },
  },
  {
    name: "MajorityOfVotes",
    title: "half of the votes do not win",
    rule: MAJORITY,
    peers: 4,
    async play(s) {
      // Each term has another voter, so votes that are carried over would make a majority.
      s.answer = ({ to, args: { term } }) => ({ term, voteGranted: to === 1 + (term % 3) });
      const { term } = await s.candidacy();
      await s.reach("campaign twice more", () => s.isLeader || s.term > term + 1);
      await expectNoWin(s, 100, "with 2 of 4 votes. Refusals and votes of earlier terms do not count.");
    },
  },
  {
    name: "DistinctVoters",
    title: "a voter counts once",
    rule: MAJORITY,
    peers: 4,
    async play(s) {
      s.answer = (request) => (request.to === 1 ? s.hold(agree(request)) : undefined);
      const { term } = await s.candidacy();
      await s.within(5000, () => s.held > 1 || s.term > term);
      if (s.term > term || s.held < 2) return;
      s.release();
      await expectNoWin(s, 300, "with 2 of 4 votes. It asked peer 1 twice, and that vote counts only once.");
    },
  },
  {
    name: "StaleVote",
    title: "a vote of an earlier term is not counted",
    rule: MAJORITY,
    async play(s) {
      s.answer = (request) => (request.to === 2 && s.held === 0 ? s.hold(agree(request)) : undefined);
      const { term } = await s.candidacy();
      await s.reach("campaign again", () => s.term > term);
      s.release();
      s.answer = () => undefined;
      await expectNoWin(s, 300, `with a delayed vote of term ${term}. Compare the request's term when a reply comes.`);
    },
  },
  {
    name: "LateMinority",
    title: "a late vote does not undo a defeat",
    rule: MAJORITY,
    peers: 5,
    async play(s) {
      s.answer = (request) => (request.to === 2 ? s.hold(agree(request)) : undefined);
      const { term } = await s.candidacy();
      await s.leader(1, { term }).store();
      s.release();
      await expectNoWin(s, 300, "with 2 of 5 votes. The second arrived after it had followed the winner.");
    },
  },
  {
    name: "VoteAfterDeposal",
    title: "a deposed candidate counts no votes",
    rule: MAJORITY,
    async play(s) {
      s.answer = (request) => s.hold(agree(request));
      const { term } = await s.candidacy();
      s.answer = () => undefined;
      await s.leader(1).store();
      s.release();
      await expectNoWin(s, 300, `with delayed votes of term ${term}, although it had since followed another leader.`);
    },
  },
];
