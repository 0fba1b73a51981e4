import { cpSync, readFileSync, rmSync, statSync, truncateSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import * as fc from "fast-check";
import { afterEach, beforeEach, describe, expect, it, onTestFinished } from "vitest";
import { EMPTY_SAVE } from "../../../src/raft/effects.ts";
import { plainEntries } from "../../../src/storage/conformance/subject.ts";
import { LmdbStore, noGate, type StoreOptions } from "../../../src/storage/index.ts";
import { openForReading } from "../../../src/storage/inspection/lmdb-reader.ts";
import { JOURNAL_BYTES, journalFile } from "../../../src/storage/journal/journal-file.ts";
import {
  BLOCK_BYTES,
  decodeJournalRecord,
  encodeJournalRecord,
  ID_BYTES,
  JOURNAL_FORMAT,
  type JournalRecord,
  readJournal,
} from "../../../src/storage/journal/journal-format.ts";
import { decodeRecord, encodeRecord, sealMachineRecord } from "../../../src/storage/tables/codec.ts";
import { metaWrite } from "../../../src/storage/tables/layout.ts";
import { viewOf } from "../../../src/storage/tables/machine-records.ts";
import type { RecordWrite } from "../../../src/storage/tables/records.ts";
import { appendSingles, batchAfter, lastBatch } from "../fixtures/batches.ts";
import { OPTIONS } from "../fixtures/options.ts";
import { temporaryFolder } from "../fixtures/stores.ts";
import { withTables } from "../fixtures/tables.ts";

const ID = new Uint8Array(ID_BYTES).fill(7);
const HEX = Buffer.from(ID).toString("hex");

/** A journal of 16 blocks. */
function emptyJournal(): Uint8Array {
  return new Uint8Array(16 * BLOCK_BYTES);
}

/** A write that contains the number of its record. */
function written(number: number, byteLength = 10): RecordWrite[] {
  return [{ table: "log", key: number, value: new Uint8Array(byteLength).fill(number), append: true }];
}

/** Writes records one after the other from the first block on. @returns where the last one begins. */
function fill(journal: Uint8Array, numbers: readonly number[], byteLength?: number): number {
  let at = 0;
  let next = 0;
  for (const number of numbers) {
    at = next;
    const record = encodeJournalRecord(journal, at, ID, number, written(number, byteLength));
    if (record === undefined) throw new Error("no room");
    next = record.end;
  }
  return at;
}

/** The content of a journal without value files. */
function read(journal: Uint8Array, id: string, taken: number): JournalRecord[] {
  return readJournal(journal, [], { id, taken, values: { files: [], at: 0 } });
}

function keysIn(journal: Uint8Array, taken: number): (string | number)[] {
  return read(journal, HEX, taken).flatMap(({ writes }) => writes.map(({ key }) => key));
}

describe("a record of the journal", () => {
  const numbered = fc.record({
    table: fc.constantFrom("log", "terms", "snapshot"),
    key: fc.nat(Number.MAX_SAFE_INTEGER),
    value: fc.option(fc.uint8Array({ maxLength: 300 }), { nil: undefined }),
    append: fc.boolean(),
  });
  const named = fc.record({
    table: fc.constantFrom("meta", "machine"),
    key: fc.oneof(fc.string({ maxLength: 40 }), fc.string({ unit: "binary", maxLength: 40 })),
    value: fc.option(fc.uint8Array({ maxLength: 300 }), { nil: undefined }),
    append: fc.constant(false),
  });

  it("is read as it was written, with any content", async () => {
    await fc.assert(
      fc.property(fc.array(fc.oneof(numbered, named), { maxLength: 20 }), fc.nat(5), (writes, block) => {
        const journal = emptyJournal();
        const encoded = encodeJournalRecord(journal, block * BLOCK_BYTES, ID, 9, writes as RecordWrite[]);
        const decoded = decodeJournalRecord(journal, block * BLOCK_BYTES, ID);
        expect(decoded).toEqual({ number: 9, writes, long: [], end: encoded?.end });
        expect(encoded?.writes.map(({ value }) => value)).toEqual(writes.map(({ value }) => value));
      }),
    );
  });

  it("is refused if it is even one byte too long for the buffer", () => {
    const overhead = 28 + 1 + 8 + 4;
    const journal = emptyJournal();
    const at = 15 * BLOCK_BYTES;
    expect(encodeJournalRecord(journal, at, ID, 1, written(1, BLOCK_BYTES - overhead))?.end).toBe(16 * BLOCK_BYTES);
    expect(encodeJournalRecord(journal, at, ID, 1, written(1, BLOCK_BYTES - overhead + 1))).toBeUndefined();
    expect(encodeJournalRecord(journal, 16 * BLOCK_BYTES, ID, 1, [])).toBeUndefined();
  });

  it("is broken if any of its bytes was changed", () => {
    const journal = emptyJournal();
    fill(journal, [1], 100);
    const length = 28 + 1 + 8 + 4 + 100;
    for (let at = 0; at < length; at++) {
      const changed = journal.slice();
      changed[at] = (changed[at] ?? 0) ^ 0x10;
      expect(decodeJournalRecord(changed, 0, ID)).toBeUndefined();
    }
  });
});

describe("a journal", () => {
  it("ends before a record that was cut off anywhere", () => {
    const before = emptyJournal();
    fill(before, [1, 2]);
    const whole = before.slice();
    const from = fill(whole, [1, 2, 3], 10_000);
    for (let cut = 0; cut < 10_000; cut += 97) {
      const torn = before.slice();
      torn.set(whole.subarray(0, from + cut));
      expect(keysIn(torn, 0)).toEqual([1, 2]);
    }
    expect(keysIn(whole, 0)).toEqual([1, 2, 3]);
  });

  it("ends where old records of the last round begin", () => {
    const journal = emptyJournal();
    fill(journal, [1, 2, 3, 4, 5, 6]);
    expect(keysIn(journal, 6)).toEqual([]);
    fill(journal, [7, 8]);
    expect(keysIn(journal, 6)).toEqual([7, 8]);
  });

  it.each([
    ["is broken", (journal: Uint8Array) => journal.fill(0, BLOCK_BYTES, BLOCK_BYTES + 5), 0],
    ["is of the last round", (journal: Uint8Array) => journal.copyWithin(BLOCK_BYTES, 0, BLOCK_BYTES), 0],
    ["was begun anew behind what the tables have", (journal: Uint8Array) => fill(journal, [4, 5]), 2],
  ])("is broken if a record %s and later ones exist", (_name, change, taken) => {
    const journal = emptyJournal();
    fill(journal, [1, 2, 3]);
    change(journal);
    expect(() => keysIn(journal, taken)).toThrow(
      expect.objectContaining({ code: "ERR_STORAGE_CORRUPT", message: expect.stringContaining("missing or damaged") }),
    );
  });

  it("ignores records of a journal with another id", () => {
    const journal = emptyJournal();
    fill(journal, [1, 2, 3]);
    expect(read(journal, "0011223344556677", 0)).toEqual([]);
  });
});

describe("a store with a journal", () => {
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

  async function open(at = path, change: Partial<StoreOptions & { durability: "process" }> = {}): Promise<LmdbStore> {
    const store = await LmdbStore.open({ ...OPTIONS, path: at, durability: "disk", gate: noGate, ...change });
    stores.push(store);
    return store;
  }

  /** A copy of the store, as a crash would leave it now. */
  function left(): string {
    const copy = join(folder.path, `left.${++copies}`);
    cpSync(path, copy, { recursive: true });
    return copy;
  }
  let copies = 0;

  /** A store after a crash, whose entries are only in its journal. */
  async function crashed(): Promise<string> {
    const store = await open();
    appendSingles(store, lastBatch(store, 1), 5);
    const copy = left();
    expect(await withTables(copy, ({ log }) => log.getKeysCount())).toBe(0);
    return copy;
  }

  it("has a journal of constant length", async () => {
    const store = await open();
    const size = () => statSync(join(path, "journal")).size;
    expect(size()).toBe(JOURNAL_BYTES);
    appendSingles(store, lastBatch(store, 1), 100);
    await store.close();
    expect(size()).toBe(JOURNAL_BYTES);
  });

  it("finds entries that are only in its journal after a crash", async () => {
    const copy = await crashed();
    expect((await open(copy, { born: true })).state).toMatchObject({ lastIndex: 6, incarnation: 2 });
  });

  it("finds them also with durability `process`, and then needs no journal any more", async () => {
    const copy = await crashed();
    const store = await open(copy, { born: true, durability: "process" });
    rmSync(join(copy, "journal"));
    await store.close();
    expect((await open(copy, { born: true })).state).toMatchObject({ lastIndex: 6, incarnation: 3 });
  });

  it("needs no journal after it was closed, and ignores an old one", async () => {
    const copy = await crashed();
    for (const store of stores.splice(0)) await store.close();
    cpSync(join(copy, "journal"), join(path, "journal"));
    const store = await open(path, { born: true });
    expect(store.state.lastIndex).toBe(6);
    await store.close();
    rmSync(join(path, "journal"));
    expect((await open(path, { born: true })).state).toMatchObject({ lastIndex: 6, incarnation: 3 });
  });

  it.each([
    ["is gone", (file: string) => rmSync(file)],
    ["was cut off", (file: string) => truncateSync(file, JOURNAL_BYTES / 2)],
    [
      "has a changed byte before its last record",
      (file: string) => {
        const bytes = readFileSync(file);
        bytes[2 * BLOCK_BYTES + 30] = (bytes[2 * BLOCK_BYTES + 30] ?? 0) ^ 1;
        writeFileSync(file, bytes);
      },
    ],
  ])("does not open after a crash when its journal %s", async (_name, change) => {
    const copy = await crashed();
    change(join(copy, "journal"));
    await expect(open(copy, { born: true })).rejects.toMatchObject({ code: "ERR_STORAGE_CORRUPT" });
  });

  /** Makes a save that is too large for the journal. It moves everything from the journal into the tables. */
  function takeOver(store: LmdbStore): void {
    const records = [{ key: "k", value: Buffer.alloc(JOURNAL_BYTES / 2) }];
    store.save(EMPTY_SAVE, { applied: { index: 1, time: 0, version: 1 }, records });
  }

  it.each([0, 3])(
    "does not open with older tables than its journal belongs to, with %i saves between",
    async (count) => {
      const store = await open();
      takeOver(store);
      const before = left();
      appendSingles(store, lastBatch(store, 1), count);
      takeOver(store);
      appendSingles(store, lastBatch(store, 1 + count), 2);
      const after = left();
      cpSync(join(after, "journal"), join(before, "journal"));
      expect((await open(after, { born: true })).state.lastIndex).toBe(3 + count);
      await expect(open(before, { born: true })).rejects.toMatchObject({ code: "ERR_STORAGE_CORRUPT" });
    },
  );

  it("does not open with a journal of another format, and leaves it unchanged", async () => {
    const copy = await crashed();
    const pointer = await withTables(copy, ({ meta }) => {
      const found = decodeRecord("meta", "journal", meta.get("journal") ?? new Uint8Array()) as object;
      meta.putSync("journal", encodeRecord("meta", "journal", { ...found, format: JOURNAL_FORMAT + 1 }));
      return found;
    });
    await expect(open(copy, { born: true })).rejects.toMatchObject({
      code: "ERR_STORAGE_LOST",
      message: expect.stringContaining(`in format ${JOURNAL_FORMAT + 1}`),
    });
    await withTables(copy, ({ meta }) => meta.putSync("journal", encodeRecord("meta", "journal", pointer)));
    expect((await open(copy, { born: true })).state.lastIndex).toBe(6);
  });

  it("is complete after a crash between any two saves, while its journal fills and wraps around", async () => {
    const store = await open();
    let last = lastBatch(store, 1);
    // Each save takes at least one block, so this is more than two rounds.
    const saves = (2.5 * JOURNAL_BYTES) / BLOCK_BYTES;
    for (let save = 1; save <= saves; save++) {
      last = batchAfter(last, { term: Math.ceil(save / 100), data: `entry ${last.lastIndex + 1}` });
      store.save({ ...EMPTY_SAVE, hardState: { currentTerm: save, votedFor: "b" }, batches: [last] });
      if (save % 151 !== 0) continue;
      const found = await open(left(), { born: true });
      expect(found.state).toMatchObject({ lastIndex: last.lastIndex, hardState: { currentTerm: save, votedFor: "b" } });
      expect(plainEntries(found.read(1, 1e9))).toEqual(plainEntries(store.read(1, 1e9)));
      expect(plainEntries(store.read(last.lastIndex, 1))).toEqual(plainEntries([last]));
    }
  });
});

it("a reader finds the changes of the state that an earlier version has left in its journal", async () => {
  const { path, remove } = temporaryFolder();
  onTestFinished(remove);
  const [value, applied] = [Buffer.from("v"), { index: 1, time: 0, version: 1 }];
  const store = await LmdbStore.open({ ...OPTIONS, path, durability: "disk", gate: noGate });
  store.save(EMPTY_SAVE, { applied, records: [{ key: "1", value }] });
  await store.close();
  const journal = new Uint8Array(JOURNAL_BYTES);
  encodeJournalRecord(journal, 0, ID, 1, [{ table: "machine", key: "a2", value: sealMachineRecord("a2", value) }]);
  writeFileSync(journalFile(path), journal);
  const pointer = metaWrite("journal", { format: JOURNAL_FORMAT, id: HEX, taken: 0, values: { files: [], at: 0 } });
  await withTables(path, ({ meta }) => {
    meta.putSync("journal", pointer.value as Uint8Array);
    meta.putSync("machineRecords", encodeRecord("meta", "machineRecords", 1));
  });
  const reader = await openForReading(path);
  onTestFinished(() => reader.close());
  expect(reader.machineKeys({ from: "a", to: "b", limit: 9 })).toEqual(["a1", "a2"]);
  // The stored number of records lacks those in the journal.
  expect(() => viewOf(reader, "a").checkCount(2)).not.toThrow();
});
