import { describe, expect, it } from "vitest";
import { EMPTY_SAVE } from "../../src/raft/effects.ts";
import { type Batch, EntryKind, packEntries, stampBatch, stampPosition } from "../../src/raft/entry.ts";
import { Log } from "../../src/raft/log.ts";
import { backupOf } from "../../src/storage/backup/write-backup.ts";
import { MemoryDisk, MemoryStore } from "../../src/storage/index.ts";
import { inspectRecords } from "../../src/storage/inspection/inspect.ts";
import type { RecordReader } from "../../src/storage/inspection/lmdb-reader.ts";
import { batchWrite, metaWrite, readTermRun, termWrite } from "../../src/storage/tables/layout.ts";
import type { RecordWrite } from "../../src/storage/tables/records.ts";
import { batchAfter, infoOf, lastBatch, numbered, saveBatches } from "./fixtures/batches.ts";
import { OPTIONS } from "./fixtures/options.ts";

// Each record passes its checksum, but contradicts another. A lost write or a stale page leaves a store like that.

const corrupt = (text: string) =>
  expect.objectContaining({ code: "ERR_STORAGE_CORRUPT", message: expect.stringContaining(text) });

/** Entries 2 to 6, each in its own batch. Their terms are 1, 2, 2, 3 and 3. */
function filled() {
  const disk = new MemoryDisk();
  const store = MemoryStore.open({ ...OPTIONS, disk });
  for (const [at, term] of [1, 2, 2, 3, 3].entries())
    saveBatches(store, batchAfter(lastBatch(store, at + 1), { term }));
  return { disk, store, reopen: () => MemoryStore.open({ ...OPTIONS, disk, born: true }) };
}

describe("a log", () => {
  it("is not read across a batch of an earlier term", () => {
    const { disk, store } = filled();
    disk.commit([batchWrite(batchAfter(lastBatch(store, 3), { term: 1 }), 0)]);
    expect(() => store.read(2, 1e9)).toThrow(corrupt("entry 4 does not fit the one before it"));
  });

  it("is not read across a batch that has followed other entries", () => {
    const { disk, store } = filled();
    const stale = batchAfter(lastBatch(store, 3));
    stampPosition(stale, 1e6);
    disk.commit([batchWrite(stale, 0)]);
    expect(() => store.read(2, 1e9)).toThrow(corrupt("entry 4 does not fit the one before it"));
  });

  it.each<[string, (bytes: Uint8Array) => Uint8Array, string]>([
    ["less than a batch", (bytes) => bytes.slice(0, -1), "entry 4 cannot be read"],
    ["more than a batch", (bytes) => Buffer.concat([bytes, bytes]), "entry 4 holds 4..4"],
  ])("refuses a record with %s", (_, change, text) => {
    const { disk, store } = filled();
    const batch = lastBatch(store, 4);
    disk.commit([batchWrite({ ...batch, bytes: change(batch.bytes) } satisfies Batch, 0)]);
    expect(() => store.read(4, 1)).toThrow(corrupt(text));
  });

  it("reports its first batch as missing", () => {
    const { disk, store } = filled();
    disk.commit([{ table: "log", key: 1, value: undefined }]);
    expect(() => store.read(1, 1)).toThrow(corrupt("entry 1 of the log is missing"));
  });

  it("reports a term whose record is missing", () => {
    const { disk } = filled();
    expect(readTermRun(disk, 3, 0)).toEqual({ firstIndex: 3, term: 2 });
    disk.commit([{ table: "terms", key: 3, value: undefined }]);
    expect(() => readTermRun(disk, 3, 0)).toThrow(corrupt("the term that begins at entry 3 is missing"));
  });

  it("is not opened if its terms do not ascend", () => {
    const { disk, reopen } = filled();
    disk.commit([termWrite({ firstIndex: 3, term: 7 }, 0)]);
    expect(reopen).toThrow(corrupt("inconsistent terms"));
  });

  it("is not opened without the term of the entry before its first", () => {
    const { disk, store, reopen } = filled();
    const chunks = [{ number: 0, data: Buffer.from("state") }];
    store.save({ ...EMPTY_SAVE, chunks, snapshot: infoOf(4, 2, [Buffer.from("state")]), compactTo: 2 });
    disk.commit([1, 2].map((key): RecordWrite => ({ table: "terms", key, value: undefined })));
    expect(reopen).toThrow(corrupt("inconsistent terms"));
  });
});

describe("a saved state that serves as the snapshot", () => {
  /** The state and the snapshot are those of entry 4, and the log begins after it. */
  function compacted() {
    const all = filled();
    const applied = { index: 4, time: 0, version: 1 };
    all.store.save({ ...EMPTY_SAVE, snapshot: infoOf(4, 2, []), compactTo: 4 }, { applied, records: [] });
    expect(all.reopen().state.applied).toEqual(applied);
    return all;
  }
  const pointer = (index: number) => ({ side: "a", applied: { index, time: 0, version: 1 } }) as const;
  const origin = { flotilla: "1.2.3", time: "", cluster: "c1", peers: ["a"], currentTerm: 3 };

  it.each([
    ["is older than the log", pointer(3)],
    ["is missing", null],
  ])("is neither opened nor backed up if it %s", (_, machine) => {
    const { disk, reopen } = compacted();
    disk.commit([metaWrite("machine", machine)]);
    expect(reopen).toThrow(corrupt("the machine's state must include entry 4"));
    expect(() => [...backupOf(disk, origin)]).toThrow(corrupt("state does not fit a log of 5..6"));
  });
});

describe("an inspection", () => {
  function problemsOf(disk: MemoryDisk, faults: Partial<RecordReader> = {}): readonly string[] {
    const records = Object.assign(disk, {
      uncheckedKeysFrom: disk.keysFrom,
      count: () => 0,
      checkCount: () => undefined,
      fileOf: () => "memory",
      journalProblem: undefined,
      checkPinned() {},
      close: async () => {},
    });
    const walk = inspectRecords(Object.assign(records, faults), { depth: "all" });
    for (let step = walk.next(); ; step = walk.next()) if (step.done) return step.value.problems;
  }
  const { configuration } = OPTIONS;

  it("finds nothing in an intact store", () => expect(problemsOf(filled().disk)).toEqual([]));

  /** The disk after a log has taken these steps. A save includes all changes since the previous one. */
  function diskAfter(steps: readonly string[]): MemoryDisk {
    const { disk, reopen } = filled();
    const store = reopen();
    const log = new Log(store.state, (from, maxBytes) => store.read(from, maxBytes), 1e6);
    const state = [Buffer.from("state")];
    for (const step of steps) {
      const next = { firstIndex: log.lastIndex + 1, term: 3, time: log.lastTime };
      if (step === "append") log.append(stampBatch(packEntries(EntryKind.command, state), next));
      if (step === "truncate" && log.lastIndex >= log.firstIndex) log.truncateFrom(log.lastIndex);
      if (step === "install") log.resetTo(infoOf(log.lastIndex + 2, 3, state));
      if (step === "save") {
        const unsaved = log.takeUnsaved();
        const chunks = unsaved.resetTo === undefined ? [] : numbered(state);
        store.save({ ...EMPTY_SAVE, ...unsaved, chunks, snapshot: unsaved.resetTo });
      }
    }
    return disk;
  }

  it("finds nothing after any five steps of a log, also if a snapshot discards changes that were never saved", () => {
    const kinds = ["append", "truncate", "install", "save"];
    let histories: string[][] = [[]];
    for (let length = 0; length < 5; length++) {
      histories = histories.flatMap((steps) => kinds.map((kind) => [...steps, kind]));
    }
    for (const steps of histories) expect(problemsOf(diskAfter([...steps, "save"])), steps.join(", ")).toEqual([]);
  });

  it.each<[string, (third: Batch) => RecordWrite, string]>([
    [
      "a batch of an earlier term",
      (third) => batchWrite(batchAfter(third, { term: 1 }), 0),
      "4..4 of the log are inconsistent",
    ],
    [
      "a batch of another term than its run",
      (third) => batchWrite(batchAfter(third, { term: 3 }), 0),
      'disagrees with the table "terms"',
    ],
    [
      "a time that goes back",
      (third) => batchWrite(batchAfter({ ...third, time: 9e12 }), 0),
      "5..5 of the log are inconsistent",
    ],
    [
      "a batch that has followed other entries",
      (third) => {
        const stale = batchAfter(third);
        stampPosition(stale, 1e6);
        return batchWrite(stale, 0);
      },
      "4..4 of the log are inconsistent",
    ],
    [
      "a state that is ahead of the log",
      () => metaWrite("machine", { side: "a", applied: { index: 7, time: 0, version: 1 } }),
      "includes entry 7, but the log ends with entry 6",
    ],
    [
      "a configuration before the log",
      () => metaWrite("configurations", [{ index: 1, configuration }]),
      "has entry 1, which it should not",
    ],
    [
      "a configuration beyond the log",
      () => metaWrite("configurations", [{ index: 7, configuration }]),
      "has entry 7, which it should not",
    ],
  ])("reports %s", (_, write, text) => {
    const { disk, store } = filled();
    disk.commit([write(lastBatch(store, 3))]);
    expect(problemsOf(disk)).toContainEqual(expect.stringContaining(text));
  });

  it("reports a state that ends before the snapshot that it serves as", () => {
    const { disk, store } = filled();
    const applied = { index: 4, time: 0, version: 1 };
    store.save({ ...EMPTY_SAVE, snapshot: infoOf(4, 2, []) }, { applied, records: [] });
    expect(problemsOf(disk)).toEqual([]);
    disk.commit([metaWrite("machine", { side: "a", applied: { ...applied, index: 3 } })]);
    expect(problemsOf(disk)).toEqual(["the machine's state must include entry 4, but ends with entry 3"]);
  });

  const fail = () => {
    throw new Error("a page is broken");
  };

  it.each(["checkCount", "page"])("reports a failure of %s, and does not end with it", (method) => {
    expect(problemsOf(filled().disk, { [method]: fail })).toEqual(["a page is broken"]);
  });

  it.each(["machineKinds", "configurations"])("reports that the optional record %s cannot be read", (broken) => {
    const { disk } = filled();
    const get = disk.get.bind(disk);
    const problems = problemsOf(disk, { get: (table, key) => (key === broken ? fail() : get(table, key)) });
    expect(problems).toEqual(["a page is broken"]);
  });

  it.each(["log", "terms", "snapshot"])("reports a key of %s that a scan finds, but a lookup does not", (broken) => {
    const { disk } = filled();
    const problems = problemsOf(disk, {
      uncheckedKeysFrom: (table, from) => [...disk.keysFrom(table, from), ...(table === broken ? [99] : [])],
    });
    expect(problems).toEqual([expect.stringContaining(`the record 99 of "${broken}"`)]);
  });

  it.each([[[3, 2]], [[2, 2]], [[2, 2.5]]])("reports the keys %j as out of order", (keys) => {
    const { disk } = filled();
    const problems = problemsOf(disk, {
      uncheckedKeysFrom: (table, from) => (table === "terms" ? keys : disk.keysFrom(table, from)),
    });
    expect(problems).toEqual([`the keys of "terms" are not in order at ${keys[1]}`]);
  });
});
