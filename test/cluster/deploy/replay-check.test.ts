import { describe, expect, onTestFinished, test, vi } from "vitest";
import { observeCommands } from "../../../src/actors/peer/command-observers.ts";
import type { Evidence } from "../../../src/cluster/deploy/replay/evidence-file.ts";
import { ReplayCheck } from "../../../src/cluster/deploy/replay/replay-check.ts";
import { Replica } from "../../../src/cluster/replica/replica.ts";
import { pack } from "../../../src/machine/codec/codec.ts";
import { drawSecret } from "../../../src/machine/release/secret.ts";
import { declarationOf, formatVersionMark } from "../../../src/machine/release/versions.ts";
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

/** A run of a peer whose counter follows `rules`. It has applied nothing. */
function start(rules: Rules = {}, found?: Evidence, log: readonly Batch[] = LOG) {
  const ahead = { assumed: 1, from: (index: number) => log.slice(index - 1) };
  const replica = new Replica("p1", counter(rules), { enter() {}, leave() {} }, undefined, ahead);
  const written: Evidence[] = [];
  const check = new ReplayCheck({
    id: "p1",
    found,
    replica,
    log: {
      lastIndex: log.length,
      termAt: (index) => log[index - 1]?.term,
      batchesFrom: (index) => log.slice(index - 1),
    },
    write: (evidence) => written.push(evidence),
  });
  observeCommands(replica, { replayCheck: check });
  const play = (batches = log) => {
    for (const batch of batches) replica.apply(new EntryReader(batch, batch.firstIndex), batch.lastIndex);
  };
  return { check, play, written };
}

function evidenceOf(rules: Rules = {}, log = LOG): Evidence {
  const run = start(rules, undefined, log);
  run.play();
  run.check.stop();
  return run.written.at(-1) as Evidence;
}

const replay =
  (found: Evidence, rules: Rules = {}, log = LOG) =>
  () =>
    start(rules, found, log).play();
const DIFFERS = /^the replay of entries 1 to 4 on p1 gives other results/;

describe("the comparison", () => {
  test("other results end the peer with the advice, and the evidence stays", () => {
    const { check, play, written } = start({ factor: 2 }, evidenceOf());
    const message = expect.stringMatching(/other results.*checkReplay: false.*start the previous code/);
    expect(play).toThrow(expect.objectContaining({ code: "ERR_MACHINE_MODULE", message }));
    check.stop();
    expect([check.holdsSnapshots, written]).toEqual([true, []]);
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

  /** A counter that throws at these totals. */
  const refusing = (version: number, ...totals: number[]): Rules => ({
    version,
    result(total) {
      if (totals.includes(total)) throw new (version === 1 ? Error : RangeError)("refused");
      return version === 1 ? total : { total };
    },
  });

  test.each([
    [[], [5]],
    [[5], []],
    [[5], [9]],
  ])("a higher version must throw where the earlier did: %j, not %j", (before, after) => {
    const found = evidenceOf(refusing(1, ...before));
    expect(replay(found, refusing(2, ...before))).not.toThrow();
    const message = expect.stringMatching(/entries 1 to 4 on p1.*version 2.*version 1.*checkReplay: false/);
    expect(replay(found, refusing(2, ...after))).toThrow(
      expect.objectContaining({ code: "ERR_MACHINE_MODULE", message }),
    );
  });

  test("the evidence of a later version still has the failures of the earlier commands", () => {
    const log = [...LOG, mark(5, markOf(2), 2), entry(6, pack(1), EntryKind.command, 2)];
    const found = evidenceOf(refusing(2, 5), log);
    for (const version of [2, 3]) {
      expect(replay(found, refusing(version, 5), log)).not.toThrow();
      expect(replay(found, refusing(version), log)).toThrow(/entries 1 to 6/);
    }
  });

  test("the evidence of 0.3.0 counts for its own version only", () => {
    const { failures: _, ...found } = evidenceOf(refusing(1, 5));
    expect(replay(found, refusing(1, 5))).not.toThrow();
    expect(replay(found, refusing(1))).toThrow(DIFFERS);
    expect(replay(found, refusing(2, 5))).not.toThrow();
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

  test.each([{ base: 1 }, { index: 5 }, { term: 2 }, { time: 1 }, { version: 2 }])(
    "evidence with %o proves nothing and delays nothing",
    (stale) => {
      const { check, play } = start({ factor: 2 }, { ...evidenceOf(), ...stale });
      expect(check.holdsSnapshots).toBe(false);
      expect(play).not.toThrow();
    },
  );

  test("evidence whose entry is overwritten after the start proves nothing", () => {
    const { check, play } = start({}, evidenceOf());
    const other = stampBatch(packEntries(EntryKind.command, [pack(9)]), { firstIndex: 4, term: 2, time: 900 });
    play([...LOG.slice(0, 3), other]);
    expect(check.holdsSnapshots).toBe(false);
  });

  test("a session's cached result does not count", () => {
    const command = packSessionCommand({ session: 2, sequence: 1, acknowledged: 0, owner: 7 }, pack(1));
    const entries = [packOpenSession(7, 60_000), command, command];
    const log = [mark(1, markOf(1)), ...entries.map((data, at) => entry(at + 2, data, EntryKind.sessionCommand))];
    expect(evidenceOf({}, log).results).toBe(evidenceOf({}, log.slice(0, 3)).results);
  });
});

describe("holding back", () => {
  test("lasts until the evidence is passed, and a stop before that keeps it", () => {
    const { check, play, written } = start({}, evidenceOf());
    play(LOG.slice(0, 3));
    check.continue(0);
    check.stop();
    expect([check.holdsSnapshots, check.wakeAt, written]).toEqual([true, Number.POSITIVE_INFINITY, []]);
    play(LOG.slice(3));
    check.continue(0);
    expect([check.holdsSnapshots, check.wakeAt]).toEqual([false, Number.POSITIVE_INFINITY]);
  });

  test("of commands applies to a higher version, which leaves the evidence to the earlier one", () => {
    expect(start({}, evidenceOf()).check.holdsCommands).toBe(false);
    const { check, play, written } = start({ version: 2 }, evidenceOf());
    expect([check.holdsSnapshots, check.holdsCommands]).toEqual([true, true]);
    play();
    check.stop();
    expect([check.holdsSnapshots, check.holdsCommands, written]).toEqual([false, false, []]);
  });

  test("ends with an installed snapshot", () => {
    const { check } = start({}, evidenceOf());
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
      const { check, play, written } = start({ result: (total) => (total === 2 ? JSON.parse(first) : total) });
      play(LOG.slice(0, 2));
      check.snapshotBegun();
      play(LOG.slice(2));
      check.snapshotSaved(2, false);
      return written;
    };
    expect(recorded("1")).toMatchObject([{ base: 2, index: 4 }]);
    expect([recorded("2"), recorded("throws")]).toEqual([recorded("1"), recorded("1")]);
  });
});
