import { readFileSync, writeFileSync } from "node:fs";
import { describe, expect, inject, it, onTestFinished } from "vitest";
import { seededRandom } from "../../../src/base/random.ts";
import { contentOf, recordsUnder } from "../../../src/machine/durable-content.ts";
import { EMPTY_SAVE } from "../../../src/raft/effects.ts";
import { copyFiles } from "../../../src/storage/backup/copy-store.ts";
import { buffered } from "../../../src/storage/buffer/buffered-records.ts";
import { AFTER_RUNS, RUNS } from "../../../src/storage/buffer/runs.ts";
import { LmdbStore, noGate } from "../../../src/storage/index.ts";
import { inspectStore } from "../../../src/storage/inspection/inspect-store.ts";
import { openForReading } from "../../../src/storage/inspection/lmdb-reader.ts";
import { dataFile, prepareFolder } from "../../../src/storage/lmdb/lmdb-file.ts";
import { openEnvironment } from "../../../src/storage/lmdb/lmdb-records.ts";
import { sealMachineRecord } from "../../../src/storage/tables/codec.ts";
import { metaWrite } from "../../../src/storage/tables/layout.ts";
import { viewOf } from "../../../src/storage/tables/machine-records.ts";
import { OPTIONS } from "../fixtures/options.ts";
import { temporaryFolder } from "../fixtures/stores.ts";

const KEYS = 1_500;
const LIMITS = { directLeaves: 2, minMergeCost: 4_000, maxCost: 200_000 };
const ALL = { from: "a", to: "b", limit: Number.POSITIVE_INFINITY };

/** Some keys have characters whose order differs between UTF-8 and UTF-16. */
const keyOf = (n: number) => `a${["", "\u{1f600}", "\uffee"][n % 3]}${n}\0`;
const write = (key: string, text: string | undefined) =>
  ({
    table: "machine",
    key,
    value: text === undefined ? undefined : sealMachineRecord(key, Buffer.from(text)),
  }) as const;
const textOf = (record: Uint8Array | undefined) => record && Buffer.from(record.subarray(4)).toString();
const pairs = (records: { key: string; value: Uint8Array }[]) => records.map(({ key, value }) => [key, textOf(value)]);

/** Tables with a small buffer, filled with some hundred leaves, and a model of their content. */
async function filled() {
  const { path, remove } = temporaryFolder();
  prepareFolder(path);
  const open = () => openEnvironment({ path, durability: "process", gate: noGate });
  const model = new Map<string, string>();
  const tables = await open();
  let commits = 0;
  const subject = {
    path,
    model,
    tables,
    records: buffered(tables, LIMITS),
    commit(changes: Map<string, string | undefined>) {
      const writes = Array.from(changes, ([key, text]) => write(key, text));
      // A commit is unprepared, prepared, or follows the preparation of other writes.
      const preparation = ++commits % 3;
      if (preparation > 0) subject.records.prepare(writes.slice(preparation - 1));
      subject.records.commit(writes);
      for (const [key, text] of changes) text === undefined ? model.delete(key) : model.set(key, text);
    },
    async reopen(whileClosed = () => {}) {
      await subject.tables.close();
      whileClosed();
      subject.tables = await open();
      subject.records = buffered(subject.tables, LIMITS);
    },
    expected: () => [...model].sort(([one], [other]) => (one < other ? -1 : 1)),
    pieces: () => subject.tables.machineKeys({ ...ALL, from: RUNS, to: AFTER_RUNS }),
  };
  onTestFinished(() => subject.tables.close().finally(remove));
  tables.commit([metaWrite("format", 2)]);
  subject.commit(new Map(Array.from({ length: KEYS }, (_, n) => [keyOf(n), "first".padEnd(300)])));
  return subject;
}

const scattered = (text: string, offset = 0) =>
  new Map(Array.from({ length: 20 }, (_, n) => [keyOf((n * 71 + offset) % KEYS), text]));

describe("the change buffer", () => {
  it("reads as if every commit had gone to the tree, also when frozen, reopened or read by another", async () => {
    const subject = await filled();
    const random = seededRandom(inject("seed"));
    const below = (n: number) => Math.floor(random() * n);
    let mostPieces = 0;
    for (let round = 0; round < 250; round++) {
      const before = subject.expected();
      const frozen = subject.records.freeze();
      const view = viewOf(subject.records, "a", frozen);
      const changes = new Map<string, string | undefined>();
      const change = (key: string) => changes.set(key, below(4) === 0 ? undefined : `${round}`.padEnd(below(600)));
      for (let count = below(40); count > 0; count--) change(keyOf(below(KEYS + 200)));
      for (const [key] of below(3) === 0 ? before.slice(below(KEYS)).slice(0, 30) : []) change(key);
      if (below(30) === 0) changes.set(keyOf(below(KEYS)), "long".padEnd(40_000));
      subject.commit(changes);
      mostPieces = Math.max(mostPieces, subject.pieces().length);

      if (round % 10 === 0) {
        expect(pairs(frozen.page(ALL))).toEqual(before);
        view.checkCount(before.length);
        expect(() => view.checkCount(before.length - 1)).toThrow("should have");
      }
      frozen.release();
      if (below(10) === 0) await subject.reopen();

      const key = keyOf(below(KEYS + 200));
      expect(textOf(subject.records.get("machine", key))).toBe(subject.model.get(key));
      const range = { from: keyOf(below(KEYS)), to: keyOf(below(KEYS)), limit: 1 + below(50) };
      const within = subject.expected().filter(([key]) => key >= range.from && key < range.to);
      expect(pairs(subject.records.page(range))).toEqual(within.slice(0, range.limit));
      expect(subject.records.machineKeys(range)).toEqual(within.slice(0, range.limit).map(([key]) => key));
      expect(pairs(subject.records.page({ ...range, reverse: true }))).toEqual(within.reverse().slice(0, range.limit));
    }
    expect(mostPieces).toBeGreaterThan(5);
    expect(mostPieces).toBeLessThan(60);

    const reader = await openForReading(subject.path);
    onTestFinished(() => reader.close());
    const view = viewOf(reader, "a");
    expect(pairs(reader.page(ALL))).toEqual(subject.expected());
    view.checkCount(subject.model.size);
    expect(reader.checkCount()).toBeUndefined();
  });

  it("holds scattered changes back from the table", async () => {
    const subject = await filled();
    expect(subject.pieces()).toEqual([]);
    subject.commit(scattered("second"));
    expect(textOf(subject.tables.get("machine", keyOf(0)))).toMatch(/^first/);
  });

  it("drains under small commits, and removes its runs", async () => {
    const subject = await filled();
    for (let round = 0; round < 8; round++) subject.commit(scattered("second", round));
    expect(subject.pieces().length).toBeGreaterThan(1);
    for (let round = 0; round < 300 && subject.pieces().length > 0; round++)
      subject.commit(new Map([[keyOf(1), `${round}`]]));
    expect(subject.pieces()).toEqual([]);
    expect(pairs(subject.tables.page(ALL))).toEqual(subject.expected());
  });

  it("is unchanged by a commit that fails", async () => {
    const subject = await filled();
    for (let round = 0; round < 8; round++) subject.commit(scattered("second", round));
    const failing = { table: "log", key: 1, value: undefined } as const;
    const writes = Array.from(scattered("third", 9), ([key, text]) => write(key, text));
    expect(() => subject.records.commit([...writes, failing])).toThrow();
    expect(pairs(subject.records.page(ALL))).toEqual(subject.expected());
  });

  it.each([1, 50])("refuses to prepare or commit %i changes to a leaf with a damaged record", async (count) => {
    const subject = await filled();
    const keys = subject.expected().map(([key]) => key);
    subject.tables.commit([write(keys[100] as string, "to be damaged".padEnd(300))]);
    await subject.reopen(() => {
      const bytes = readFileSync(dataFile(subject.path));
      bytes.write("T", bytes.indexOf("to be damaged"));
      writeFileSync(dataFile(subject.path), bytes);
    });
    const writes = keys.slice(101 - count, 101).map((key) => write(key, "second"));
    expect(() => subject.tables.prepare(writes)).toThrow("fails its checksum");
    expect(() => subject.tables.commit(writes)).toThrow("fails its checksum");
  });

  it("refuses a run with a flipped bit", async () => {
    const subject = await filled();
    subject.commit(scattered("only in the run"));
    const flip = () => {
      const bytes = readFileSync(dataFile(subject.path));
      bytes.write("n", bytes.indexOf("only in the run"));
      writeFileSync(dataFile(subject.path), bytes);
    };
    await expect(subject.reopen(flip)).rejects.toMatchObject({ code: "ERR_STORAGE_CORRUPT" });
  });

  it.each([0, 1, 2, 3])("refuses runs that lack their piece %i", async (missing) => {
    const subject = await filled();
    const wide = (text: string) => new Map(Array.from({ length: 60 }, (_, n) => [keyOf(n * 25), text.padEnd(400)]));
    subject.commit(wide("second"));
    subject.commit(wide("third"));
    expect(subject.pieces()).toHaveLength(4);
    subject.tables.commit([write(subject.pieces()[missing] as string, undefined)]);
    await expect(subject.reopen()).rejects.toThrow("is incomplete");
  });
});

it("a store with buffered changes survives a crash, passes its inspection, and is read whole for a backup", async () => {
  const [original, crashed] = [temporaryFolder(), temporaryFolder()];
  onTestFinished(original.remove);
  onTestFinished(crashed.remove);
  const open = (path: string, born: boolean) =>
    LmdbStore.open({ ...OPTIONS, path, born, durability: "disk", gate: noGate });
  const applied = { index: 1, time: 0, version: 0 };
  const records = (step: number, text: string) =>
    Array.from({ length: 6_000 / step }, (_, n) => ({ key: `k${n * step}`, value: Buffer.from(text.padEnd(500)) }));

  const store = await open(original.path, false);
  store.save(EMPTY_SAVE, { applied, records: records(1, "old") });
  store.save(EMPTY_SAVE, { applied, records: records(20, "new") });
  await copyFiles(original.path, crashed.path);
  await store.close();
  expect(await inspectStore(crashed.path)).toMatchObject({ problems: [] });

  const reader = await openForReading(crashed.path);
  const bytes = Buffer.concat([...contentOf(viewOf(reader, "a"))]);
  await reader.close();
  expect(bytes.toString("latin1").match(/new /g)).toHaveLength(300);

  const reopened = await open(crashed.path, true);
  const texts = Array.from(recordsUnder(reopened.machine, "k"), ({ value }) => `${Buffer.from(value)}`.trim());
  await reopened.close();
  expect([texts.length, texts.filter((text) => text === "new").length]).toEqual([6_000, 300]);
});
