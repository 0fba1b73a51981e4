import { describe, expect, onTestFinished, test, vi } from "vitest";
import { observeCommands } from "../../../src/actors/peer/command-observers.ts";
import type { Evidence } from "../../../src/cluster/deploy/evidence.ts";
import { lastOf, mergeRecords } from "../../../src/cluster/deploy/replay/records.ts";
import { ReplayCheck, type ReplayCheckOptions } from "../../../src/cluster/deploy/replay/replay-check.ts";
import { currentEnvironment } from "../../../src/cluster/deploy/replay/replay-difference.ts";
import { digestOutcome } from "../../../src/cluster/deploy/replay/result-digest.ts";
import type { SummedEvidence } from "../../../src/cluster/deploy/replay/summed-check.ts";
import { Replica } from "../../../src/cluster/replica/replica.ts";
import { pack } from "../../../src/machine/codec/codec.ts";
import { drawSecret } from "../../../src/machine/release/secret.ts";
import { declarationOf, formatVersionMark } from "../../../src/machine/release/versions.ts";
import { mix } from "../../../src/machine/result-hash.ts";
import { packOpenSession, packSessionCommand } from "../../../src/machine/sessions.ts";
import type { StateMachine } from "../../../src/machine/state-machine.ts";
import { type Batch, EntryKind, EntryReader, packEntries, stampBatch } from "../../../src/raft/entry.ts";

const entry = (firstIndex: number, data: Uint8Array, kind: EntryKind = EntryKind.command, term = 1) =>
  stampBatch(packEntries(kind, [data]), { firstIndex, term, time: 100 * firstIndex });
const mark = (index: number, text: string, term = 1) => entry(index, Buffer.from(text), EntryKind.noop, term);
const markOf = (version: number) => formatVersionMark(declarationOf(counter({ version })), 1, drawSecret());

interface Rules {
  readonly version?: number;
  readonly factor?: number;
  readonly result?: (total: number, version: number) => unknown;
}

function counter({ version = 1, factor = 1, result = (total) => total }: Rules): StateMachine {
  let total = 0;
  const apply: StateMachine["apply"] = (amount, context) => {
    total += factor * Number(amount);
    return result(total, context.version);
  };
  return { version, appliesSince: 1, apply, query() {}, snapshot: () => Buffer.from(String(total)), restore() {} };
}

const COMMANDS = [2, 3, 4].map((index) => entry(index, pack(index)));
const LOG = [mark(1, markOf(1)), ...COMMANDS];

type Found = Partial<Pick<ReplayCheckOptions, "own" | "others" | "summed">>;

/** A run of a peer whose counter follows `rules`, in a later term than its log. It has applied nothing. */
function start(rules: Rules = {}, found: Found = {}, log: readonly Batch[] = LOG) {
  const ahead = { assumed: 1, from: (index: number) => log.slice(index - 1) };
  const replica = new Replica("p1", counter(rules), { enter() {}, leave() {} }, undefined, ahead);
  /** The evidence after each write. */
  const written: Evidence[] = [];
  const raft = {
    currentTerm: 9,
    log: {
      lastIndex: log.length,
      termAt: (index: number) => log[index - 1]?.term,
      batchesFrom: (index: number) => log.slice(index - 1),
    },
  };
  const fence = { isOpen: true };
  const check = new ReplayCheck({
    id: "p1",
    others: [],
    ...found,
    replica,
    raft,
    write(records, _base, isAwaited) {
      if (!fence.isOpen && !isAwaited) return false;
      const merged = mergeRecords(written.at(-1) ?? found.own ?? records, records, 0);
      written.push({ ...merged, environment: currentEnvironment() });
      return true;
    },
    close() {},
  });
  observeCommands(replica, { replayCheck: check });
  const play = (batches = log) => {
    for (const batch of batches) replica.apply(new EntryReader(batch, batch.firstIndex), batch.lastIndex);
  };
  return { check, play, written, raft, fence };
}

function evidenceOf(rules: Rules = {}, log = LOG, found: Found = {}): Evidence {
  const run = start(rules, found, log);
  run.play();
  run.check.acknowledge();
  return run.written.at(-1) as Evidence;
}

const replay =
  (own: Evidence, rules: Rules = {}, log = LOG) =>
  () =>
    start(rules, { own }, log).play();
const DIFFERS = /^the replay of entries 1 to \d on p1 gives other results/;

/** A counter that throws at these totals. */
const refusing = (version: number, ...totals: number[]): Rules => ({
  version,
  result(total) {
    if (totals.includes(total)) throw new (version === 1 ? Error : RangeError)("refused");
    return version === 1 ? total : { total };
  },
});

describe("the comparison", () => {
  test("other results end the peer with the advice, and the evidence stays", () => {
    const { check, play, written } = start({ factor: 2 }, { own: evidenceOf() });
    const message = expect.stringMatching(/other results.*checkReplay: false.*start the previous code/);
    expect(play).toThrow(expect.objectContaining({ code: "ERR_MACHINE_MODULE", message }));
    check.stop();
    expect([check.isPending, written]).toEqual([true, []]);
  });

  test("the same code passes, and so does a raised version", () => {
    expect(replay(evidenceOf())).not.toThrow();
    expect(replay(evidenceOf(), { version: 2, factor: 2 })).not.toThrow();
  });

  test("only the commands of the machine's own version count", () => {
    const log = [...LOG, mark(5, markOf(2), 2), entry(6, pack(1), EntryKind.command, 2)];
    const found = evidenceOf({ version: 2 }, log);
    const changing = (changed: number): Rules => ({
      version: 2,
      result: (total, version) => (version === changed ? "other" : total),
    });
    expect(replay(found, changing(1), log)).not.toThrow();
    expect(replay(found, changing(2), log)).toThrow(/entries 1 to 6/);
  });

  test.each([
    [[], [5]],
    [[5], []],
    [[5], [9]],
  ])("a higher version must throw where the earlier did: %j, not %j", (before, after) => {
    const found = evidenceOf(refusing(1, ...before));
    expect(replay(found, refusing(2, ...before))).not.toThrow();
    const message = expect.stringMatching(/entries 1 to 3 on p1.*version 2.*version 1.*checkReplay: false/);
    expect(replay(found, refusing(2, ...after))).toThrow(
      expect.objectContaining({ code: "ERR_MACHINE_MODULE", message }),
    );
  });

  test("the evidence of a later version still has the failures of the earlier commands", () => {
    const log = [...LOG, mark(5, markOf(2), 2), entry(6, pack(1), EntryKind.command, 2)];
    const found = evidenceOf(refusing(2, 5), log);
    for (const version of [2, 3]) {
      expect(replay(found, refusing(version, 5), log)).not.toThrow();
      expect(replay(found, refusing(version), log)).toThrow(/entries 1 to 3/);
    }
  });

  test("a later version keeps the earlier one's records, and adds none that would bind it", () => {
    const log = [...LOG, entry(5, pack(1))];
    const found = evidenceOf(refusing(2, 10), log, { own: evidenceOf() });
    expect(replay(found, {}, log)).not.toThrow();
    expect(replay(found, { factor: 2 }, log)).toThrow(DIFFERS);
  });

  test.each(["flotilla/version 1 1", ""])("the commands after an earlier build's mark %j do not count", (text) => {
    const log = [mark(1, text), ...COMMANDS, mark(5, markOf(1), 2), entry(6, pack(1), EntryKind.command, 2)];
    const found = evidenceOf({}, log);
    expect(replay(found, { result: (total) => (total < 10 ? "other" : total) }, log)).not.toThrow();
    expect(replay(found, { factor: 2 }, log)).toThrow(/entries 1 to 6/);
  });

  test("the error names a changed time zone", () => {
    const found = evidenceOf();
    const moved = { ...found, environment: { ...found.environment, timeZone: "Mars/Olympus" } };
    expect(replay(moved, { factor: 2 })).toThrow("The time zone has changed from Mars/Olympus to");
  });

  test("works if the module has made Intl.DateTimeFormat throw", () => {
    const found = evidenceOf();
    const spy = vi.spyOn(Intl, "DateTimeFormat").mockImplementation(
      class {
        constructor() {
          throw new TypeError("pass a locale");
        }
      } as never,
    );
    onTestFinished(() => spy.mockRestore());
    expect(evidenceOf().environment.timeZone).toBe("unknown");
    expect(replay(found, { factor: 2 })).toThrow(DIFFERS);
    expect(replay(found, { factor: 2 })).not.toThrow("time zone");
  });

  test.each([{ term: 2 }, { time: 1 }])("the record of an entry with %o proves nothing", (other) => {
    const stamp = { firstIndex: 4, term: 1, time: 400, ...other };
    const log = [...LOG.slice(0, 3), stampBatch(packEntries(EntryKind.command, [pack(9)]), stamp)];
    expect(replay(evidenceOf(), {}, log)).not.toThrow();
  });

  test("a session's cached result does not count", () => {
    const command = packSessionCommand({ session: 2, sequence: 1, acknowledged: 0, owner: 7 }, pack(1));
    const entries = [packOpenSession(7, 60_000), command, command];
    const log = [mark(1, markOf(1)), ...entries.map((data, at) => entry(at + 2, data, EntryKind.sessionCommand))];
    expect(evidenceOf({}, log)).toEqual(evidenceOf({}, log.slice(0, 3)));
  });
});

describe("the evidence of other peers", () => {
  const replayWith = (found: Found, rules?: Rules) => () => start(rules, found).play();

  test("binds a peer where its own ends", () => {
    const found = { own: evidenceOf({}, LOG.slice(0, 3)), others: [evidenceOf()] };
    expect(replayWith(found)).not.toThrow();
    expect(replayWith(found, { result: (total) => Math.min(total, 5) })).toThrow(/entries 1 to 4/);
  });

  test("does not end peers that agree with their own, or with another one's", () => {
    const [right, wrong] = [evidenceOf(), evidenceOf({ factor: 2 })];
    expect(replayWith({ own: right, others: [wrong] })).not.toThrow();
    expect(replayWith({ others: [wrong, right] })).not.toThrow();
    expect(replayWith({ own: wrong, others: [right] })).toThrow(DIFFERS);
  });
});

describe("the sums of earlier releases", () => {
  /** What 0.4.0 has written for `refusing(1, 5)`. */
  const outcomes = [
    { result: 2, threw: undefined },
    { result: undefined, threw: { name: "Error", message: "refused" } },
    { result: 9, threw: undefined },
  ];
  const results = outcomes.reduce((sum, outcome, at) => (sum + mix(mix(0, at + 2), digestOutcome(outcome))) | 0, 0);
  const older = { version: 1, base: 0, index: 4, term: 1, time: 400, results, environment: currentEnvironment() };
  const summed = { ...older, failures: mix(mix(0, 3), 3) };
  const replayWith = (summed: SummedEvidence, rules: Rules) => () => start(rules, { summed }).play();

  test("are compared, and then become records", () => {
    expect(replayWith(summed, { ...refusing(1, 10), factor: 2 })).toThrow(DIFFERS);
    expect(replayWith(summed, refusing(2, 5))).not.toThrow();
    expect(replayWith(summed, refusing(2))).toThrow(/other commands throw under version 2/);
    expect(evidenceOf(refusing(1, 5), LOG, { summed })).toEqual(evidenceOf(refusing(1, 5)));
  });

  test("of 0.3.0 count for their own version only", () => {
    expect(replayWith(older, refusing(1, 5))).not.toThrow();
    expect(replayWith(older, refusing(1))).toThrow(DIFFERS);
    expect(replayWith(older, refusing(2))).not.toThrow();
  });

  test.each([{ base: 1 }, { index: 5 }, { term: 2 }, { time: 1 }, { version: 2 }])(
    "with %o prove nothing and delay nothing",
    (stale) => {
      const { check, play } = start({ factor: 2 }, { summed: { ...summed, ...stale } });
      expect(check.isPending).toBe(false);
      expect(play).not.toThrow();
    },
  );

  test("whose entry is overwritten after the start prove nothing", () => {
    const { check, play } = start({}, { summed });
    const other = stampBatch(packEntries(EntryKind.command, [pack(9)]), { firstIndex: 4, term: 2, time: 900 });
    play([...LOG.slice(0, 3), other]);
    expect(check.isPending).toBe(false);
  });
});

describe("holding back", () => {
  test("lasts until the evidence is passed, and nothing is written before that", () => {
    const { check, play, written, raft } = start({}, { others: [evidenceOf()] });
    raft.currentTerm = 1;
    expect([check.isPending, check.holdsQueries]).toEqual([true, false]);
    play(LOG.slice(0, 3));
    check.continue(0);
    check.stop();
    expect([check.isPending, check.holdsQueries]).toEqual([true, true]);
    expect([check.wakeAt, written]).toEqual([Number.POSITIVE_INFINITY, []]);
    play(LOG.slice(3));
    expect([check.isPending, check.holdsQueries]).toEqual([false, false]);
  });

  test("ends with the log, if that has lost entries", () => {
    const { check, play } = start({}, { own: evidenceOf() }, LOG.slice(0, 3));
    play();
    expect(check.isPending).toBe(false);
  });

  test("ends with an installed snapshot that covers the evidence", () => {
    const { check } = start({}, { own: evidenceOf() });
    check.snapshotSaved(3, true);
    expect(check.isPending).toBe(true);
    check.snapshotSaved(4, true);
    expect(check.isPending).toBe(false);
  });
});

describe("recording", () => {
  test("precedes a reply, once, and also covers results from the replay, which a session may repeat", () => {
    const { check, play, written } = start();
    play();
    check.acknowledge();
    check.acknowledge();
    expect(written.map((evidence) => [evidence.first, lastOf(evidence)])).toEqual([[2, 4]]);
  });

  test("before replies is followed by one write for the environment, however many replies there are", () => {
    const { check, play, written } = start();
    for (const [at, batch] of LOG.entries()) {
      play([batch]);
      check.acknowledge();
      check.continue(at);
    }
    expect([check.wakeAt, written.length]).toEqual([1_001, 3]);
    check.continue(1_001);
    expect([check.wakeAt, written.length]).toEqual([Number.POSITIVE_INFINITY, 4]);
  });

  test("is left out by a replay that has served nobody, or has nothing new", () => {
    const unused = start();
    unused.play();
    unused.check.continue(0);
    unused.check.stop();
    const confirmed = start({}, { own: evidenceOf() });
    confirmed.play();
    confirmed.check.acknowledge();
    expect([unused.check.wakeAt, unused.written, confirmed.written]).toEqual([Number.POSITIVE_INFINITY, [], []]);
  });

  test("follows a follower's command within a second, or once it may write, and then rests", () => {
    const { check, play, written, raft, fence } = start();
    raft.currentTerm = 1;
    play();
    check.continue(0);
    expect([check.wakeAt, written]).toEqual([1_000, []]);
    fence.isOpen = false;
    check.continue(1_000);
    expect([check.wakeAt, written]).toEqual([2_000, []]);
    fence.isOpen = true;
    for (const now of [2_000, 5_000, 9_000]) check.continue(now);
    expect([check.wakeAt, written]).toEqual([Number.POSITIVE_INFINITY, [evidenceOf()]]);
  });
});
