import { once } from "node:events";
import {
  cpSync,
  existsSync,
  mkdirSync,
  readdirSync,
  readFileSync,
  rmSync,
  statSync,
  truncateSync,
  writeFileSync,
} from "node:fs";
import { join } from "node:path";
import { afterEach, beforeEach, describe, expect, it } from "vitest";
import { EMPTY_SAVE } from "../../../src/raft/effects.ts";
import { type Batch, forEachEntry } from "../../../src/raft/entry.ts";
import { copyStore } from "../../../src/storage/backup/copy-store.ts";
import { plainEntries } from "../../../src/storage/conformance/subject.ts";
import { LmdbStore, type LmdbStoreOptions, noGate } from "../../../src/storage/index.ts";
import { inspectStore } from "../../../src/storage/inspection/inspect-store.ts";
import { openForReading } from "../../../src/storage/inspection/lmdb-reader.ts";
import { JOURNAL_BYTES } from "../../../src/storage/journal/journal-file.ts";
import { ROW_FILES, VALUE_FILE_BYTES, ValueFiles } from "../../../src/storage/journal/value-files.ts";
import { isSoak } from "../../built/seed.ts";
import { appendSingles, batchAfter, lastBatch, numbered, saveBatches, saveSnapshot } from "../fixtures/batches.ts";
import { OPTIONS } from "../fixtures/options.ts";
import { temporaryFolder } from "../fixtures/stores.ts";
import { withTables } from "../fixtures/tables.ts";
import { startThread } from "../fixtures/thread.ts";

const LONG_BYTES = 200_000;
const LONG = "x".repeat(LONG_BYTES);
/** This number of long values takes more than one value file. */
const MORE_THAN_A_FILE = Math.ceil(VALUE_FILE_BYTES / LONG_BYTES) + 1;

let folder: ReturnType<typeof temporaryFolder>;
let path: string;
const stores: LmdbStore[] = [];

beforeEach(() => {
  folder = temporaryFolder();
  path = join(folder.path, "peer");
});

afterEach(async () => {
  for (const store of stores.splice(0)) await store.close();
  folder.remove();
});

async function open(at = path, change: Partial<LmdbStoreOptions> = {}): Promise<LmdbStore> {
  const store = await LmdbStore.open({ ...OPTIONS, path: at, durability: "disk", gate: noGate, ...change });
  stores.push(store);
  return store;
}

/** A copy of the store, as a crash would leave it now. */
function left(at = path): string {
  const copy = join(folder.path, `left.${++copies}`);
  cpSync(at, copy, { recursive: true });
  return copy;
}
let copies = 0;

/** Appends long batches, each in a save of its own. @returns the last one. */
function appendLong(store: LmdbStore, previous: Batch, count = 1): Batch {
  let last = previous;
  for (let done = 0; done < count; done++) {
    last = batchAfter(last, { data: `${last.lastIndex + 1} ${LONG}` });
    saveBatches(store, last);
  }
  return last;
}

/** Appends more short values than the journal can hold, so that everything in it moves to the tables. */
function fillJournal(store: LmdbStore, previous: Batch): Batch {
  let last = previous;
  for (let written = 0; written < JOURNAL_BYTES; written += 7_000) {
    last = batchAfter(last, { data: "x".repeat(7_000) });
    saveBatches(store, last);
  }
  return last;
}

/** The first words of the long entries in a store, from index `from` on. */
function longIn(store: LmdbStore, from: number): string[] {
  const words: string[] = [];
  for (const batch of store.read(from, 1e9)) {
    forEachEntry(batch, batch.firstIndex, (_index, _kind, data) => {
      if (data.byteLength >= LONG_BYTES) words.push(Buffer.from(data).toString().split(" ")[0] ?? "");
    });
  }
  return words;
}

function valueFiles(at = path): string[] {
  return readdirSync(at)
    .filter((name) => name.startsWith("values."))
    .sort();
}

const indices = (from: number, to: number) => Array.from({ length: to - from + 1 }, (_, at) => String(from + at));

describe("long values", () => {
  it("are stored once, in a file beside the tables", async () => {
    const store = await open();
    const last = appendLong(store, lastBatch(store, 1), 5);
    expect(longIn(store, 2)).toEqual(indices(2, 6));
    await store.close();
    expect(valueFiles()).toEqual(["values.1"]);
    expect(readFileSync(join(path, "data.mdb")).includes(LONG.slice(0, 1_000))).toBe(false);
    await withTables(path, ({ log, places }) => {
      expect(log.get(6)?.byteLength).toBe(0);
      expect(places.getKeysCount()).toBe(5);
    });
    const again = await open(path, { born: true });
    expect(again.state.lastIndex).toBe(last.lastIndex);
    expect(longIn(again, 2)).toEqual(indices(2, 6));
  });

  it("are found after a crash between any two saves, long and short", async () => {
    const store = await open();
    // The file is nearly full, so that some of the saves go to the next one.
    let last = appendLong(store, lastBatch(store, 1), MORE_THAN_A_FILE - 6);
    expect(valueFiles()).toHaveLength(1);
    for (let round = 0; round < (isSoak() ? 40 : 12); round++) {
      last = round % 3 === 2 ? appendSingles(store, last, 2) : appendLong(store, last);
      const found = await open(left(), { born: true });
      expect(found.state.lastIndex).toBe(last.lastIndex);
      expect(plainEntries(found.read(1, 1e9))).toEqual(plainEntries(store.read(1, 1e9)));
      await found.close();
    }
    expect(valueFiles().length).toBeGreaterThan(1);
  });

  it("are found after a crash, wherever in the row of files the last transaction of the tables was", async () => {
    const store = await open();
    let last = lastBatch(store, 1);
    const longs: string[] = [];
    for (let round = 0; round < 3; round++) {
      last = fillJournal(store, last);
      for (let save = 0; save < MORE_THAN_A_FILE; save++) {
        last = appendLong(store, last);
        longs.push(String(last.lastIndex));
      }
      const found = await open(left(), { born: true });
      expect(found.state.lastIndex).toBe(last.lastIndex);
      expect(longIn(found, 2)).toEqual(longs);
      await found.close();
    }
  });

  it("are found together with everything in the same save, or not at all, if the last write was cut off anywhere", async () => {
    const store = await open();
    const last = appendLong(store, lastBatch(store, 1), 2);
    const file = join(path, "values.1");
    const before = readFileSync(file);
    const next = batchAfter(last, { data: LONG });
    store.save({ ...EMPTY_SAVE, hardState: { currentTerm: 7, votedFor: "c" }, batches: [next] });
    const whole = readFileSync(file);
    for (let cut = before.byteLength; cut < whole.byteLength; cut += 20_011) {
      for (const rest of [Buffer.alloc(whole.byteLength - cut), Buffer.alloc(0)]) {
        const copy = left();
        writeFileSync(join(copy, "values.1"), Buffer.concat([whole.subarray(0, cut), rest]));
        const found = await open(copy, { born: true });
        expect(found.state).toMatchObject({ lastIndex: last.lastIndex, hardState: { currentTerm: 0 } });
        expect(longIn(found, 2)).toEqual(indices(2, 3));
        await found.close();
      }
    }
    expect((await open(left(), { born: true })).state).toMatchObject({ lastIndex: 4, hardState: { currentTerm: 7 } });
  });

  it("are written again after a crash, since a page in the system's cache may not be on the disk", async () => {
    const store = await open();
    const last = appendLong(store, lastBatch(store, 1), 2);
    const flushed = statSync(join(path, "values.1")).size;
    const next = batchAfter(last, { data: `4 ${LONG}` });
    saveBatches(store, next, batchAfter(next));
    const reopened = left();
    await open(reopened, { born: true });
    // A power loss follows, before the pages of the last save reach the disk.
    for (const copy of [left(reopened), left(reopened)]) {
      const file = join(copy, "values.1");
      const lost = readFileSync(file).fill(0, flushed);
      writeFileSync(file, copies % 2 === 0 ? lost : lost.subarray(0, flushed));
      const found = await open(copy, { born: true });
      expect(plainEntries(found.read(1, 1e9))).toEqual(plainEntries(store.read(1, 1e9)));
    }
  });

  it.each([
    ["a long one", (store: LmdbStore, last: Batch) => appendLong(store, last)],
    ["a short one", (store: LmdbStore, last: Batch) => appendSingles(store, last, 1)],
  ])("that are broken, with %s after them, prevent the store from opening", async (_what, append) => {
    const store = await open();
    const last = appendLong(store, lastBatch(store, 1), 2);
    append(store, last);
    const copy = left();
    const file = join(copy, "values.1");
    const bytes = readFileSync(file);
    bytes[LONG_BYTES + 30_000] = 0;
    writeFileSync(file, bytes);
    await expect(open(copy, { born: true })).rejects.toMatchObject({
      code: "ERR_STORAGE_CORRUPT",
      message: expect.stringContaining("record 3"),
    });
  });

  it.each([
    ["is gone", (file: string) => rmSync(file)],
    ["was cut off", (file: string) => truncateSync(file, statSync(file).size >> 2)],
  ])("prevent the store from opening if their file %s, whichever it is", async (_what, change) => {
    const store = await open();
    appendLong(store, lastBatch(store, 1), 2 * MORE_THAN_A_FILE);
    expect(valueFiles()).toEqual(["values.1", "values.2", "values.3"]);
    for (const file of valueFiles()) {
      const copy = left();
      change(join(copy, file));
      await expect(open(copy, { born: true })).rejects.toMatchObject({ code: "ERR_STORAGE_CORRUPT" });
    }
  });

  it.each([
    ["is gone", (file: string) => rmSync(file), "missing"],
    ["was cut off", (file: string) => truncateSync(file, 300_000), "truncated"],
    [
      "has a changed byte",
      (file: string) => {
        const bytes = readFileSync(file);
        bytes[300_000] = 0;
        writeFileSync(file, bytes);
      },
      "checksum",
    ],
  ])("cause an error after their file %s while the store was closed", async (_what, change, why) => {
    const store = await open();
    appendSingles(store, appendLong(store, lastBatch(store, 1), 2), 1);
    await store.close();
    change(join(path, "values.1"));
    const { problems, records } = await inspectStore(path);
    expect(problems.join()).toContain(why);
    expect(records.bad).toBeGreaterThan(0);
    expect(problems[0]).toContain("values.1");
    if (why !== "checksum") {
      await expect(open(path, { born: true })).rejects.toMatchObject({ code: "ERR_STORAGE_CORRUPT" });
      return;
    }
    const found = await open(path, { born: true });
    expect(() => found.read(3, 1)).toThrow(expect.objectContaining({ code: "ERR_STORAGE_CORRUPT" }));
    expect(found.read(4, 1)).toHaveLength(1);
  });

  it("are only those above a minimum length: many short values in one save stay in the journal", async () => {
    const store = await open();
    const batches = [batchAfter(lastBatch(store, 1), { data: "x".repeat(1_500) })];
    while (batches.length < 8) batches.push(batchAfter(batches.at(-1) as Batch, { data: "x".repeat(1_500) }));
    saveBatches(store, ...batches);
    expect(valueFiles()).toEqual([]);
    const copy = left();
    expect(await withTables(copy, ({ log }) => log.getKeysCount())).toBe(0);
    expect((await open(copy, { born: true })).state.lastIndex).toBe(9);
  });

  it("may be longer than a file", async () => {
    const store = await open();
    const huge = batchAfter(lastBatch(store, 1), { data: "y".repeat(VALUE_FILE_BYTES + 1) });
    saveBatches(store, huge);
    appendLong(store, huge, 2);
    expect(plainEntries((await open(left(), { born: true })).read(1, 1e9))).toEqual(plainEntries(store.read(1, 1e9)));
    expect(valueFiles()).toEqual(["values.1", "values.2"]);
  });

  it("are replaced when entries at the end of the log are replaced", async () => {
    const store = await open();
    const kept = appendLong(store, lastBatch(store, 1), 2);
    appendLong(store, kept, 3);
    const next = batchAfter(kept, { term: 2, data: `again ${LONG}` });
    store.save({ ...EMPTY_SAVE, truncateFrom: 4, batches: [next] });
    for (const found of [store, await open(left(), { born: true })])
      expect(longIn(found, 2)).toEqual(["2", "3", "again"]);
  });

  it("can be replaced by short ones, in a save with many changes of a machine", async () => {
    const store = await open();
    const kept = appendLong(store, lastBatch(store, 1), 2);
    const next = batchAfter(lastBatch(store, 2), { term: 2 });
    const records = Array.from({ length: 200 }, (_, at) => ({ key: `k${at}`, value: Buffer.alloc(1_000, "v") }));
    store.save(
      { ...EMPTY_SAVE, truncateFrom: kept.lastIndex, batches: [next] },
      { applied: { index: 2, time: 0, version: 1 }, records },
    );
    for (const found of [store, await open(left(), { born: true })]) {
      expect(plainEntries(found.read(3, 1))).toEqual(plainEntries([next]));
    }
  });

  it("may also be chunks of snapshots", async () => {
    const store = await open();
    appendSingles(store, lastBatch(store, 1), 3);
    const chunks = ["a", "b", "c"].map((text) => Buffer.alloc(LONG_BYTES, text));
    store.save({ ...EMPTY_SAVE, chunks: numbered(chunks.slice(0, 2)) });
    saveSnapshot(store, 3, chunks);
    for (const found of [store, await open(left(), { born: true })]) {
      const read = [...found.readSnapshot()].map((chunk) => Buffer.from(chunk));
      expect(read.map((chunk, at) => chunk.equals(chunks[at] ?? chunk.subarray(1)))).toEqual([true, true, true]);
    }
  });
});

describe("a store's value files", () => {
  /** Writes entries that fill `files` files, and compacts all but the last few again and again. */
  function churn(store: LmdbStore, from: Batch, files: number): Batch {
    let last = from;
    for (let round = 0; round < files * 4; round++) {
      last = appendLong(store, last, Math.ceil(MORE_THAN_A_FILE / 4));
      saveSnapshot(store, last.lastIndex - 2, [Buffer.from("state")], { compactTo: last.lastIndex - 2 });
      while (store.sweep());
    }
    return last;
  }

  it("are reused when all of their values are unused, and then have everything after a crash at any time", async () => {
    const store = await open();
    let last = churn(store, lastBatch(store, 1), 3 * ROW_FILES);
    expect(valueFiles().length).toBeLessThanOrEqual(5);
    expect(longIn(await open(left(), { born: true }), last.lastIndex - 1)).toEqual(
      indices(last.lastIndex - 1, last.lastIndex),
    );
    const step = isSoak() ? 1 : 4;
    for (let save = 0; save < MORE_THAN_A_FILE + 2; save += step) {
      last = appendLong(store, last, step);
      const found = await open(left(), { born: true });
      expect(longIn(found, last.lastIndex - step)).toEqual(indices(last.lastIndex - step, last.lastIndex));
      await found.close();
    }
  });

  it("grow in large steps for short records, and lose none of them", async () => {
    const store = await open();
    let last = lastBatch(store, 1);
    const sizes = new Set<number>();
    for (let save = 0; save < 300; save++) {
      last = batchAfter(last, { data: String(save).padEnd(10_000) });
      saveBatches(store, last);
      sizes.add(statSync(join(path, "values.1")).size);
    }
    expect(sizes.size).toBeLessThanOrEqual(16);
    expect(Math.max(...sizes)).toBe(VALUE_FILE_BYTES);
    const found = await open(left(), { born: true });
    const all = (from: LmdbStore) => Buffer.concat(from.read(2, 1e9).map(({ bytes }) => bytes));
    expect(found.state.lastIndex).toBe(last.lastIndex);
    expect(all(found).equals(all(store))).toBe(true);
  });

  it("are filled one after the other without a transaction of the tables", async () => {
    const store = await open();
    const last = appendLong(store, lastBatch(store, 1), (ROW_FILES - 1) * (MORE_THAN_A_FILE - 2));
    expect(valueFiles()).toHaveLength(ROW_FILES - 1);
    const copy = left();
    expect(await withTables(copy, ({ log }) => log.getKeysCount())).toBe(0);
    expect(longIn(await open(copy, { born: true }), 2)).toEqual(indices(2, last.lastIndex));
  });

  it("are removed one by one if there are more than needed, and all at once when the store is opened", async () => {
    const store = await open();
    let last = appendLong(store, lastBatch(store, 1), 2 * ROW_FILES * MORE_THAN_A_FILE);
    saveSnapshot(store, last.lastIndex, [Buffer.from("state")], { compactTo: last.lastIndex });
    while (store.sweep());
    const most = valueFiles().length;
    expect(most).toBeGreaterThan(2 * ROW_FILES);
    last = fillJournal(store, fillJournal(store, last));
    const less = valueFiles().length;
    expect(less).toBeLessThan(most);
    expect(less).toBeGreaterThan(most - 5);
    const copy = left();
    expect((await open(copy, { born: true })).state.lastIndex).toBe(last.lastIndex);
    expect(valueFiles(copy).length).toBeLessThanOrEqual(ROW_FILES);
  });

  it("are read together with the journal as of one moment, even while they are written", async () => {
    const isEnded = new Int32Array(new SharedArrayBuffer(4));
    const writer = startThread("busy-writer", { path, isEnded });
    try {
      await once(writer, "message");
      const seen = new Set<number>();
      const readings = isSoak() ? 40 : 16;
      for (let reading = 0; reading < readings; reading++) {
        const records = await openForReading(path);
        expect(records.journalProblem).toBeUndefined();
        const last = records.floor("log", Number.MAX_SAFE_INTEGER) ?? 0;
        expect(records.get("log", last)?.byteLength).toBeGreaterThan(0);
        seen.add(last);
        await records.close();
      }
      expect(seen.size).toBeGreaterThan(readings / 2);
    } finally {
      Atomics.store(isEnded, 0, 1);
      await once(writer, "exit");
    }
  });

  it("are not reused while a reader may still need their old values", async () => {
    const store = await open();
    let last = appendLong(store, lastBatch(store, 1), 6 * MORE_THAN_A_FILE);
    const records = await openForReading(path);
    try {
      const expected = store.read(2, 1e9).map(({ firstIndex, bytes }) => [firstIndex, Buffer.from(bytes)] as const);
      saveSnapshot(store, last.lastIndex, [Buffer.from("state")], { compactTo: last.lastIndex });
      last = churn(store, last, 2 * ROW_FILES);
      expect(valueFiles().length).toBeGreaterThan(2 * ROW_FILES);
      for (const [index, bytes] of expected)
        expect(bytes.equals(records.get("log", index) ?? Buffer.alloc(0))).toBe(true);
    } finally {
      await records.close();
    }
    await store.close();
    expect(longIn(await open(path, { born: true }), last.lastIndex)).toEqual([String(last.lastIndex)]);
    expect(valueFiles().length).toBeLessThanOrEqual(ROW_FILES + 2);
  });

  it("are reused while the state is frozen for a snapshot", async () => {
    const store = await open();
    const frozen = store.machine.freeze();
    churn(store, lastBatch(store, 1), 2 * ROW_FILES);
    expect(valueFiles().length).toBeLessThanOrEqual(ROW_FILES + 2);
    frozen.release();
  });

  it.each([1, 2])("are not reused if there is a reader beside %i frozen states", async (count) => {
    const store = await open();
    const last = appendLong(store, lastBatch(store, 1), 1);
    for (let view = 0; view < count; view++) store.machine.freeze();
    const records = await openForReading(path);
    try {
      churn(store, last, 2 * ROW_FILES);
      expect(valueFiles().length).toBeGreaterThanOrEqual(2 * ROW_FILES);
    } finally {
      await records.close();
    }
  });

  it("are also not reused if a reader has begun between their choice and the transaction that names them", () => {
    mkdirSync(path);
    writeFileSync(join(path, "values.3"), "what is read");
    const files = new ValueFiles(path, noGate);
    const chosen = files.choose(new Set(), () => false).files;
    expect(chosen).toEqual([3, ...Array.from({ length: ROW_FILES - 1 }, (_, at) => 4 + at)]);
    expect(
      files.findSpace(
        1,
        () => true,
        () => new Set(),
      ),
    ).toBe(false);
    expect(files.choose(new Set(), () => true).files[0]).toBe(4);
    expect(
      files.findSpace(
        1,
        () => true,
        () => new Set(),
      ),
    ).toBe(true);
  });

  it("are not used with durability `process`, where everything is in the tables", async () => {
    const store = await open();
    const last = appendLong(store, lastBatch(store, 1), MORE_THAN_A_FILE);
    const copy = left();
    const moved = await open(copy, { born: true, durability: "process" });
    expect(valueFiles(copy)).toEqual([]);
    expect(longIn(moved, 2)).toEqual(indices(2, last.lastIndex));
    const end = appendLong(moved, last);
    await moved.close();
    expect(valueFiles(copy)).toEqual([]);
    expect(longIn(await open(copy, { born: true }), 2)).toEqual(indices(2, end.lastIndex));
  });

  it("are all moved into the tables for durability `process`, also if that takes several transactions", async () => {
    const store = await open();
    const last = appendLong(store, lastBatch(store, 1), Math.ceil((16 << 20) / LONG_BYTES) + 1);
    await store.close();
    const moved = await open(path, { born: true, durability: "process" });
    expect(valueFiles()).toEqual([]);
    expect(longIn(moved, 2)).toEqual(indices(2, last.lastIndex));
  });

  it("are copied with a store, both after a crash and when it was closed", async () => {
    const store = await open();
    const last = appendLong(store, lastBatch(store, 1), MORE_THAN_A_FILE);
    const crashed = left();
    await store.close();
    for (const from of [crashed, path]) {
      const to = join(folder.path, `copy.${++copies}`);
      const identity = { ...OPTIONS.identity, peer: "b", store: "s2" };
      await copyStore(from, to, { identity, hardState: { currentTerm: 9, votedFor: undefined }, incarnation: 1 });
      const copy = await open(to, { born: true, identity });
      expect(longIn(copy, 2)).toEqual(indices(2, last.lastIndex));
    }
    expect(existsSync(join(path, "values.1"))).toBe(true);
  });
});
