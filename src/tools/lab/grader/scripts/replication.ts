// Part 3B: the log. The peer never restarts. Scripts that overwrite an entry have five peers, since among three, an
// entry that a leader and a follower hold is on a majority.
import type { LabEntry } from "../../../testing/lab-solution.ts";
import { DUTIES } from "./duties.ts";
import { DEFEAT, expectConcession, expectNoSecondVote, ONE_VOTE } from "./elections.ts";
import { agree, lastIndexOf, type Script, type Stage, through } from "./stage.ts";
import { deposes, STALE, TERM_CASES } from "./terms.ts";
import { expectNoReset, expectReset, NO_RESET, RESETS } from "./timer.ts";

export const UP_TO_DATE = "§5.4.1, Figure 2: a server votes only for a candidate whose log is at least as up to date";
export const LAST_ENTRY = "§5.4.1, Figure 2: a candidate states the index and the term of its last entry";
export const MATCH_INDEX = "§5.3, Figure 2: matchIndex is what a follower is known to hold, in this leader's term";
const CONFLICT = "§5.3, Figure 2: a follower deletes an entry that conflicts with a new one, and all that follow it";
export const CONSISTENCY = "§5.3, Figure 2: a follower rejects a request unless it has prevLogTerm at prevLogIndex";
export const ONLY_CONFLICTS = "§5.3, Figure 2: a follower deletes entries only if they conflict with new ones";
const FOLLOWER_COMMIT = "§5.3, Figure 2: a follower commits up to min(leaderCommit, index of the last new entry)";
const OWN_TERM = "§5.4.2, Figure 8: a leader commits by counting replicas only an entry of its own term";

/** Checks what the peer says about its log at its next candidacy. */
export async function expectLastEntry(s: Stage, index: number, term: number): Promise<void> {
  const { lastLogIndex, lastLogTerm } = await s.candidacy();
  s.forbid(
    lastLogIndex !== index || lastLogTerm !== term,
    `campaigned with lastLogIndex ${lastLogIndex} and lastLogTerm ${lastLogTerm}, but its log should end with entry ${index} of term ${term}.`,
  );
}

/** Sends requests after an entry that the peer lacks, and after one that it has with another term. */
async function expectConsistencyCheck(s: Stage, count: number, request: string): Promise<void> {
  const old = s.leader(1, { adds: 2 });
  await old.store();
  const leader = s.leader(2, { log: old.log.slice(0, 1), adds: 3 });
  const missing = await leader.append({ after: 3, through: 3 + count });
  s.forbid(missing.success, `accepted ${request} with prevLogIndex 3, although its log ends at index 2.`);
  const differing = await leader.append({ after: 2, through: 2 + count });
  s.forbid(
    differing.success,
    `accepted ${request} with prevLogTerm ${leader.term}, but its entry 2 has term ${old.term}.`,
  );
}

/**
 * Peer 1 acknowledges two entries, and the peer is deposed, overwritten and elected again. Its new entry 2 then reaches
 * only peer 2. If `isDelayed`, peer 1's last acknowledgement arrives only now.
 */
async function reelect(s: Stage, isDelayed: boolean): Promise<void> {
  await s.elect();
  s.answer = (request) => {
    if (lastIndexOf(request) === 0) return agree(request);
    if (request.to !== 1) return undefined;
    return isDelayed && lastIndexOf(request) === 2 ? s.hold(agree(request)) : agree(request);
  };
  s.start();
  s.start();
  await s.delivery(1, 2);
  s.answer = () => undefined;
  await s.pause();
  await s.leader(2, { adds: 1 }).store();
  await s.elect([2, 3, 4]);
  s.answer = (request) => (request.to === 2 ? agree(request) : undefined);
  s.hint =
    "Its only entry of this term, entry 2, has reached peer 2 alone. What peer 1 acknowledged in an earlier term has been overwritten.";
  s.start();
  await s.delivery(2, 2);
  s.release();
  // A leader may look for a majority only when an acknowledgement brings news.
  if (s.isLeader) s.start();
  await s.settle();
}

/**
 * Peer 2 returns, and the peer, which leads, must bring it up to date.
 * @param prepare sends peer 2 an earlier leader's request, which leaves it with what `had` describes.
 */
export async function expectRepair(s: Stage, had = "an empty log", prepare?: () => Promise<unknown>): Promise<void> {
  const follower = s.realFollower(2);
  await prepare?.();
  let rejections = 0;
  s.answer = async (request) => {
    if (request.to !== 2) return agree(request);
    const reply = await follower(request);
    if (reply !== undefined && "success" in reply && !reply.success) rejections++;
    await s.settle(10);
    return reply;
  };
  const { length } = s.committed;
  const what = `get peer 2, which runs the same code and began with ${had}, to apply entry ${length}`;
  const isRepaired = () => s.appliedBy(2) >= length;
  // A leader that retries at once would otherwise be reported as an endless loop, without a rule.
  await s.requireOfLeader(DUTIES.repair, what, () => isRepaired() || rejections >= 1000);
  s.forbid(!isRepaired(), `was rejected ${rejections} times, and did not ${what}. ${s.hint}`);
}

/** The peer, which has `log`, is elected and commits an entry of its own. Only the voters receive it. */
export async function takeOver(s: Stage, log: readonly LabEntry[], voters: readonly number[]): Promise<void> {
  await s.elect(voters);
  s.committed = [...log, s.start()];
  await s.commitment(s.committed.length);
}

/** Gives the peer an uncommitted entry, which peers 1 and 2 also have. */
async function inherit(s: Stage): Promise<void> {
  await s.leader(1, { adds: 1 }).store();
  s.hint = "Entry 1 is on a majority, but it is of an earlier term, so another leader could still overwrite it.";
}

export const replication: Script[] = [
  {
    name: "ApplyInOrder",
    title: "entries are applied in order, and once",
    rule: "§5.3, Figure 2: a server applies each committed entry once, in order, and commitIndex never goes back",
    async play(s) {
      const leader = s.leader(1, { adds: 5 });
      await leader.store({ through: 3 });
      await leader.commit(3);
      await leader.append({ after: 1, through: 1, commit: 1 });
      await s.pause();
      await leader.store({ after: 3, commit: 4 });
      await leader.commit(5);
    },
  },
  {
    name: "OnlyLeaderStarts",
    title: "only a leader accepts commands",
    rule: "§5.1, §5.3: only the leader creates entries",
    async play(s) {
      await s.leader(1).store();
      s.forbid(s.tryStart() !== undefined, "accepted a command as a follower. start() must return undefined.");
      await s.candidacy();
      s.forbid(s.tryStart() !== undefined, "accepted a command as a candidate. start() must return undefined.");
    },
  },
  {
    name: "VoteByLastTerm",
    title: "no vote for a log that ends in an earlier term",
    rule: UP_TO_DATE,
    peers: 5,
    async play(s) {
      const old = s.leader(1, { adds: 3 });
      const leader = s.leader(2, { log: old.log.slice(0, 1), adds: 1 });
      await leader.store();
      for (const length of [3, 2, 1]) {
        s.forbid(
          await s.votesFor(length === 3 ? 1 : 2 + length, s.laterTerm(), old.log.slice(0, length)),
          `has entry 2 of term ${leader.term}, but voted for a log that ends with entry ${length} of term ${old.term}. The last terms decide, and the lengths only if those are equal.`,
        );
      }
    },
  },
  {
    name: "VoteByLength",
    title: "no vote for a shorter log of the same term",
    rule: UP_TO_DATE,
    async play(s) {
      const leader = s.leader(1, { adds: 2 });
      await leader.store();
      for (const length of [0, 1]) {
        s.forbid(
          await s.votesFor(2, s.laterTerm(), leader.log.slice(0, length)),
          `has 2 entries, but voted for a candidate with only ${length} of them. Entries count even if they are not known to be committed.`,
        );
      }
    },
  },
  {
    name: "VoteForUpToDate",
    title: "a log that is up to date gets the vote",
    rule: DUTIES.vote,
    peers: 5,
    async play(s) {
      const old = s.leader(1, { adds: 4 });
      await old.store({ through: 3 });
      await s.getVote(1, old.log, "The candidate's log ends in the same term as its own, and is longer.");
      const { log } = s.leader(2, { adds: 1 });
      await s.getVote(2, log, "The candidate's log is shorter than its own, but ends in a later term, which decides.");
      const leader = s.leader(2, { log, adds: 1 });
      await leader.store();
      await s.getVote(3, leader.log, "The candidate's log is the same as its own.");
    },
  },
  {
    name: "OutdatedLogTimer",
    title: "an outdated candidate does not reset the timer",
    rule: NO_RESET,
    async play(s) {
      await s.leader(1, { adds: 1 }).store();
      const term = s.laterTerm();
      await expectNoReset(s, "requests from a candidate whose log is behind its own", () => s.ask(2, term));
    },
  },
  {
    name: "VoteAfterEntries",
    title: "entries do not clear the vote",
    rule: ONE_VOTE,
    peers: 5,
    async play(s) {
      const { log } = s.leader(3, { adds: 2 });
      const term = await s.getVote(1, log);
      const leader = s.leader(1, { term, log });
      await leader.append({ after: 2 });
      await leader.store();
      await expectNoSecondVote(s, term, `voted for peer 1 in term ${term}, and got entries from it.`, log);
    },
  },
  {
    name: "CandidateAppends",
    title: "a candidate accepts the winner's entries",
    rule: DEFEAT,
    play: (s) =>
      expectConcession(s, 2, async (winner) => {
        const { success } = await winner.append();
        s.forbid(success && !(await winner.finds(2)), "acknowledged entries as a candidate, but did not store them.");
        return success;
      }),
  },
  {
    name: "CandidateLog",
    title: "a candidate describes its log truly",
    rule: LAST_ENTRY,
    async play(s) {
      const leader = s.leader(1, { adds: 2 });
      await leader.store();
      await expectLastEntry(s, 2, leader.term);
    },
  },
  {
    name: "ConsistencyCheck",
    title: "entries must follow a matching entry",
    rule: CONSISTENCY,
    peers: 5,
    play: (s) => expectConsistencyCheck(s, 1, "an entry"),
  },
  {
    name: "HeartbeatCheck",
    title: "heartbeats get the consistency check too",
    rule: CONSISTENCY,
    peers: 5,
    play: (s) => expectConsistencyCheck(s, 0, "a heartbeat"),
  },
  {
    name: "AppendTimer",
    title: "the leader resets the timer, even if rejected",
    rule: RESETS,
    peers: 5,
    async play(s) {
      await s.leader(1, { adds: 1 }).store();
      const { log } = s.leader(2, { adds: 2 });
      for (const [after, did] of [
        [2, "rejected a request of its leader, since it lacked the entry at prevLogIndex"],
        [1, "rejected a request of its leader, since prevLogTerm differed"],
        [0, "got entries from its leader"],
      ] as const) {
        await expectReset(s, did, () => {
          const leader = s.leader(2, { log });
          return () => leader.append({ after });
        });
      }
    },
  },
  {
    name: "TruncateConflict",
    title: "a conflict deletes the entry and all after it",
    rule: CONFLICT,
    peers: 5,
    async play(s) {
      const old = s.leader(1, { adds: 3 });
      await old.store();
      const leader = s.leader(2, { log: old.log.slice(0, 1), adds: 1 });
      await leader.store();
      s.forbid(!(await leader.finds(2)), `acknowledged entry 2 of term ${leader.term}, but did not replace its own.`);
      const { success } = await s.leader(1, { log: old.log }).append({ after: 3 });
      s.forbid(success, `replaced entry 2, but kept entry 3 of term ${old.term}, which followed the deleted entry.`);
    },
  },
  {
    name: "LaterConflict",
    title: "an entry of a later term conflicts too",
    rule: CONFLICT,
    peers: 5,
    async play(s) {
      const old = s.leader(1, { adds: 1 });
      const rival = s.leader(2, { adds: 1 });
      await rival.store();
      const leader = s.leader(1, { log: old.log });
      s.forbid(
        await leader.finds(1),
        `accepted prevLogTerm ${old.term}, but its entry 1 has term ${rival.term}.`,
        CONSISTENCY,
      );
      await leader.store();
      s.forbid(
        !(await leader.finds(1)),
        `acknowledged entry 1 of term ${old.term}, but kept its own of term ${rival.term}.`,
      );
    },
  },
  {
    name: "DelayedAppend",
    title: "a delayed request deletes nothing",
    rule: ONLY_CONFLICTS,
    async play(s) {
      const leader = s.leader(1, { adds: 3 });
      await leader.store();
      await leader.append({ through: 1 });
      s.forbid(
        !(await leader.finds(3)),
        "acknowledged entries 1 to 3, but lost entry 3 when a delayed request brought entry 1 alone.",
      );
    },
  },
  {
    name: "OverlappingLeaders",
    title: "a handler that waits checks the term again",
    rule: STALE,
    peers: 5,
    async play(s) {
      await s.leader(1).store();
      // A handler may wait for a random time, so one round may not show it.
      for (let round = 0; round < 12; round++) {
        const [old, leader] = [s.leader(1, { adds: 1 }), s.leader(2, { adds: 1 })];
        s.post({
          term: old.term,
          leaderId: 1,
          prevLogIndex: 0,
          prevLogTerm: 0,
          entries: [...old.log],
          leaderCommit: 0,
        });
        if (!(await leader.append()).success) continue;
        await s.pause();
        s.forbid(
          !(await s.leader(3, { log: leader.log }).finds(1)),
          `acknowledged entry 1 of term ${leader.term}, but lost it to a request of term ${old.term} that had arrived just before. Check the term again after an await.`,
        );
      }
    },
  },
  {
    name: "DelayedHeartbeat",
    title: "a delayed heartbeat deletes nothing",
    rule: ONLY_CONFLICTS,
    async play(s) {
      const leader = s.leader(1, { adds: 3 });
      await leader.store();
      await leader.append({ after: 1, through: 1 });
      s.forbid(
        !(await leader.finds(3)),
        "acknowledged entries 1 to 3, but lost entry 3 to a delayed heartbeat with prevLogIndex 1.",
      );
    },
  },
  {
    name: "RepeatedEntries",
    title: "entries that arrive twice are stored once",
    rule: "§5.3, Figure 2: a follower appends only the entries that are not already in its log",
    async play(s) {
      const leader = s.leader(1, { adds: 3 });
      await leader.store({ through: 2 });
      await leader.store();
      s.hint = "Entries 1 and 2 arrived twice, the second time together with entry 3.";
      s.forbid(!(await leader.finds(3)), `acknowledged entry 3, but does not have it. ${s.hint}`);
      await leader.commit(3);
    },
  },
  {
    name: "CommitBound",
    title: "a follower commits only what a request vouches for",
    rule: FOLLOWER_COMMIT,
    peers: 5,
    async play(s) {
      const old = s.leader(1, { adds: 2 });
      await old.store();
      const leader = s.leader(2, { log: old.log.slice(0, 1), adds: 2 });
      s.hint = "The requests show only that entry 1 matches the leader's log, whatever their leaderCommit.";
      await leader.store({ after: 1, through: 1, commit: 2 });
      await leader.append({ through: 1, commit: 3 });
      await s.settle();
    },
  },
  {
    name: "RejectedCommit",
    title: "a rejected request commits nothing",
    rule: FOLLOWER_COMMIT,
    peers: 5,
    async play(s) {
      await s.leader(1, { adds: 1 }).store();
      s.hint = "The request failed the consistency check, so its leaderCommit says nothing about this log.";
      await s.leader(2, { adds: 1 }).append({ after: 1, commit: 1 });
      await s.settle();
    },
  },
  // A mistake may also fail the scripts after its own, and a student reads only the first failure.
  {
    name: "MatchIndex",
    title: "an acknowledgement covers only its request",
    rule: MATCH_INDEX,
    async play(s) {
      await s.elect();
      s.answer = (request) => (lastIndexOf(request) === 0 ? agree(request) : s.hold(agree(request)));
      s.committed = [s.start()];
      await s.delivery(1, 1);
      let isSent = false;
      s.answer = (request) => {
        isSent ||= lastIndexOf(request) === 2;
        return through(1)(request);
      };
      s.start();
      s.hint =
        "The acknowledged requests ended at entry 1. Use their prevLogIndex + entries.length, since the log has grown.";
      // A leader that pipelines has then moved its nextIndex too.
      await s.within(200, () => isSent);
      await s.settle(5);
      s.release();
      await s.settle();
    },
  },
  {
    name: "MajorityOfReplicas",
    title: "half of the peers do not commit",
    rule: "§5.3, Figure 2: a leader commits an entry only when a majority of the servers have it",
    peers: 4,
    async play(s) {
      await s.elect();
      s.answer = (request) => (request.to === 1 || lastIndexOf(request) === 0 ? agree(request) : undefined);
      s.hint = "Only 2 of 4 peers have it. Each follower counts once, and a lost request does not count.";
      s.start();
      await s.delivery(1, 1);
      await s.settle();
    },
  },
  {
    name: "EarlierTermCommit",
    title: "an entry of an earlier term is not committed by counting",
    rule: OWN_TERM,
    peers: 5,
    async play(s) {
      await inherit(s);
      await s.elect([1, 2]);
      await s.settle();
    },
  },
  {
    name: "EarlierTermBelowOwn",
    title: "an unreplicated entry does not commit earlier ones",
    rule: OWN_TERM,
    peers: 5,
    async play(s) {
      await inherit(s);
      await s.elect([1, 2], (request) => s.hold(agree(request)));
      await s.delivery(2, 1);
      s.answer = (request) => (request.to <= 2 ? through(1)(request) : undefined);
      s.start();
      s.release();
      await s.settle();
    },
  },
  {
    name: "MatchIndexReset",
    title: "a new leader forgets earlier acknowledgements",
    rule: MATCH_INDEX,
    peers: 5,
    play: (s) => reelect(s, false),
  },
  {
    name: "StaleAcknowledgement",
    title: "an acknowledgement of an earlier term is ignored",
    rule: MATCH_INDEX,
    peers: 5,
    play: (s) => reelect(s, true),
  },
  {
    name: "DeposedCommit",
    title: "a deposed leader counts no replicas",
    rule: MATCH_INDEX,
    peers: 5,
    async play(s) {
      const old = s.leader(1, { adds: 2 });
      const rival = s.leader(3, { adds: 1 });
      await s.leader(1, { log: old.log }).store();
      await s.elect([1, 2]);
      await s.delivery(2, 2);
      await s.pause();
      s.answer = () => undefined;
      s.hint = "Another leader has overwritten the entries that its followers had acknowledged.";
      // A leader that saves in the background counts again when that is done.
      s.start();
      await s.leader(3, { log: rival.log, adds: 1 }).store();
      await s.settle();
    },
  },
  {
    name: "RejectedEntries",
    title: "a rejection is no acknowledgement",
    rule: MATCH_INDEX,
    async play(s) {
      await s.leader(1, { adds: 2 }).store();
      await s.elect([1], () => undefined);
      const follower = s.realFollower(2);
      s.answer = (request) => {
        const isRejected = request.to === 2 && request.method === "appendEntries" && request.args.prevLogIndex > 0;
        return isRejected ? follower(request) : undefined;
      };
      s.hint = "Peer 2 has an empty log, so it can only have rejected the requests that reached it.";
      s.start();
      await s.settle();
    },
  },
  {
    name: "RepairFollower",
    title: "a leader goes back for a follower that lags",
    rule: DUTIES.repair,
    async play(s) {
      const old = s.leader(1, { adds: 3 });
      await old.store();
      await takeOver(s, old.log, [1]);
      await expectRepair(s);
    },
  },
  {
    name: "RepairConflict",
    title: "a leader goes back past conflicting entries",
    rule: DUTIES.repair,
    peers: 5,
    async play(s) {
      // The rival's term is later than that of the peer's entry 3, and earlier than that of its entry 4.
      const { log } = s.leader(1, { adds: 3 });
      const rival = s.leader(3, { log: log.slice(0, 1), adds: 6 });
      const old = s.leader(1, { log, adds: 2 });
      await old.store();
      await takeOver(s, old.log, [1, 4]);
      await expectRepair(s, "conflicting entries from index 2 on", () => rival.append({}, 2));
    },
  },
  {
    name: "LeaderAppendOnly",
    title: "a leader never changes its entries",
    rule: "§5.3, Figure 3: a leader never overwrites or deletes entries in its log",
    peers: 5,
    async play(s) {
      const old = s.leader(1, { adds: 2 });
      await old.store({ through: 1 });
      await s.elect([2, 3, 4]);
      const log = [...old.log.slice(0, 1), s.start()];
      s.committed = log;
      s.hint = "Its first entry is of an earlier term, and a deposed leader's request arrived while it led.";
      const second = log[1]?.index;
      // Its next request shows whether the cause is a no-op.
      if (second !== 2) await s.settle(200);
      s.forbid(second !== 2, `had one entry when it was elected, but gave its first command index ${second}.`);
      await old.append({ after: 1 });
      const third = s.start();
      log.push(third);
      s.forbid(third.index !== 3, `had two entries, but gave the next command index ${third.index}. ${s.hint}`);
      await s.commitment(3);
    },
  },
  { name: "LaterTerm", title: "a later term deposes, whatever the logs", ...deposes(TERM_CASES.withEntries) },
];
