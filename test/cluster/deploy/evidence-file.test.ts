import { existsSync, mkdirSync, readdirSync, readFileSync, rmSync, statSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { expect, onTestFinished, test } from "vitest";
import {
  EvidenceWriter,
  KEPT_BEFORE_SNAPSHOT,
  readEvidence,
} from "../../../src/cluster/deploy/replay/evidence-file.ts";
import { lastOf, outcomeIn, RecordBuffer } from "../../../src/cluster/deploy/replay/records.ts";
import { checkedText } from "../../../src/cluster/directory/checked-json.ts";
import { temporaryFolder } from "../../actors/fixtures/cluster.ts";

const entry = (index: number) => ({ index, term: 1, time: 1_800_000_000_000 + index });

/** A peer's folder. The outcome of each entry is its index. */
function peerFolder() {
  const folder = temporaryFolder();
  writeFileSync(join(folder, "data.mdb"), "a store");
  const writer = new EvidenceWriter(folder, "store");
  onTestFinished(() => writer.close());
  const write = (indexes: number[], base = 0, isAwaited = true) => {
    const buffer = new RecordBuffer();
    for (const index of indexes) buffer.add(entry(index), index);
    writer.write(buffer.records, base, isAwaited);
  };
  const recorded = () => {
    const { own } = readEvidence(folder, "store");
    if (own === undefined) return [];
    const indexes = Array.from({ length: lastOf(own) - own.first + 1 }, (_, at) => own.first + at);
    const intact = indexes.filter((index) => outcomeIn(own, entry(index)) !== undefined);
    expect(intact.map((index) => outcomeIn(own, entry(index)))).toEqual(intact);
    return intact;
  };
  return { folder, file: join(folder, "evidence"), writer, write, recorded };
}

test("writes go into the same file, and a later run keeps the earlier records", () => {
  const { folder, file, writer, write, recorded } = peerFolder();
  write([4, 5]);
  const { ino } = statSync(file);
  write([8]);
  expect([recorded(), statSync(file).ino]).toEqual([[4, 5, 8], ino]);
  writer.close();
  write([9], 8);
  write([2]);
  expect(recorded()).toEqual([2, 4, 5, 8, 9]);
  expect(readEvidence(folder, "another store")).toEqual({});
});

test("the environment is added by the first write that no reply waits for", () => {
  const { folder, write, recorded } = peerFolder();
  const timeZone = () => readEvidence(folder, "store").own?.environment.timeZone;
  write([1]);
  expect(timeZone()).toBe("unknown");
  write([], 0, false);
  write([2]);
  expect([timeZone(), recorded()]).toEqual([new Intl.DateTimeFormat().resolvedOptions().timeZone, [1, 2]]);
});

test("records from long before the snapshot are dropped", () => {
  const { file, write, recorded } = peerFolder();
  const base = 3 * KEPT_BEFORE_SNAPSHOT;
  const oldest = base + 1 - KEPT_BEFORE_SNAPSHOT;
  write([1, oldest - 1, oldest, base]);
  write([base + 1], base);
  expect(recorded()).toEqual([oldest, base, base + 1]);
  write([2 ** 30 + 1], 2 ** 30);
  expect(recorded()).toEqual([2 ** 30 + 1]);
  expect(statSync(file).size).toBeLessThan(1_000);
});

test("a torn or damaged file gives no wrong record", () => {
  const { file, write, recorded } = peerFolder();
  write([1, 2, 3]);
  const intact = readFileSync(file);
  for (let at = 0; at < intact.length; at++) {
    writeFileSync(file, intact.subarray(0, at));
    expect(recorded()).not.toContain(3);
    writeFileSync(file, intact.with(at, (intact[at] as number) ^ 0x40));
    // Damage to one record leaves the others.
    expect(recorded().length).toBeGreaterThanOrEqual(at >= intact.length - 24 ? 2 : 0);
  }
});

test("a write that fails loses only its own records", () => {
  const { file, write, recorded } = peerFolder();
  mkdirSync(file);
  write([1]);
  rmSync(file, { recursive: true });
  write([2]);
  expect(recorded()).toEqual([2]);
});

test.runIf(existsSync("/proc/self/fd"))("no descriptor is left open", () => {
  const { writer, write } = peerFolder();
  const before = readdirSync("/proc/self/fd").length;
  for (let index = 100; index > 0; index--) write([index]);
  writer.close();
  expect(readdirSync("/proc/self/fd").length).toBeLessThan(before + 50);
});

test("the file of 0.4.0 is read, and 0.4.0 cannot parse its successor", () => {
  const { folder, file, write } = peerFolder();
  const evidence = { version: 0, base: 0, index: 3, results: 7 };
  writeFileSync(file, checkedText({ format: 4, store: "store", evidence }));
  expect(readEvidence(folder, "store")).toEqual({ summed: evidence });
  write([1]);
  expect(() => JSON.parse(readFileSync(file, "utf8"))).toThrow(SyntaxError);
});
