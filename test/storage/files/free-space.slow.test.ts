import { cpSync, readdirSync, readFileSync, statSync } from "node:fs";
import { join } from "node:path";
import type { Readable } from "node:stream";
import { afterAll, beforeAll, describe, expect, it, onTestFinished } from "vitest";
import { seededRandom } from "../../../src/base/random.ts";
import { divergenceOf } from "../../../src/storage/files/divergence.ts";
import { LmdbStore, noGate } from "../../../src/storage/index.ts";
import { inspectStore } from "../../../src/storage/inspection/inspect-store.ts";
import { dataFile, prepareFolder } from "../../../src/storage/lmdb/lmdb-file.ts";
import { openEnvironment, type TableRecords } from "../../../src/storage/lmdb/lmdb-records.ts";
import { parseMeta } from "../../../src/storage/lmdb/page-format.ts";
import { sealMachineRecord } from "../../../src/storage/tables/codec.ts";
import type { RecordWrite } from "../../../src/storage/tables/records.ts";
import { batchAfter, lastBatch, saveBatches, saveSnapshot } from "../fixtures/batches.ts";
import { flipBit, liveFields } from "../fixtures/live-bits.ts";
import { OPTIONS } from "../fixtures/options.ts";
import { temporaryFolder } from "../fixtures/stores.ts";

const MIB = 1 << 20;

function folder(): string {
  const { path, remove } = temporaryFolder();
  onTestFinished(remove);
  return path;
}

function bytesIn(path: string): number {
  return readdirSync(path).reduce((sum, name) => sum + statSync(join(path, name)).size, 0);
}

it.each(["disk", "process"] as const)(
  'a store with durability "%s" reuses its space after a reader was killed',
  async (durability) => {
    const path = folder();
    const store = await LmdbStore.open({ ...OPTIONS, path, durability, gate: noGate });
    onTestFinished(() => store.close());
    let last = lastBatch(store, 1);
    const replaceSnapshot = () => {
      last = batchAfter(last, { term: 0 });
      saveBatches(store, last);
      saveSnapshot(store, last.lastIndex, Array(8).fill(Buffer.alloc(MIB / 4)));
    };
    for (let round = 0; round < 8; round++) replaceSnapshot();

    // The backup is larger than a pipe's buffer, so its reader is still in its transaction when it is killed.
    const abort = new AbortController();
    const backup = { flotilla: "1.2.3", time: "2026-12-18T12:00:00.000Z", cluster: "c1", peers: ["a"], currentTerm: 1 };
    const output = (stream: Readable) => stream.once("data", () => abort.abort());
    const reading = inspectStore(path, { depth: "ends", backup, output, signal: abort.signal });
    await expect(reading).rejects.toMatchObject({ code: "ERR_ABORTED" });

    const before = bytesIn(path);
    for (let round = 0; round < 20; round++) replaceSnapshot();
    expect(bytesIn(path) - before).toBeLessThan(10 * MIB);
  },
);

describe("after every other record was deleted", () => {
  /** Each record takes one page of its own. */
  const RECORDS = 40_000;
  const original = temporaryFolder();
  const keyOf = (n: number) => `d${String(n).padStart(6, "0")}`;
  const put = (key: string, bytes: number): RecordWrite => ({
    table: "machine",
    key,
    value: sealMachineRecord(key, Buffer.alloc(bytes)),
  });
  const openAt = (path: string) => openEnvironment({ path, durability: "process", gate: noGate });
  let pageSize = 0;
  let cpuBefore = 0;

  function inBatches(records: TableRecords, step: number, write: (key: string) => RecordWrite): void {
    for (let first = 0; first < RECORDS; first += 1_000) {
      records.commit(Array.from({ length: 1_000 / step }, (_, n) => write(keyOf(first + n * step))));
    }
  }

  /** The least CPU time of a small commit, after a long value has made LMDB search its free list. */
  function cpuOfCommit(records: TableRecords): number {
    records.commit([put("long", 200_000)]);
    const times = Array.from({ length: 30 }, () => {
      const before = process.cpuUsage();
      records.commit([put("short", 50)]);
      const { user, system } = process.cpuUsage(before);
      return user + system;
    });
    return Math.min(...times);
  }

  async function openCopy() {
    const path = folder();
    cpSync(original.path, path, { recursive: true });
    const records = await openAt(path);
    onTestFinished(() => records.close());
    return { path, records };
  }

  beforeAll(async () => {
    prepareFolder(original.path);
    const records = await openAt(original.path);
    pageSize = parseMeta(readFileSync(dataFile(original.path)))?.pageSize ?? 0;
    inBatches(records, 1, (key) => put(key, 0.8 * pageSize));
    cpuBefore = cpuOfCommit(records);
    inBatches(records, 2, (key) => ({ table: "machine", key, value: undefined }));
    await records.close();
  });
  afterAll(() => original.remove());

  it("a commit costs about the same, and the free pages are reused", async () => {
    const { path, records } = await openCopy();
    // With lmdb's default limits the factor is in the hundreds.
    expect(cpuOfCommit(records)).toBeLessThan(20 * Math.max(cpuBefore, 100));

    // Long values fit in none of the gaps, so they must reuse each other's pages. These total 100 MB.
    const before = bytesIn(path);
    const random = seededRandom(1);
    for (let n = 0; n < 1_000; n++) records.commit([put(`long ${n % 10}`, Math.floor(200_000 * random()))]);
    expect(bytesIn(path) - before).toBeLessThan(10 * MIB);

    inBatches(records, 2, (key) => put(key, 0.8 * pageSize));
    expect(bytesIn(path) - before).toBeLessThan(10 * MIB);
  });

  it("damage deep in the free list fails the commit that uses it, and the store stays refused", async () => {
    const { path, records } = await openCopy();
    const lists = liveFields(dataFile(path)).get("free overflow value") ?? [];
    expect(lists.length).toBeGreaterThan(35);
    // A page number becomes that of its neighbour, which is in use. More than 32 pages of the list are older.
    const bytes = readFileSync(dataFile(path));
    let at = (lists[32]?.at as number) + 8;
    while (bytes.readBigInt64LE(at) <= 0n) at += 8;
    flipBit(dataFile(path), at, 0);
    records.commit([put("short", 50)]);
    expect(divergenceOf(path)).toBeUndefined();

    const refill = () => inBatches(records, 1, (key) => put(`${key}+`, 0.8 * pageSize));
    expect(refill).toThrow("of the list of free pages has changed since it was read");
    expect(divergenceOf(path)).toBeDefined();
  });
});
