// Part 3D: snapshots, both the service's own and those that a leader sends.
import type { LabEntry } from "../../../testing/lab-solution.ts";
import { DUTIES } from "./duties.ts";
import { DEFEAT, expectConcession, expectNoSecondVote, ONE_VOTE } from "./elections.ts";
import type { Leader } from "./leader.ts";
import { expectVoteKept } from "./persistence.ts";
import {
  CONSISTENCY,
  expectLastEntry,
  expectRepair,
  LAST_ENTRY,
  MATCH_INDEX,
  takeOver,
  UP_TO_DATE,
} from "./replication.ts";
import { NEVER_BACK } from "./situations.ts";
import { agree, type Script, type Stage } from "./stage.ts";
import { deposes, expectLeaderUnmoved, leaveBehind, saves, savesTerm, TERM_CASES } from "./terms.ts";
import { expectNoReset, expectReset, NO_RESET, RESETS } from "./timer.ts";

const COVERED = "§5.3, §7: a follower skips the entries that its snapshot covers, or rejects the request";
const SAVED = "§7, Figure 13: a server saves its snapshot together with its state, in every save";

/** The peer gets `stored` of a leader's five entries, and its service takes a snapshot of the first three. */
async function compact(s: Stage, stored: number): Promise<Leader> {
  const leader = s.leader(1, { adds: 5 });
  await leader.store({ through: stored });
  await leader.commit(3);
  await s.snapshot();
  return leader;
}

/** A leader whose entries each have another term, so that no entry can be mistaken for another. */
function leaderOfManyTerms(s: Stage, length: number): Leader {
  let log: readonly LabEntry[] = [];
  while (log.length < length - 1) ({ log } = s.leader(1, { log, adds: 1 }));
  return s.leader(1, { log, adds: 1 });
}

/** Every request that begins at or before the end of the peer's snapshot arrives late. The peer has `last` entries. */
async function expectLateRequestsIgnored(s: Stage, leader: Leader, last: number): Promise<void> {
  for (let after = 0; after <= s.applied; after++) {
    for (let through = after; through <= last; through++) {
      await leader.append({ after, through });
      s.forbid(
        !(await leader.finds(last)),
        `had a snapshot up to entry ${s.applied}, and lost entry ${last} to a delayed request with prevLogIndex ${after}.`,
      );
    }
  }
}

export const snapshots: Script[] = [
  {
    name: "StaleSnapshotTerm",
    title: "a snapshot of an earlier term is rejected",
    rule: "§7, Figure 13: a server replies at once, with its own term, to a request of an earlier term",
    async play(s) {
      const old = s.leader(1, { adds: 2 });
      const leader = s.leader(2, { log: old.log });
      await leader.store({ through: 0 });
      const { term } = await old.install(2);
      s.forbid(term < leader.term, `was in term ${leader.term}, but told a deposed leader that the term is ${term}.`);
      await s.settle();
      s.forbid(
        s.applied > 0,
        `was in term ${leader.term}, but installed a snapshot from a leader of term ${old.term}.`,
      );
      await s.leader(2, { log: old.log }).store();
      await expectLeaderUnmoved(s, "a snapshot", () => old.install(2));
    },
  },
  { name: "LaterSnapshot", title: "a later term in installSnapshot deposes", ...deposes(TERM_CASES.snapshots) },
  {
    name: "LaterSnapshotReply",
    title: "a later term in a reply to a snapshot deposes",
    ...deposes(TERM_CASES.snapshotReplies),
  },
  {
    name: "SnapshotTimer",
    title: "the leader's snapshots reset the timer",
    rule: RESETS,
    async play(s) {
      await s.leader(1, { adds: 1 }).restore(1);
      await expectReset(s, "got a new snapshot from its leader", () => {
        const term = s.laterTerm();
        return () => s.leader(1, { term, log: s.committed, adds: 1 }).install(s.committed.length + 1);
      });
    },
  },
  {
    name: "StaleSnapshotTimer",
    title: "a stale snapshot does not reset the timer",
    rule: NO_RESET,
    async play(s) {
      const old = s.leader(1, { adds: 2 });
      await s.leader(2, { log: old.log }).store({ through: 0 });
      await expectNoReset(s, "snapshots of an earlier term", () => old.install(2));
    },
  },
  {
    name: "CandidateInstalls",
    title: "a candidate accepts the winner's snapshot",
    rule: DEFEAT,
    async play(s) {
      await expectConcession(s, 0, async ({ term }) => {
        // Each snapshot is new, since a peer may disregard one that it has.
        await s.leader(1, { term, log: s.committed, adds: 1 }).install(s.committed.length + 1);
        // The reply does not tell, and a peer may apply late.
        return s.applied > 0 || s.hasSavedSnapshot;
      });
    },
  },
  {
    name: "VoteAfterSnapshot",
    title: "a snapshot does not clear the vote",
    rule: ONE_VOTE,
    peers: 5,
    async play(s) {
      for (const candidate of ["peer 1", "itself"]) {
        const { log } = s.leader(3, { term: await s.getVote(3, s.committed), log: s.committed, adds: 2 });
        const term = candidate === "itself" ? (await s.candidacy()).term : await s.getVote(1, log);
        const leader = s.leader(1, { term, log });
        await leader.restore(log.length);
        await leader.install(log.length - 1);
        await expectNoSecondVote(
          s,
          term,
          `voted for ${candidate} in term ${term}, and got snapshots of that term.`,
          log,
        );
      }
    },
  },
  {
    name: "SnapshotMatchIndex",
    title: "an acknowledged snapshot covers only its entries",
    rule: MATCH_INDEX,
    async play(s) {
      await leaveBehind(s, (request) => s.hold(agree(request)));
      s.answer = () => undefined;
      s.start();
      s.hint = "Peer 2 acknowledged a snapshot that ends at entry 1, and no follower has entry 2.";
      s.release();
      await s.settle();
    },
  },
  {
    name: "OldSnapshot",
    title: "a delayed snapshot takes nothing back",
    rule: NEVER_BACK,
    async play(s) {
      const leader = await compact(s, 5);
      await leader.install(2);
      await leader.commit(5);
      await leader.append({ after: 3, through: 3, commit: 3 });
      await leader.install(4);
      await s.settle();

      // This time a peer that applies late has not yet applied the newer snapshot.
      const next = s.leader(1, { log: leader.log, adds: 3 });
      await next.install(8);
      const hadIt = await next.finds(8);
      await next.install(7);
      s.forbid(
        hadIt && !(await next.finds(8)),
        "had a snapshot up to entry 8, but replaced it with one up to entry 7.",
      );
    },
  },
  {
    name: "KeepSuffix",
    title: "entries after a matching snapshot are kept",
    rule: "§7, Figure 13: a follower that has the snapshot's last entry keeps the entries after it",
    async play(s) {
      const leader = s.leader(1, { adds: 5 });
      await leader.store();
      await leader.install(3);
      await s.pause();
      s.forbid(
        !(await leader.finds(5)),
        "acknowledged entries 1 to 5, but lost entry 5 to a snapshot that ends at entry 3.",
      );
      await leader.commit(5);
    },
  },
  {
    name: "DiscardSuffix",
    title: "entries after a conflicting snapshot are discarded",
    rule: "§7, Figure 13: a follower that lacks the snapshot's last entry discards its entire log",
    peers: 5,
    async play(s) {
      const old = s.leader(1, { adds: 4 });
      await old.store();
      const leader = s.leader(2, { adds: 2 });
      await leader.restore(2);
      const { lastLogIndex } = await s.candidacy();
      s.forbid(
        lastLogIndex > 2,
        `installed a snapshot that ends with entry 2 of term ${leader.term}, but kept entries of term ${old.term} after it: it campaigned with lastLogIndex ${lastLogIndex}.`,
      );

      // This time its own entries have the later term.
      const { log } = s.leader(1, { log: leader.log, adds: 1 });
      await s.leader(2, { log: leader.log, adds: 2 }).store({ after: 2 });
      await s.leader(1, { log, adds: 1 }).restore(3);
      await expectLastEntry(s, 3, log[2]?.term ?? 0);
    },
  },
  {
    name: "CompactPrefix",
    title: "snapshot() discards only what it covers",
    rule: "§7: a server discards its log only up to the snapshot's last included index",
    async play(s) {
      const leader = await compact(s, 5);
      s.forbid(!(await leader.finds(5)), "acknowledged entries 1 to 5, but lost entry 5 in snapshot(3).");
      await leader.commit(5);
    },
  },
  {
    name: "AppendOverSnapshot",
    title: "a request may begin inside the snapshot",
    rule: COVERED,
    async play(s) {
      const leader = await compact(s, 4);
      s.hint = "A request began before the snapshot's last entry.";
      await leader.append({ after: 1, through: 2 });
      s.forbid(!(await leader.finds(4)), `acknowledged entry 4, but lost it. ${s.hint}`);
      const { success } = await leader.append({ after: 1 });
      if (!success) await leader.store({ after: 4 });
      s.forbid(!(await leader.finds(5)), `acknowledged entry 5, but does not have it. ${s.hint}`);
      await leader.commit(5);
    },
  },
  {
    name: "DelayedOverSnapshot",
    title: "a delayed request leaves a compacted log alone",
    rule: COVERED,
    async play(s) {
      const leader = leaderOfManyTerms(s, 6);
      await leader.restore(2);
      await leader.store({ after: 2, through: 2 });
      await expectLateRequestsIgnored(s, leader, 2);
      await leader.store({ after: 2 });
      await leader.commit(4);
      await s.snapshot();
      await leader.store({ after: 4, through: 4 });
      await expectLateRequestsIgnored(s, leader, 6);
      await leader.commit(6);
      await expectLastEntry(s, 6, leader.term);
    },
  },
  {
    name: "CheckAfterSnapshot",
    title: "a compacted log gets the consistency check",
    rule: CONSISTENCY,
    peers: 5,
    async play(s) {
      // The snapshot's index is first below the terms, and then above them.
      for (const adds of [3, 60]) {
        const after = s.committed.length;
        const old = s.leader(1, { log: s.committed, adds });
        const last = old.log.length;
        await old.store({ after });
        await old.commit(last - 1);
        await s.snapshot();
        const leader = s.leader(2, { log: s.committed, adds: 2 });
        s.forbid(
          await leader.finds(last + 1),
          `accepted prevLogIndex ${last + 1}, although its log ends at index ${last}.`,
        );
        s.forbid(
          await leader.finds(last),
          `accepted prevLogTerm ${leader.term}, but its entry ${last} has term ${old.term}.`,
        );
        const { lastLogIndex } = await s.candidacy();
        s.forbid(
          lastLogIndex > last,
          `had ${last} entries, but after two rejections campaigned with lastLogIndex ${lastLogIndex}.`,
          LAST_ENTRY,
        );
        const next = s.leader(3, { log: s.committed, adds: 2 });
        await next.store({ after: last - 1 });
        await next.commit(last + 1);
      }
    },
  },
  {
    name: "RepairBySnapshot",
    title: "a follower gets the snapshot, and what follows",
    rule: DUTIES.repair,
    async play(s) {
      const old = await compact(s, 5);
      await takeOver(s, old.log, [1]);
      await expectRepair(s);
    },
  },
  {
    name: "LostSnapshot",
    title: "a lost snapshot is sent again",
    rule: DUTIES.repair,
    async play(s) {
      await takeOver(s, (await compact(s, 5)).log, [1]);
      const follower = s.realFollower(2);
      let isLost = false;
      s.answer = async (request) => {
        if (request.to !== 2) return agree(request);
        isLost ||= request.method === "installSnapshot";
        const reply = isLost ? undefined : await follower(request);
        // Rejections are slow, so that one is still in flight when the snapshot is lost.
        await Promise.race([s.settle(150), ...(reply ? [s.hold(reply)] : [])]);
        return reply;
      };
      if (await s.within(2000, () => isLost)) s.hint = "The first snapshot that it sent was lost.";
      s.release();
      await expectRepair(s);
    },
  },
  {
    name: "ConflictAtSnapshot",
    title: "a conflict at its last entry needs the snapshot",
    rule: DUTIES.repair,
    peers: 5,
    async play(s) {
      // The snapshot's index is first below the terms, and then above them.
      for (const adds of [3, 45]) {
        const after = s.committed.length;
        const rival = s.leader(3, { log: s.committed, adds });
        const old = s.leader(1, { log: s.committed, adds });
        await old.store({ after });
        await old.commit(after + adds);
        await s.snapshot();
        await takeOver(s, old.log, [1, 4]);
        await expectRepair(s, `conflicting entries up to index ${after + adds}`, () => rival.append({ after }, 2));
        s.answer = () => undefined;
      }
    },
  },
  {
    name: "RepairCompacted",
    title: "a follower may compact before its leader",
    rule: DUTIES.repair,
    async play(s) {
      const old = s.leader(1, { adds: 5 });
      await old.store();
      await takeOver(s, old.log, [1]);
      await expectRepair(s, "a snapshot up to entry 3", () => old.install(3, 2));
    },
  },
  {
    name: "StaleSnapshotReply",
    title: "a reply to an earlier term's snapshot is ignored",
    rule: MATCH_INDEX,
    async play(s) {
      const rejection = { term: 0 };
      await leaveBehind(s, () => s.hold(rejection));
      await s.deposeByReply();
      rejection.term = await s.elect([1]);
      s.hint = "Peer 2 had rejected a snapshot of an earlier term. Compare the request's term when a reply comes.";
      s.release();
      await expectRepair(s);
    },
  },
  {
    name: "VoteAfterCompaction",
    title: "a snapshot's last entry counts in votes",
    rule: UP_TO_DATE,
    peers: 5,
    async play(s) {
      const old = s.leader(2, { adds: 4 });
      const leader = await compact(s, 3);
      for (const [candidate, log] of [
        [2, old.log],
        [3, leader.log.slice(0, 2)],
      ] as const) {
        s.forbid(
          await s.votesFor(candidate, s.laterTerm(), log),
          `voted for a log that ends with entry ${log.length} of term ${log[0]?.term}, although its snapshot ends with entry 3 of term ${leader.term}. If the log is empty, compare with the snapshot.`,
        );
      }
    },
  },
  {
    name: "CandidateSnapshot",
    title: "a candidate's log includes its snapshot",
    rule: LAST_ENTRY,
    async play(s) {
      const old = await compact(s, 3);
      await expectLastEntry(s, 3, old.term);
      await s.leader(1, { log: old.log }).restore(5);
      await expectLastEntry(s, 5, old.term);
    },
  },
  {
    name: "SavedSnapshot",
    title: "an installed snapshot survives a restart",
    rule: SAVED,
    async play(s) {
      const leader = s.leader(1, { adds: 4 });
      await leader.store({ through: 0 });
      await leader.restore(3);
      await s.settle(50);
      await s.restart();
      s.forbid(s.applied !== 3, "installed a snapshot, but the persister did not have it at a restart.");
      s.forbid(
        !(await leader.finds(3)),
        "installed a snapshot, but after a restart did not know its last index and term.",
      );
    },
  },
  {
    name: "SavedWithSnapshot",
    title: "term and vote are saved with a snapshot",
    rule: saves("currentTerm and votedFor"),
    peers: 5,
    async play(s) {
      const { log } = s.leader(3, { adds: 3 });
      const first = s.leader(1, { term: await s.getVote(1, log), log });
      await first.restore(2);
      await expectVoteKept(s, first.term, "peer 1");

      const second = s.leader(1, { term: await s.getVote(1, log), log });
      await second.restore(2);
      await second.store({ after: 2 });
      await second.commit(3);
      await s.snapshot();
      await expectVoteKept(s, second.term, "peer 1");
    },
  },
  {
    name: "SnapshotInLaterSaves",
    title: "later saves keep the snapshot",
    rule: SAVED,
    async play(s) {
      const leader = await compact(s, 3);
      const wasSaved = s.hasSavedSnapshot;
      for (const index of [4, 5]) {
        await leader.store({ after: index - 1, through: index });
        s.forbid(
          wasSaved && !s.hasSavedSnapshot,
          `erased its snapshot when it saved entry ${index}. save() replaces both, so pass the snapshot every time, and read it back at a restart.`,
        );
        await s.restart();
        await leader.commit(index);
      }
    },
  },
  {
    name: "SnapshotTermSaved",
    title: "the term of a snapshot or its reply is saved",
    ...savesTerm([...TERM_CASES.snapshots, ...TERM_CASES.snapshotReplies]),
  },
];
