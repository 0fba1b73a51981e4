// Part 3C: the peer restarts as soon as it has promised something, and must still keep the promise.
import { stepDown } from "./elections.ts";
import { agree, type Script, type Stage } from "./stage.ts";
import { saves, savesTerm, TERM_CASES } from "./terms.ts";

const { heartbeats, voteRequests, voteReplies, heartbeatReplies, withEntries } = TERM_CASES;

export async function expectVoteKept(s: Stage, term: number, candidate: string): Promise<void> {
  s.answer = () => undefined;
  await s.restart();
  s.forbid(
    await s.votesFor(2, term, s.committed),
    `voted for ${candidate} in term ${term}, and after a restart for peer 2 in the same term.`,
  );
}

export const persistence: Script[] = [
  {
    name: "SavedTerm",
    title: "the term survives a restart",
    ...savesTerm([...heartbeats, ...voteRequests, ...heartbeatReplies, ...voteReplies, ...withEntries]),
  },
  {
    name: "SavedVote",
    title: "a vote survives a restart",
    rule: saves("votedFor"),
    peers: 5,
    async play(s) {
      await expectVoteKept(s, await s.getVote(1), "peer 1");

      // This time the vote is the only change, since a candidate that is refused has brought the term.
      const leader = s.leader(1, { adds: 1 });
      await leader.store({ commit: 1 });
      const term = s.laterTerm();
      await s.candidacy();
      await s.ask(3, term);
      if (await s.votesFor(1, term, leader.log)) await expectVoteKept(s, term, "peer 1");
    },
  },
  {
    name: "SavedOwnVote",
    title: "a candidate's own vote survives a restart",
    rule: saves("its new term and its vote for itself"),
    async play(s) {
      await expectVoteKept(s, await s.elect([1], () => undefined), "itself");
      const { term } = await s.candidacy();
      // A candidate may save while its requests travel, if it counts its own vote only afterwards.
      await s.settle(100);
      await expectVoteKept(s, term, "itself");
      const won = await stepDown(s);
      if (won !== undefined) await expectVoteKept(s, won, "itself");
    },
  },
  {
    name: "SavedEntries",
    title: "acknowledged entries survive a restart",
    rule: saves("a change to its log"),
    peers: 5,
    async play(s) {
      const old = s.leader(1, { adds: 2 });
      await old.store({ through: 0 });
      await old.store();
      await s.restart();
      s.forbid(!(await old.finds(2)), "acknowledged entries 1 and 2, but did not have them after a restart.");

      const leader = s.leader(2, { log: old.log.slice(0, 1), adds: 1 });
      await leader.store({ through: 0 });
      await leader.store({ after: 1 });
      await s.restart();
      s.forbid(!(await leader.finds(2)), "acknowledged a replacement of entry 2, but did not have it after a restart.");
    },
  },
  {
    name: "SavedOwnEntries",
    title: "a leader's own entries survive a restart",
    rule: saves("a change to its log"),
    async play(s) {
      await s.elect();
      s.answer = (request) => (request.to === 1 ? agree(request) : undefined);
      s.committed = [s.start()];
      await s.commitment(1);
      s.answer = () => undefined;
      await s.restart();
      s.forbid(
        !(await s.leader(1, { log: s.committed }).finds(1)),
        "counted itself in the majority that committed entry 1, but did not have the entry after a restart.",
      );
    },
  },
  {
    name: "ApplyAfterRestart",
    title: "a restarted peer applies its log again",
    rule: "§5.3, Figure 2: commitIndex and lastApplied are volatile, and start at 0",
    async play(s) {
      const leader = s.leader(1, { adds: 3 });
      await leader.store();
      await leader.commit(2);
      await s.restart();
      s.hint = "A restart loses the service's state, so it needs every entry again.";
      await leader.commit(3);
    },
  },
];
