import { execFileSync } from "node:child_process";
import { once } from "node:events";
import { cpSync, readdirSync, readFileSync, rmSync, truncateSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { beforeAll, describe, expect, it, onTestFinished } from "vitest";
import { seededRandom } from "../../../src/base/random.ts";
import { EMPTY_SAVE } from "../../../src/raft/effects.ts";
import { forEachEntry } from "../../../src/raft/entry.ts";
import { LmdbStore, type LmdbStoreOptions, noGate } from "../../../src/storage/index.ts";
import { inspectRecords } from "../../../src/storage/inspection/inspect.ts";
import { inspectStore } from "../../../src/storage/inspection/inspect-store.ts";
import { openForReading } from "../../../src/storage/inspection/lmdb-reader.ts";
import { checkPages } from "../../../src/storage/inspection/pages.ts";
import { readStore } from "../../../src/storage/inspection/read-store.ts";
import type { EntryReport, ReadingDepth, StoreReport } from "../../../src/storage/inspection/store-report.ts";
import { keyBytes } from "../../../src/storage/lmdb/machine-keys.ts";
import type { Durability } from "../../../src/storage/store.ts";
import { metaWrite } from "../../../src/storage/tables/layout.ts";
import { FORMAT } from "../../../src/storage/tables/opening.ts";
import { appendSingles, batchAfter, lastBatch, numbered, saveBatches, saveSnapshot } from "../fixtures/batches.ts";
import { flipBits } from "../fixtures/flip-bits.ts";
import { OPTIONS } from "../fixtures/options.ts";
import { temporaryFolder } from "../fixtures/stores.ts";
import { type Tables, withTables } from "../fixtures/tables.ts";
import { startThread } from "../fixtures/thread.ts";

function folder(): string {
  const { path, remove } = temporaryFolder();
  onTestFinished(remove);
  return path;
}

function open(path: string, change: Partial<LmdbStoreOptions> = {}): Promise<LmdbStore> {
  return LmdbStore.open({ ...OPTIONS, path, durability: "process", gate: noGate, ...change });
}

const CHUNKS = [Buffer.alloc(5_000, "a"), Buffer.alloc(20_000, "b"), Buffer.from("c")];

/**
 * Fills a store: terms 1 and 3, batches of many sizes, a snapshot of entry 40, a log from 31 on, and unused records of
 * both.
 */
async function fill(path: string, durability: Durability = "process"): Promise<LmdbStore> {
  const store = await open(path, { durability });
  store.save({ ...EMPTY_SAVE, hardState: { currentTerm: 3, votedFor: "b" } });
  let last = appendSingles(store, lastBatch(store, 1), 29, 1);
  last = appendSingles(store, last, 20, 3);
  saveSnapshot(store, 20, [Buffer.from("old")]);
  saveSnapshot(store, 40, CHUNKS, { compactTo: 30 });
  for (const size of [10, 3_000, 100_000]) {
    last = batchAfter(last, { count: 3, data: "x".repeat(size) });
    saveBatches(store, last);
  }
  store.save({ ...EMPTY_SAVE, chunks: numbered([Buffer.from("set aside")]) });
  return store;
}

let original: string;
beforeAll(async () => {
  const { path, remove } = temporaryFolder();
  original = path;
  const store = await fill(path);
  await store.close();
  return remove;
});

/** A copy of the closed store, with a change. */
function copied(change: (path: string) => void = () => {}): string {
  const path = join(folder(), "store");
  cpSync(original, path, { recursive: true });
  change(path);
  return path;
}

const FOUND = {
  format: FORMAT,
  identity: OPTIONS.identity,
  incarnation: 1,
  hardState: { currentTerm: 3, votedFor: "b" },
  configuration: OPTIONS.configuration,
  log: {
    firstIndex: 31,
    lastIndex: 59,
    terms: [
      { firstIndex: 2, term: 1 },
      { firstIndex: 31, term: 3 },
    ],
    batches: 23,
  },
  snapshot: { index: 40, term: 3, chunks: 3, bytes: 25_001, version: 1 },
  problems: [],
  remarks: [],
};

/** Runs a generator to its end. @returns what it returns. */
function finish<Result>(steps: Generator<unknown, Result>): Result {
  for (;;) {
    const step = steps.next();
    if (step.done) return step.value;
  }
}

/** Reads the records in this process, which is safe only if the pages are sound. */
async function inspectHere(path: string, depth: ReadingDepth = "all"): Promise<StoreReport> {
  const records = await openForReading(path);
  try {
    return finish(inspectRecords(records, { depth }));
  } finally {
    await records.close();
  }
}

describe("an inspection", () => {
  it("reports what is in a closed store", async () => {
    const report = await inspectStore(copied());
    expect(report).toMatchObject(FOUND);
    expect(report.records.bad).toBe(0);
    expect(report.records.good).toBeGreaterThan(7 + 23 + 2 + 3);
  });

  it("also checks the state of a durable machine, both used and unused records", async () => {
    const path = folder();
    const store = await fill(path);
    const applied = { index: 55, time: 9, version: 4 };
    const records = (prefix: string, count: number) =>
      Array.from({ length: count }, (_, at) => ({ key: `${prefix}${at}`, value: Buffer.from("value") }));
    store.save(EMPTY_SAVE, { applied, records: records("old", 300) });
    const before = await inspectHere(path);
    store.machine.replace(records("new", 2_500), { ...applied, index: 56 });
    await store.close();
    const report = await inspectStore(path);
    expect(report).toMatchObject({ applied: { ...applied, index: 56 }, problems: [], records: { bad: 0 } });
    expect(report.records.good).toBe(before.records.good + 2_500);
    expect(report.records.unused).toBe(before.records.unused + 300);
    await withTables(path, ({ machine }) => {
      const key = Buffer.from("bnew7");
      const record = Buffer.from(machine.get(key) ?? []);
      record[5] = (record[5] ?? 0) ^ 1;
      machine.putSync(key, record);
    });
    const broken = await inspectStore(path);
    expect(broken.records.bad).toBe(1);
    expect(broken.problems.join()).toContain('the record bnew7 of "machine" fails its checksum');
  });

  it("reports on an open store while it is written", async () => {
    const path = folder();
    const store = await fill(path);
    onTestFinished(() => store.close());
    const before = lastBatch(store, 59);
    let last = before;
    const timer = setInterval(() => {
      last = batchAfter(last);
      saveBatches(store, last);
    }, 1);
    onTestFinished(() => clearInterval(timer));
    const report = await inspectStore(path);
    clearInterval(timer);
    expect(report.problems).toEqual([]);
    expect(report).toMatchObject({ hardState: FOUND.hardState, snapshot: FOUND.snapshot });
    expect(report.log?.firstIndex).toBe(31);
    expect(report.log?.lastIndex).toBeGreaterThanOrEqual(59);
    expect(last.lastIndex).toBeGreaterThan(before.lastIndex);
    expect(store.read(last.lastIndex, 1)[0]?.lastIndex).toBe(last.lastIndex);
  });

  /** An open store whose entries 60 to 62 are only in its journal, and a copy as a crash would leave it. */
  async function journaled(): Promise<{ path: string; crashed: string }> {
    const path = folder();
    await (await fill(path, "disk")).close();
    const store = await open(path, { durability: "disk", born: true });
    onTestFinished(() => store.close());
    appendSingles(store, lastBatch(store, 59), 3, 3);
    const crashed = join(folder(), "crashed");
    // In another process, since one that closes any descriptor of LMDB's lock file loses its locks on that file.
    execFileSync(process.execPath, ["-e", "fs.cpSync(...process.argv.slice(1), { recursive: true })", path, crashed]);
    return { path, crashed };
  }
  const WITH_JOURNAL = { ...FOUND, incarnation: 2, log: { ...FOUND.log, lastIndex: 62, batches: 26 } };

  it("reports entries that are only in the journal, of an open store and after a crash", async () => {
    const { path, crashed } = await journaled();
    expect(await inspectStore(path)).toMatchObject(WITH_JOURNAL);
    expect(await inspectStore(crashed)).toMatchObject(WITH_JOURNAL);
    rmSync(join(crashed, "lock.mdb"));
    expect(await inspectStore(crashed)).toMatchObject(WITH_JOURNAL);
    const journal = readFileSync(join(crashed, "journal"));
    expect(await readStore({ path: crashed, depth: "all", write: "disk" })).toMatchObject(WITH_JOURNAL);
    // A check whether the store can be opened leaves the journal as it is.
    expect(readFileSync(join(crashed, "journal")).equals(journal)).toBe(true);
    expect(await inspectStore(crashed)).toMatchObject(WITH_JOURNAL);
  });

  it("reports a missing journal, and still what is in the tables", async () => {
    const { crashed } = await journaled();
    rmSync(join(crashed, "journal"));
    for (const write of [undefined, "disk"] as const) {
      const report = await readStore({ path: crashed, depth: "all", write });
      expect(report).toMatchObject({ ...FOUND, problems: [expect.stringContaining("its journal is missing")] });
    }
  });

  it("reads both meta pages of the same moment while they are written", async () => {
    const path = copied();
    const { transaction } = finish(checkPages(path, "metas"));
    const file = join(path, "data.mdb");
    const pageSize = readFileSync(file).readUInt32LE(48);
    const writer = startThread("meta-writer", { file, pageSize, from: transaction + 1 });
    onTestFinished(async () => {
      await writer.terminate();
    });
    await once(writer, "online");
    const seen = new Set<number>();
    while (seen.size < 1_000) {
      const report = finish(checkPages(path, "metas"));
      expect(report.problems).toEqual([]);
      seen.add(report.transaction);
    }
  });

  it("returns only the requested entries", async () => {
    const entries: EntryReport[] = [];
    await inspectStore(copied(), { entries: [49, 54], onEntries: (some) => entries.push(...some) });
    expect(entries.map(({ index, term, data }) => [index, term, data.byteLength])).toEqual([
      [49, 3, 1],
      [50, 3, 1],
      [51, 3, 10],
      [52, 3, 10],
      [53, 3, 10],
      [54, 3, 3_000],
    ]);
  });

  it("changes no file, and creates no lock file", async () => {
    const path = copied((copy) => rmSync(join(copy, "lock.mdb")));
    const before = readFileSync(join(path, "data.mdb"));
    expect(await inspectStore(path)).toMatchObject(FOUND);
    expect(readdirSync(path)).toEqual(["bookmark", "data.mdb", "turns"]);
    expect(readFileSync(join(path, "data.mdb")).equals(before)).toBe(true);
  });

  it("does not read the records of a newer format", async () => {
    const path = copied();
    const { key, value } = metaWrite("format", FORMAT + 1);
    await withTables(path, ({ meta }) => meta.putSync(key, value ?? Buffer.alloc(0)));
    const report = await inspectHere(path);
    expect(report).toMatchObject({ format: FORMAT + 1, problems: [], remarks: [expect.stringContaining("newer")] });
  });

  it("ends when its signal is aborted", async () => {
    const abort = new AbortController();
    const reading = inspectStore(copied(), { signal: abort.signal });
    abort.abort();
    await expect(reading).rejects.toMatchObject({ code: "ERR_ABORTED" });
    await expect(inspectStore(copied(), { signal: AbortSignal.abort() })).rejects.toMatchObject({
      code: "ERR_ABORTED",
    });
  });
});

describe("what is wrong with a file", () => {
  it.each<[string, (path: string) => void, RegExp]>([
    [
      "it is something else",
      (path) => writeFileSync(join(path, "data.mdb"), "x".repeat(10_000)),
      /not (those of )?an LMDB database/,
    ],
    ["it was cut off", (path) => truncateSync(join(path, "data.mdb"), 20_000), /pages from/],
    ["it was cut off early", (path) => truncateSync(join(path, "data.mdb"), 100), /not (those of )?an LMDB database/],
  ])("is reported without a crash: %s", async (_what, change, problem) => {
    for (const write of [undefined, "disk"] as const) {
      const { problems } = await readStore({ path: copied(change), depth: "all", write });
      expect(problems[0]).toMatch(problem);
    }
  });

  it.each<[string, (path: string) => void, string]>([
    ["it is not there", (path) => rmSync(join(path, "data.mdb")), "there is no data file (data.mdb)"],
    ["it is empty", (path) => truncateSync(join(path, "data.mdb")), "the data file is empty (data.mdb)"],
  ])("is a problem for an inspection, and means a lost store to its peer: %s", async (_what, change, why) => {
    expect((await inspectStore(copied(change))).problems).toEqual([why]);
    const report = await readStore({ path: copied(change), depth: "all", write: "disk" });
    expect(report).toMatchObject({ problems: [], remarks: [why] });
  });

  const bytesAt = (at: number, change: (bytes: Buffer) => void) => (path: string) => {
    const bytes = readFileSync(join(path, "data.mdb"));
    change(bytes.subarray(at));
    writeFileSync(join(path, "data.mdb"), bytes);
  };
  const PAGE = 4_096;
  it.each<[string, (path: string) => void, RegExp]>([
    // Without the check, the last transaction would be lost unnoticed.
    ["an older meta page seems newer", bytesAt(152, (meta) => swapNewer(meta)), /are not consecutive/],
    ["the meta pages differ in flags", bytesAt(PAGE + 52, (meta) => meta.writeUInt16LE(0x1008)), /differ in freeFlags/],
    [
      "a meta page names more pages than a file can have",
      bytesAt(PAGE + 44, (m) => m.writeUInt32LE(2 ** 30)),
      /claims/,
    ],
  ])("shows in the meta pages: %s", (_what, change, problem) => {
    for (const depth of ["all", "metas"] as const) {
      expect(finish(checkPages(copied(change), depth)).problems.join()).toMatch(problem);
    }
  });

  function swapNewer(transaction: Buffer): void {
    const [first, second] = [transaction.readUInt32LE(0), transaction.readUInt32LE(PAGE)];
    transaction.writeUInt32LE(Math.max(first, second) + 2 ** 20, first < second ? 0 : PAGE);
  }
});

describe("what is wrong with a record", () => {
  const SOME = Buffer.from("zzzzzzzz");
  it.each<[string, (tables: Tables) => unknown, RegExp]>([
    ["a checksum in the log", ({ log }) => log.putSync(45, changed(log.get(45))), /entry 45 fails its checksum/],
    ["a batch that is gone", ({ log }) => log.removeSync(45), /entries 45..45 of the log are missing/],
    ["a batch in another's place", ({ log }) => log.putSync(45, log.get(46) ?? SOME), /entry 45 holds 46..46/],
    ["the last batch gone, as a torn tail", ({ log }) => log.removeSync(31), /entry 31 of the log is missing/],
    ["a chunk's checksum", ({ snapshot }) => snapshot.putSync(2, SOME), /chunk 1 of the snapshot of 40 fails/],
    ["a chunk that is gone", ({ snapshot }) => snapshot.removeSync(3), /has 2 chunks/],
    ["a run of terms", ({ terms }) => terms.removeSync(31), /inconsistent terms/],
    ["the vote", ({ meta }) => meta.putSync("hardState", SOME), /"hardState" of "meta" fails its checksum/],
    ["the snapshot's record", ({ meta }) => meta.removeSync("snapshot"), /"snapshot" is missing/],
    ["a record that is not in use any more", ({ log }) => log.putSync(29, changed(log.get(29))), /fails its checksum/],
  ])("is reported: %s", async (_what, change, problem) => {
    const path = copied();
    await withTables(path, change);
    const { problems } = await inspectHere(path);
    expect(problems.join("\n")).toMatch(problem);
  });

  it("does not prevent that the other records are read", async () => {
    const path = copied();
    await withTables(path, ({ log }) => log.putSync(45, SOME));
    const report = await inspectHere(path);
    expect(report).toMatchObject({ hardState: FOUND.hardState, log: { firstIndex: 31, lastIndex: 59, batches: 22 } });
    expect(report.records.bad).toBe(1);
  });

  it("is found only at the ends if only the ends are read", async () => {
    const path = copied();
    await withTables(path, ({ log }) => log.removeSync(45));
    const report = await inspectHere(path, "ends");
    expect(report).toMatchObject({ problems: [], log: { firstIndex: 31, lastIndex: 59 } });
    await withTables(path, ({ log }) => log.removeSync(31));
    expect((await inspectHere(path, "ends")).problems).not.toEqual([]);
  });

  function changed(record: Uint8Array | undefined): Uint8Array {
    const copy = Buffer.from(record ?? []);
    copy[copy.length - 1] = (copy[copy.length - 1] ?? 0) ^ 1;
    return copy;
  }
});

describe("a file with flipped bits", () => {
  it.each([1, 2, 5, 20, 200])(
    "with %i flipped bits is reported as broken, or its content is unchanged",
    async (count) => {
      const path = copied((copy) => flipBits(join(copy, "data.mdb"), count, count));
      const { problems } = await readStore({ path, depth: "all", write: "process" });
      if (problems.length > 0) return;
      const store = await open(path, { born: true });
      const state = { ...store.state, incarnation: 1 };
      const entries = entriesOf(store);
      const chunks = [...store.readSnapshot()];
      await store.close();
      const sound = await open(copied(), { born: true });
      expect(state).toEqual({ ...sound.state, incarnation: 1 });
      expect(entries).toEqual(entriesOf(sound));
      expect(chunks).toEqual([...sound.readSnapshot()]);
      await sound.close();
    },
  );

  function entriesOf(store: LmdbStore): string[] {
    const entries: string[] = [];
    for (const batch of store.read(store.state.firstIndex, Number.POSITIVE_INFINITY)) {
      forEachEntry(batch, 1, (index, kind, data) => {
        entries.push(`${index} ${batch.term} ${kind} ${Buffer.from(data).toString("base64")}`);
      });
    }
    return entries;
  }

  it("never makes the check of its pages fail or hang", () => {
    let sound = 0;
    for (let seed = 1; seed <= 200; seed++) {
      const path = copied((copy) => flipBits(join(copy, "data.mdb"), 1 + (seed % 40), seed));
      const { problems } = finish(checkPages(path, "all"));
      if (problems.length === 0) sound++;
    }
    expect(sound).toBeLessThan(200);
  });
});

describe("the pages of a store", () => {
  it("are sound after any saves, snapshots and restarts", async () => {
    const path = folder();
    const random = seededRandom(1);
    for (let life = 0; life < 3; life++) {
      const store = await open(path, { born: life > 0 });
      const { lastIndex, snapshot } = store.state;
      let last = lastBatch(store, lastIndex);
      let covered = snapshot?.index ?? 0;
      for (let step = 0; step < 150; step++) {
        const size = random() < 0.1 ? 20_000 : 200;
        last = batchAfter(last, { count: 1 + Math.floor(random() * 5), data: "x".repeat(random() * size) });
        saveBatches(store, last);
        if (random() < 0.05) {
          const chunks = Array.from({ length: 1 + Math.floor(random() * 10) }, () => Buffer.alloc(random() * 30_000));
          saveSnapshot(store, last.lastIndex, chunks, { compactTo: covered === 0 ? undefined : covered });
          covered = last.lastIndex;
        }
        if (random() < 0.05) store.sweep();
        if (step % 10 === 0) expect(finish(checkPages(path, "all")).problems).toEqual([]);
      }
      await store.close();
    }
    expect(await inspectHere(path)).toMatchObject({ problems: [] });
  });
});

describe("a store whose state stands for its snapshot", () => {
  it.each(["process", "disk"] as const)(
    "is reported if it lacks a record, even after later saves: %s",
    async (durability) => {
      const path = folder();
      const save = (store: LmdbStore, index: number, ...keys: string[]) => {
        const records = keys.map((key) => ({ key, value: key === "gone" ? undefined : Buffer.from(key) }));
        store.save(EMPTY_SAVE, { applied: { index, time: 0, version: 0 }, records });
      };
      const store = await fill(path, durability);
      save(store, 44, "one", "two", "gone");
      save(store, 45, "two", "three");
      const { configuration } = OPTIONS;
      const snapshot = { index: 45, term: 3, time: 0, version: 0, configuration, chunks: 0, bytes: 0 };
      store.save({ ...EMPTY_SAVE, snapshot });
      while (store.sweep());
      expect(await inspectStore(path)).toMatchObject({ snapshot, problems: [], records: { unused: 0 } });
      await store.close();
      await withTables(path, ({ machine }) => machine.removeSync(keyBytes("atwo")));
      const reopened = await open(path, { durability, born: true });
      save(reopened, 46, "four");
      await reopened.close();
      expect((await inspectStore(path)).problems).toEqual(['the table "machine" has 3 records, but should have 4']);
    },
  );
});
