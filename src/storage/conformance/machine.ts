import assert from "node:assert/strict";
import { readRange } from "../../base/sorted-records.ts";
import { EMPTY_SAVE } from "../../raft/effects.ts";
import type { MachineTable, Store } from "../store.ts";
import type { FrozenTable } from "../tables/records.ts";
import { withLog } from "./snapshot-steps.ts";
import { begin, type CaseBody, crashAndCheck, dataOf, type Subject, textOf } from "./subject.ts";

/**
 * Keys with all kinds of characters, in the order of their UTF-16 units. That order puts surrogate pairs before U+E000.
 */
const KEYS = [
  "",
  "\0",
  "a",
  "a\0",
  "aa",
  "b",
  "bytes\u007f",
  "é",
  "日本",
  "\ud7ff",
  "\ud83d\ude00",
  "\ue000",
  "\uffff",
];
const ALL = { from: "", to: "\uffff\uffff", limit: 1_000 };

/** Reads the whole table. Values become strings, so that they can be compared. */
function contentOf(table: Pick<FrozenTable, "page">): [key: string, value: string][] {
  return Array.from(readRange(table, { ...ALL, limit: 3 }), ({ key, value }) => [key, textOf(value)]);
}

/** Saves changes to the state, and records in the subject which entries the state now includes. */
function change(subject: Subject, index: number, records: Readonly<Record<string, string | undefined>>): void {
  const applied = { index, time: 1_000 + index, version: 2 };
  const list = Object.entries(records).map(([key, value]) => ({
    key,
    value: value === undefined ? undefined : Buffer.from(value, "latin1"),
  }));
  subject.store.save(EMPTY_SAVE, { applied, records: list });
  subject.applied = applied;
}

function* recordsOf(content: readonly (readonly [key: string, value: Uint8Array])[]) {
  for (const [key, value] of content) yield { key, value };
}

/** Tests of the state of a durable state machine. */
export const machineCases: readonly CaseBody[] = [
  {
    name: "has no state of a state machine at first",
    async body(fixture) {
      const { store } = await begin(fixture);
      assert.equal(store.state.applied, undefined);
      assert.equal(store.machine.get("a"), undefined);
      assert.deepEqual(contentOf(store.machine), []);
    },
  },
  {
    name: "stores values under keys with all kinds of characters, and lists them in the order of their UTF-16 units",
    async body(fixture) {
      const subject = await withLog(fixture);
      change(subject, 5, Object.fromEntries([...KEYS].reverse().map((key, at) => [key, `value ${at}`])));
      const expected = KEYS.map((key, at): [string, string] => [key, `value ${KEYS.length - 1 - at}`]);
      assert.deepEqual(contentOf(subject.store.machine), expected);
      await crashAndCheck(fixture, subject);
      assert.deepEqual(contentOf(subject.store.machine), expected);
      for (const [key, value] of expected) assert.equal(textOf(subject.store.machine.get(key) ?? dataOf(0, 0)), value);
    },
  },
  {
    name: "returns the first values of a range",
    async body(fixture) {
      const subject = await withLog(fixture);
      change(subject, 1, { a: "1", b: "2", c: "3", d: "4" });
      const keys = (range: Parameters<MachineTable["page"]>[0]) =>
        subject.store.machine.page(range).map(({ key }) => key);
      assert.deepEqual(keys({ from: "b", to: "d", limit: 9 }), ["b", "c"]);
      assert.deepEqual(keys({ from: "aa", to: "z", limit: 2 }), ["b", "c"]);
      assert.deepEqual(keys({ from: "e", to: "z", limit: 2 }), []);
      assert.deepEqual(keys({ from: "c", to: "b", limit: 2 }), []);
    },
  },
  {
    name: "returns fewer large values at a time, but at least one",
    async body(fixture) {
      const subject = await withLog(fixture);
      const records = ["a", "b", "c"].map((key) => ({ key, value: dataOf(1, 900_000) }));
      const applied = { index: 2, time: 0, version: 0 };
      subject.store.save(EMPTY_SAVE, { applied, records });
      const lengths = [];
      for (const { from } of [{ from: "a" }, { from: "c" }]) {
        lengths.push(subject.store.machine.page({ ...ALL, from }).map(({ value }) => value.byteLength));
      }
      assert.deepEqual(lengths, [[900_000, 900_000], [900_000]]);
    },
  },
  {
    name: "changes and removes values together with the log, and ignores the removal of a missing value",
    async body(fixture) {
      const subject = await withLog(fixture);
      change(subject, 3, { a: "1", b: "2", c: "3" });
      const applied = { index: 9, time: 77, version: 3 };
      const records = [
        { key: "a", value: undefined },
        { key: "b", value: Buffer.from("new") },
        { key: "never", value: undefined },
      ];
      const batch = subject.prepare([dataOf(4, 4)], subject.lastTerm);
      subject.store.save({ ...EMPTY_SAVE, batches: [batch] }, { applied, records });
      subject.applied = applied;
      await crashAndCheck(fixture, subject);
      assert.deepEqual(contentOf(subject.store.machine), [
        ["b", "new"],
        ["c", "3"],
      ]);
    },
  },
  {
    name: "does not change a frozen state when the state changes",
    async body(fixture) {
      const subject = await withLog(fixture);
      change(subject, 2, { a: "1", b: "2", c: "3" });
      const frozen = subject.store.machine.freeze();
      const before = contentOf(frozen);
      for (let index = 3; index <= 9; index++)
        change(subject, index, { a: `${index}`, b: undefined, [`d${index}`]: "x" });
      assert.deepEqual(contentOf(frozen), before);
      assert.equal(textOf(subject.store.machine.get("a") ?? dataOf(0, 0)), "9");
      frozen.release();
      frozen.release();
      assert.deepEqual(contentOf(subject.store.machine).slice(0, 2), [
        ["a", "9"],
        ["c", "3"],
      ]);
      subject.store.machine.freeze();
      await subject.store.close();
    },
  },
  {
    name: "replaces a large state, and removes the old one",
    async body(fixture) {
      const subject = await withLog(fixture);
      change(subject, 4, Object.fromEntries(Array.from({ length: 500 }, (_, at) => [`old ${at}`, "x"])));
      const content = Array.from({ length: 40 }, (_, at) => [`new ${at}`, dataOf(at, 100_000)] as const);
      const applied = { index: 11, time: 5, version: 7 };
      for (const round of [1, 2]) {
        subject.store.machine.replace(recordsOf(content), { ...applied, time: round });
        subject.applied = { ...applied, time: round };
        subject.sweep();
        await crashAndCheck(fixture, subject);
        const expected = content.map(([key, value]) => [key, textOf(value)]).sort();
        assert.deepEqual(contentOf(subject.store.machine).sort(), expected);
      }
    },
  },
  {
    name: "keeps the old state when its replacement fails, and can replace it later",
    async body(fixture) {
      const subject = await withLog(fixture);
      change(subject, 4, { a: "1" });
      function* broken() {
        yield* recordsOf(Array.from({ length: 30 }, (_, at) => [`lost ${at}`, dataOf(at, 100_000)] as const));
        throw new Error("broken off");
      }
      const applied = { index: 11, time: 5, version: 7 };
      assert.throws(() => subject.store.machine.replace(broken(), applied), /broken off/);
      assert.deepEqual(contentOf(subject.store.machine), [["a", "1"]]);
      change(subject, 5, { b: "2" });
      await crashAndCheck(fixture, subject);
      const kept = [
        ["a", "1"],
        ["b", "2"],
      ];
      assert.deepEqual(contentOf(subject.store.machine), kept);
      assert.throws(() => subject.store.machine.replace(broken(), applied), /broken off/);
      subject.store.machine.replace(recordsOf([["z", dataOf(1, 1)]]), applied);
      subject.applied = applied;
      await crashAndCheck(fixture, subject);
      assert.deepEqual(
        contentOf(subject.store.machine).map(([key]) => key),
        ["z"],
      );
    },
  },
  {
    name: "refuses a state that includes fewer entries than the one before",
    async body(fixture) {
      const subject = await withLog(fixture);
      change(subject, 7, { a: "1" });
      const applied = { index: 6, time: 0, version: 0 };
      assert.throws(() => (subject.store as Store).save(EMPTY_SAVE, { applied, records: [] }));
    },
  },
];
