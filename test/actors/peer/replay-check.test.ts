import { describe, expect, onTestFinished, test, vi } from "vitest";
import { ReplayCheck, type ReplayCheckOptions } from "../../../src/actors/peer/replay-check.ts";
import type { Evidence } from "../../../src/cluster/directory/evidence-file.ts";
import { Replica } from "../../../src/cluster/replica/replica.ts";
import { pack } from "../../../src/machine/codec.ts";
import { commandTime } from "../../../src/machine/command-clock.ts";
import { packOpenSession, packSessionCommand } from "../../../src/machine/sessions.ts";
import type { StateMachine } from "../../../src/machine/state-machine.ts";
import { type Batch, EntryKind, EntryReader, packEntries, stampBatch } from "../../../src/raft/entry.ts";

const entry = (firstIndex: number, data: Uint8Array, kind: EntryKind = EntryKind.command, term = 1) =>
  stampBatch(packEntries(kind, [data]), { firstIndex, term, time: 100 * firstIndex });
const LOG = [1, 2, 3].map((index) => entry(index, pack(index)));

interface Rules {
  readonly version?: number;
  readonly factor?: number;
  readonly result?: (total: number) => unknown;
  readonly bytes?: (total: number) => Uint8Array;
}

/** A run of a peer whose counter follows `rules`. It has applied nothing. */
function start(rules: Rules = {}, options: Partial<ReplayCheckOptions> = {}, log: readonly Batch[] = LOG) {
  const { version = 1, factor = 1, result = () => undefined, bytes = (sum) => Buffer.from(String(sum)) } = rules;
  let total = 0;
  const snapshot = vi.fn(() => bytes(total));
  const apply = (amount: unknown) => {
    total += factor * Number(amount);
    return result(total);
  };
  const machine: StateMachine = { version, apply, query() {}, snapshot, restore() {} };
  const replica = new Replica("p1", machine, { enter() {}, leave() {} });
  const written: Evidence[] = [];
  const warnings: string[] = [];
  const check = new ReplayCheck({
    id: "p1",
    coldStart: true,
    stuckMs: 10_000,
    comparesState: true,
    found: undefined,
    replica,
    log: {
      lastIndex: log.length,
      lastTerm: 1,
      termAt: (index) => log[index - 1]?.term,
      batchesFrom: (index) => log.slice(index - 1),
    },
    write: (evidence) => written.push(evidence),
    onDifference: ({ message }) => warnings.push(message),
    isReadingState: () => false,
    now: () => 0,
    ...options,
  });
  replica.observer = check;
  const play = (batches = log) => {
    for (const batch of batches) replica.apply(new EntryReader(batch, batch.firstIndex), batch.lastIndex);
  };
  return { check, play, written, warnings, snapshot };
}

function evidenceOf(rules: Rules = {}, withState = true, log = LOG): Evidence {
  const run = start(rules, {}, log);
  run.play();
  run.check.stop(withState);
  return run.written.at(-1) as Evidence;
}

function replay(found: Evidence, rules: Rules = {}) {
  const run = start(rules, { found });
  run.play();
  return run;
}

const text = (content: string) => () => Buffer.from(content);
const showsTotal = { result: (total: number) => total };

describe("the comparison", () => {
  test.each<[string, Rules, Rules, RegExp | undefined]>([
    ["the same code", showsTotal, showsTotal, undefined],
    ["other results with equal bytes", showsTotal, { result: (total) => ({ total }) }, undefined],
    ["bytes in another order", { bytes: text("ab") }, { bytes: text("ba") }, undefined],
    ["another order and other results", { bytes: text("ab") }, { ...showsTotal, bytes: text("ba") }, /other results/],
    ["only other bytes", {}, { factor: 2 }, /^the state's snapshot has changed: .*entries 1 to 3 on p1/],
    ["binary bytes", { bytes: () => Uint8Array.of(255) }, { bytes: () => Uint8Array.of(254) }, undefined],
    ["a snapshot that has begun to throw", {}, { bytes: () => JSON.parse("") }, undefined],
    ["a snapshot with the time", { bytes: () => text(`${commandTime()}`)() }, { bytes: text("300") }, undefined],
    ["another version", showsTotal, { ...showsTotal, version: 2, factor: 2 }, undefined],
  ])("%s", (_, before, after, warning) => {
    expect(replay(evidenceOf(before), after).warnings).toEqual(warning ? [expect.stringMatching(warning)] : []);
  });

  test("without a state the results decide, and the warning names what has changed", () => {
    const found = evidenceOf(showsTotal, false);
    const changed = { ...showsTotal, factor: 2 };
    expect(replay(found, showsTotal).warnings).toEqual([]);
    expect(replay(found, changed).warnings[0]).toMatch(/^the results have changed: .* earlier run. The code/);
    const moved = { ...found, environment: { ...found.environment, timeZone: "Mars/Olympus" } };
    expect(replay(moved, changed).warnings[0]).toContain("The time zone has changed from Mars/Olympus to");
  });

  test.each([showsTotal, {}])("both warnings name a changed time zone, and advise against a snapshot: %#", (rules) => {
    const found = evidenceOf(rules);
    const moved = { ...found, environment: { ...found.environment, timeZone: "Mars/Olympus" } };
    const [warning] = replay(moved, { ...rules, factor: 2 }).warnings;
    expect(warning).toMatch(/entries 1 to 3.*time zone has changed from Mars.*stop without calling snapshot\(\)/);
  });

  test("a match records the present results, which a restart after a kill compares", () => {
    const reshaped = { result: (total: number) => ({ total }) };
    const accepted = replay(evidenceOf(showsTotal), reshaped).written.at(-1) as Evidence;
    expect(replay(accepted, reshaped).warnings).toEqual([]);
    expect(replay(accepted, showsTotal).warnings).toEqual([]);
    expect(replay(accepted, { ...reshaped, factor: 2 }).warnings).toHaveLength(1);
  });

  test("without comparesState, snapshot is never called, and the results are still compared", () => {
    const quiet = start({ factor: 2 }, { found: evidenceOf(), comparesState: false });
    quiet.play();
    quiet.check.stop(true);
    expect([quiet.warnings, quiet.snapshot.mock.calls]).toEqual([[], []]);
    const loud = start({ ...showsTotal, factor: 2 }, { found: evidenceOf(showsTotal), comparesState: false });
    loud.play();
    expect(loud.warnings).toHaveLength(1);
  });

  test("works if the module has made Intl.DateTimeFormat throw", () => {
    const found = evidenceOf(showsTotal);
    const spy = vi.spyOn(Intl, "DateTimeFormat").mockImplementation(
      class {
        constructor() {
          throw new TypeError("pass a locale");
        }
      } as never,
    );
    onTestFinished(() => spy.mockRestore());
    expect(evidenceOf().environment.timeZone).toBe("unknown");
    expect(replay(found, { ...showsTotal, factor: 2 }).warnings).toEqual([expect.not.stringContaining("time zone")]);
  });

  test.each([{ base: 1 }, { index: 4 }, { term: 2 }, { time: 1 }, { version: 0 }])(
    "evidence with %o proves nothing and delays nothing",
    (stale) => {
      const run = start({ factor: 2 }, { found: { ...evidenceOf(), ...stale } });
      expect(run.check.holdsSnapshots).toBe(false);
      run.play();
      expect(run.warnings).toEqual([]);
    },
  );

  test("evidence whose entry is overwritten after the start proves nothing", () => {
    const { check, play, warnings } = start({}, { found: evidenceOf() });
    const other = stampBatch(packEntries(EntryKind.command, [pack(9)]), { firstIndex: 3, term: 2, time: 900 });
    play([...LOG.slice(0, 2), other]);
    expect([warnings, check.holdsSnapshots]).toEqual([[], false]);
  });

  test("a snapshot that ends the thread in a replay, at once or later, is not called by the next", () => {
    const found = evidenceOf();
    let left: Evidence | undefined;
    const bytes = (total: number) => {
      left = run.written.at(-1);
      return Buffer.from(String(total));
    };
    const run = start({ bytes }, { found });
    run.play();
    expect(left).toEqual({ ...found, state: undefined });
    expect(replay(run.written.at(-1) as Evidence).snapshot).not.toHaveBeenCalled();
    run.check.stop(true);
    expect(run.written.at(-1)).toEqual(found);
  });

  test("nothing is compared if no command was replayed", () => {
    const log = [1, 2, 3].map((index) => entry(index, new Uint8Array(), EntryKind.noop));
    const run = start({}, { found: evidenceOf() }, log);
    run.play();
    expect([run.warnings, run.check.holdsSnapshots]).toEqual([[], false]);
  });

  test("a session's cached result does not count", () => {
    const command = packSessionCommand({ session: 1, sequence: 1, acknowledged: 0, owner: 7 }, pack(1));
    const log = [packOpenSession(7, 60_000), command, command].map((data, at) =>
      entry(at + 1, data, EntryKind.sessionCommand),
    );
    expect(evidenceOf(showsTotal, false, log).results).toBe(evidenceOf(showsTotal, false, log.slice(0, 2)).results);
  });
});

describe("holding back", () => {
  test("lasts until the evidence is passed, and a stop before that keeps it", () => {
    const { check, play, written } = start({}, { found: evidenceOf() });
    play(LOG.slice(0, 2));
    check.continue(0);
    check.stop(true);
    expect([check.holdsSnapshots, check.wakeAt, written]).toEqual([true, Number.POSITIVE_INFINITY, []]);
    play(LOG.slice(2));
    check.continue(0);
    expect([check.holdsSnapshots, check.wakeAt]).toEqual([false, Number.POSITIVE_INFINITY]);
  });

  test("after a difference, lasts until a command of this start", () => {
    const found = evidenceOf();
    const { check, play, written } = replay(found, { factor: 2 });
    play([entry(4, pack(1)), entry(5, new Uint8Array(), EntryKind.noop, 2)]);
    check.stop(true);
    expect([check.holdsSnapshots, written.at(-1)]).toEqual([true, found]);
    play([entry(6, pack(1), EntryKind.command, 2)]);
    expect(check.holdsSnapshots).toBe(false);
  });

  test("a peer that restarts in a running cluster needs no new term", () => {
    const { check, play, warnings } = start({ factor: 2 }, { found: evidenceOf(), coldStart: false });
    play([...LOG, entry(4, pack(1))]);
    expect([warnings.length, check.holdsSnapshots]).toEqual([1, false]);
  });

  test("ends with an installed snapshot", () => {
    const { check } = start({}, { found: evidenceOf() });
    check.snapshotSaved(9, true);
    expect(check.holdsSnapshots).toBe(false);
  });
});

describe("recording", () => {
  test("follows a command within a second, and then rests", () => {
    const { check, play, written } = start();
    play();
    check.continue(0);
    expect([check.wakeAt, written]).toEqual([1_000, []]);
    for (const now of [1_000, 5_000, 9_000]) check.continue(now);
    expect([check.wakeAt, written.length]).toEqual([Number.POSITIVE_INFINITY, 1]);
  });

  test("covers the commands since a snapshot began", () => {
    const recorded = (first: string) => {
      const { check, play, written } = start({ result: (total) => (total === 1 ? first : total) });
      play(LOG.slice(0, 1));
      check.snapshotBegun();
      play(LOG.slice(1));
      check.snapshotSaved(1, false);
      return written;
    };
    expect(recorded("one")).toMatchObject([{ base: 1, index: 3 }]);
    expect(recorded("one")).toEqual(recorded("another"));
  });

  test("leaves out a state that varies, is slow, or is being read", () => {
    let time = 0;
    const slow = () => {
      time += 300;
      return Buffer.from("slow");
    };
    const runs = [
      start({ bytes: () => Buffer.from(String(time++)) }),
      start({ bytes: slow }, { now: () => time }),
      start({}, { isReadingState: () => true }),
    ];
    for (const { check, play, written } of runs) {
      play();
      check.stop(true);
      expect(written).toMatchObject([{ index: 3, state: undefined }]);
    }
    expect(runs.map(({ snapshot }) => snapshot.mock.calls.length)).toEqual([2, 1, 0]);
  });
});
