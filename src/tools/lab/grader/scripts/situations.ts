// The rules about a log, in every situation that changes how a peer holds it: after a snapshot, and after a restart.
import { DUTIES } from "./duties.ts";
import type { Leader } from "./leader.ts";
import {
  CONSISTENCY,
  expectLastEntry,
  expectRepair,
  LAST_ENTRY,
  ONLY_CONFLICTS,
  takeOver,
  UP_TO_DATE,
} from "./replication.ts";
import type { Script, Stage } from "./stage.ts";
import { STALE } from "./terms.ts";

export const NEVER_BACK = "§7, Figure 13: a snapshot never takes the state machine or the log back";

/** How the peer comes by its log. It builds on what is committed, and overwrites the rest. */
interface Situation {
  /** Continues "Before that, it had ". */
  readonly had: string;
  readonly hasSnapshot: boolean;
  /** @returns the peer's leader, whose whole log it has acknowledged. */
  prepare(s: Stage): Promise<Leader>;
}

/** Four entries stay uncommitted: one of the term of the committed ones, and three of the next. */
async function replicate(s: Stage): Promise<Leader> {
  const after = s.committed.length;
  const { log } = s.leader(1, { log: s.committed, adds: 3 });
  const leader = s.leader(1, { log, adds: 3 });
  await leader.store({ after });
  await leader.commit(after + 2);
  return leader;
}

const ENTRIES: Situation = { had: "acknowledged entries", hasSnapshot: false, prepare: replicate };

const SNAPSHOTS: readonly Situation[] = [
  {
    had: "compacted a part of its log",
    hasSnapshot: true,
    async prepare(s) {
      const leader = await replicate(s);
      await s.snapshot();
      return leader;
    },
  },
  {
    had: "installed a snapshot of its leader's whole log",
    hasSnapshot: true,
    async prepare(s) {
      const { log } = s.leader(1, { log: s.committed, adds: 2 });
      const leader = s.leader(1, { log });
      await leader.restore(log.length);
      // A peer may save a snapshot after its reply.
      await s.settle(50);
      await leader.store({ after: log.length });
      return leader;
    },
  },
];

/** A rule, checked on a peer that has `leader`'s log. */
interface Check {
  readonly title: string;
  readonly rule: string;
  readonly needsSnapshot?: true;
  play(s: Stage, leader: Leader, situation: Situation): Promise<void>;
}

/** @param leader one whose log has the entry. */
async function expectKept(s: Stage, leader: Leader, index: number, cause: string): Promise<void> {
  s.forbid(!(await leader.finds(index)), `acknowledged entry ${index}, but lost it ${cause}.`);
}

/** What must leave the log alone. */
const KEEPING: readonly Check[] = [
  {
    title: "delayed entries",
    rule: ONLY_CONFLICTS,
    async play(s, leader) {
      const [committed, last] = [s.committed.length, leader.log.length];
      for (const after of new Set([0, committed - 1, committed, last - 1])) {
        for (const through of new Set([after, Math.min(after + 1, last), last])) {
          await leader.append({ after, through, commit: Math.min(through, committed) });
          await expectKept(s, leader, last, `to a delayed request with prevLogIndex ${after}`);
        }
      }
    },
  },
  {
    title: "delayed snapshots",
    rule: NEVER_BACK,
    needsSnapshot: true,
    async play(s, leader) {
      const { length } = s.committed;
      for (const index of new Set([length - 1, length, Math.min(length + 1, leader.log.length)])) {
        const bytes = s.savedSnapshotBytes;
        await leader.install(index);
        await s.pause();
        const delayed = `a delayed snapshot up to entry ${index}`;
        await expectKept(s, leader, leader.log.length, `to ${delayed}, although its own ends at entry ${length}`);
        s.forbid(
          s.savedSnapshotBytes < bytes,
          `had saved a snapshot up to entry ${length}, but lost it to ${delayed}.`,
        );
      }
    },
  },
  {
    title: "a deposed leader",
    rule: STALE,
    async play(s, leader, { hasSnapshot }) {
      const after = s.committed.length;
      const old = s.leader(3, { term: leader.term - 1, log: s.committed, adds: 1 });
      const { success } = await old.append({ after });
      s.forbid(success, `was in term ${leader.term}, but accepted entries from a leader of term ${old.term}.`);
      if (hasSnapshot) await old.install(after - 1);
      // These requests do not reset the timer, so a slow peer may have left its leader's term by now.
      await expectKept(s, s.leader(2, { log: leader.log }), leader.log.length, "to a request of an earlier term");
    },
  },
  {
    title: "requests that it must reject",
    rule: ONLY_CONFLICTS,
    async play(s, { log }) {
      // The first leader has the peer's whole log and more. The second has another entry in place of its last.
      for (const shared of new Set([log.length, Math.max(log.length - 1, s.committed.length)])) {
        const leader = s.leader(2, { log: log.slice(0, shared), adds: 3 });
        const after = shared + 1;
        for (const through of [after, after + 1]) {
          const { success } = await leader.append({ after, through });
          s.forbid(success, `accepted prevLogIndex ${after}, although it lacks the leader's entry there.`, CONSISTENCY);
          const cause = `when it rejected a request with prevLogIndex ${after}. The leader has entry ${shared} too, so it may be committed`;
          await expectKept(s, leader, shared, cause);
        }
      }
    },
  },
  {
    title: "a change of roles",
    rule: ONLY_CONFLICTS,
    async play(s, { log }) {
      await s.elect([1, 4], () => undefined);
      s.answer = () => undefined;
      await expectKept(s, s.leader(2, { log }), log.length, "when it was elected and then deposed");
    },
  },
];

/** What the peer does with its log. Part 3B has a script for each. */
const USING: readonly Check[] = [
  {
    title: "candidates",
    rule: UP_TO_DATE,
    async play(s, { log }) {
      const term = log.at(-1)?.term ?? 0;
      const longer = s.leader(3, { term: term - 1, log: log.filter((entry) => entry.term < term), adds: 4 }).log;
      for (const outdated of [log.slice(0, -1), longer]) {
        s.forbid(
          await s.votesFor(3, s.laterTerm(), outdated),
          `has entry ${log.length} of term ${term}, but voted for a log that ends with entry ${outdated.length} of term ${outdated.at(-1)?.term}.`,
        );
      }
      await s.getVote(2, log, "The candidate's log is the same as its own.");
    },
  },
  {
    title: "its own candidacy",
    rule: LAST_ENTRY,
    play: (s, { log }) => expectLastEntry(s, log.length, log.at(-1)?.term ?? 0),
  },
  {
    title: "its own leadership",
    rule: DUTIES.repair,
    async play(s, { log }) {
      await takeOver(s, log, [1, 4]);
      await expectRepair(s, "a shorter log");
      s.stop(2);
    },
  },
];

/** Each check gets the situation afresh, since the first request after a restart may set right what the peer has lost. */
function inEach(
  situations: readonly Situation[],
  checks: readonly Check[],
  restarts: boolean,
): Omit<Script, "name" | "title"> {
  const cases = situations.flatMap((situation) =>
    checks.filter((check) => situation.hasSnapshot || !check.needsSnapshot).map((check) => ({ situation, check })),
  );
  async function play(s: Stage): Promise<void> {
    for (const { situation, check } of cases) {
      s.answer = () => undefined;
      s.rule = DUTIES.apply;
      s.history = "";
      s.note(`next: ${check.title}`);
      const leader = await situation.prepare(s);
      if (restarts) await s.restart();
      s.rule = check.rule;
      if (restarts) s.history = `Before that, it had ${situation.had}, and restarted.`;
      else if (situation.hasSnapshot) s.history = `Before that, it had ${situation.had}.`;
      await check.play(s, leader, situation);
    }
  }
  return { rule: DUTIES.apply, peers: 5, cases: cases.length, play };
}

const ALL = [...KEEPING, ...USING];

/** The last scripts of each part, since those before them name a simple mistake more precisely. */
export const situations = {
  "3B": [{ name: "KeptEntries", title: "no request removes a matching entry", ...inEach([ENTRIES], KEEPING, false) }],
  "3C": [{ name: "RestartedLog", title: "the log's rules hold after a restart", ...inEach([ENTRIES], ALL, true) }],
  "3D": [
    { name: "CompactedLog", title: "the log's rules hold after a snapshot", ...inEach(SNAPSHOTS, ALL, false) },
    { name: "RestoredLog", title: "the log's rules hold for a saved snapshot", ...inEach(SNAPSHOTS, ALL, true) },
  ],
} satisfies Record<string, Script[]>;
