import { readFileSync, truncateSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { open } from "lmdb";
import { afterAll, beforeAll, expect, it, onTestFinished } from "vitest";
import { noGate } from "../../../src/storage/gate.ts";
import { checkPages } from "../../../src/storage/inspection/pages.ts";
import { CheckedTables } from "../../../src/storage/lmdb/checked-tables.ts";
import { dataFile, prepareFolder } from "../../../src/storage/lmdb/lmdb-file.ts";
import { openEnvironment } from "../../../src/storage/lmdb/lmdb-records.ts";
import { byBytes, type Meta, Page, parseMeta } from "../../../src/storage/lmdb/page-format.ts";
import { sealMachineRecord } from "../../../src/storage/tables/codec.ts";
import { type Field, liveFields } from "../fixtures/live-bits.ts";
import { temporaryFolder } from "../fixtures/stores.ts";

// Kinds of damage that random flips of single bits seldom or never produce. page-format.ts has the offsets.

const KEYS = ["a1", "a2", "a\ufffd"];
const folder = temporaryFolder();
let intact: Buffer;
let fields: Map<string, Field[]>;
let meta: Meta;

beforeAll(async () => {
  prepareFolder(folder.path);
  const records = await openEnvironment({ path: folder.path, durability: "process", gate: noGate });
  for (const key of KEYS) records.commit([{ table: "machine", key, value: sealMachineRecord(key, Buffer.from("v")) }]);
  await records.close();
  intact = readFileSync(dataFile(folder.path));
  fields = liveFields(dataFile(folder.path));
  const first = parseMeta(intact) as Meta;
  const second = parseMeta(intact.subarray(first.pageSize)) as Meta;
  meta = first.transaction > second.transaction ? first : second;
});
afterAll(() => folder.remove());

/** The offset of the last field of a kind, at a key that begins with `near`. */
function at(kind: string, near = ""): number {
  return (fields.get(kind)?.findLast((field) => field.near.startsWith(near)) ?? expect.unreachable(kind)).at;
}

const corrupt = (text: string) =>
  expect.objectContaining({ code: "ERR_STORAGE_CORRUPT", message: expect.stringContaining(text) });
const metaPage = () => meta.number * meta.pageSize;
const table = () => at("main leaf value", "machine");
const leaf = () => at("machine leaf header");

/** Reads the keys of the state from a copy of the file. */
function readAfter(damage: (bytes: Buffer) => unknown): string[] {
  const [file, bytes] = [join(folder.path, "copy"), Buffer.from(intact)];
  damage(bytes);
  writeFileSync(file, bytes);
  const tables = new CheckedTables(file);
  try {
    return tables.reader.page({ from: "a", to: "b", limit: 9 }).map(({ key }) => key);
  } finally {
    tables.close();
  }
}

it("the intact file is read", () => expect(readAfter(() => {})).toEqual(KEYS));

it.each<[string, (bytes: Buffer) => unknown, string]>([
  ["a meta page with the number of the other", (bytes) => bytes.writeUInt8(1), "meta page 0 is broken"],
  ["a last page beyond any file", (bytes) => bytes.writeUInt8(0x40, metaPage() + 147), "meta page"],
  ["another order for the table of tables", (bytes) => bytes.writeUInt8(2, metaPage() + 100), "table of tables"],
  ["a table that has lost its root", (bytes) => bytes.fill(0xff, table() + 40, table() + 48), "is broken"],
  ["a leaf in the place of a branch", (bytes) => bytes.writeUInt16LE(2, table() + 6), "at the wrong level"],
  ["a leaf without records", (bytes) => bytes.writeUInt16LE(0, leaf() + 20), "it is empty"],
  ["free space that begins within a slot", (bytes) => bytes.writeUInt16LE(7, leaf() + 20), "its free space"],
  ["free space that ends beyond its page", (bytes) => bytes.writeUInt16LE(0xfffe, leaf() + 22), "its free space"],
  [
    "a lone surrogate in the place of U+FFFD",
    (bytes) => bytes.writeUInt8(0xed, at("machine leaf key") + 1),
    "lone surrogate",
  ],
  [
    "a free list of an earlier transaction",
    (bytes) => bytes.writeUInt8(meta.transaction - 1, at("free leaf header") + 8),
    "is outdated",
  ],
  ["a free list that is longer than its record", (bytes) => bytes.writeUInt8(200, at("free leaf value")), "too short"],
  ["a meta page among the free ones", (bytes) => bytes.writeBigInt64LE(1n, at("free leaf value") + 8), "from 1 on"],
])("%s is reported", (_, damage, text) => {
  expect(() => readAfter(damage)).toThrow(corrupt(text));
});

/** What the verification of all pages finds in a copy of the file. */
function problemsAfter(damage: (bytes: Buffer) => unknown, file = intact): readonly string[] {
  const { path, remove } = temporaryFolder();
  onTestFinished(remove);
  const bytes = Buffer.from(file);
  damage(bytes);
  writeFileSync(dataFile(path), bytes);
  const walk = checkPages(path, "all");
  for (let step = walk.next(); ; step = walk.next()) if (step.done) return step.value.problems;
}

it("the intact file passes verification", () => expect(problemsAfter(() => {})).toEqual([]));

it.each<[string, (bytes: Buffer) => unknown, string]>([
  ["a first meta page with another number", (bytes) => bytes.writeUInt8(1), "the wrong numbers"],
  ["a second meta page with another number", (bytes) => bytes.writeUInt8(0, meta.pageSize), "the wrong numbers"],
  ["a last page beyond any file", (bytes) => bytes.writeUInt8(0x40, metaPage() + 149), "a meta page claims"],
  ["a second meta page of zeros", (bytes) => bytes.fill(0, meta.pageSize, 2 * meta.pageSize), "not those of an LMDB"],
  [
    "a free list of transaction 0",
    (bytes) => bytes.writeUInt8(0, fields.get("free leaf key")?.[0]?.at),
    "is of no transaction",
  ],
  ["a table with another order", (bytes) => bytes.writeUInt8(2, table() + 4), "has the flags 2"],
  [
    "a table that has lost its root",
    (bytes) => bytes.fill(0xff, table() + 40, table() + 48),
    "is empty, but has a depth",
  ],
  ["a table without levels", (bytes) => bytes.writeUInt16LE(0, table() + 6), "an impossible depth of 0"],
  ["a table with too many levels", (bytes) => bytes.writeUInt16LE(33, table() + 6), "an impossible depth of 33"],
  [
    "two tables with one root",
    (bytes) => bytes.copy(bytes, at("main leaf value", "log"), table(), table() + 48),
    "is used twice",
  ],
  ["a free list that is longer than its record", (bytes) => bytes.writeUInt8(200, at("free leaf value")), "too short"],
  [
    "a page in use among the free ones",
    (bytes) => bytes.copy(bytes, at("free leaf value") + 8, table() + 40, table() + 48),
    "is in use, and listed as free",
  ],
])("%s fails verification", (_, damage, text) => {
  expect(problemsAfter(damage)).toContainEqual(expect.stringContaining(text));
});

it("the pages of a long value among the tables are verified", async () => {
  const { path, remove } = temporaryFolder();
  onTestFinished(remove);
  writeFileSync(dataFile(path), intact);
  const value = Buffer.alloc(50_000, "long");
  const root = open({ path, encoding: "binary", noSubdir: false, overlappingSync: false });
  root.putSync("other", value);
  await root.close();
  const file = readFileSync(dataFile(path));
  expect(problemsAfter(() => {}, file)).toEqual([]);
  const header = file.indexOf(value) - 24;
  expect(problemsAfter((bytes) => bytes.fill(0, header, header + 8), file)).toEqual([
    expect.stringContaining("its header is wrong"),
  ]);
});

it("a branch with one child has no key that could lie outside its parent's separators", () => {
  const bytes = Buffer.alloc(meta.pageSize);
  const upper = meta.pageSize - 24 - 8;
  for (const [word, value] of [1, 2, upper, upper].entries()) bytes.writeUInt16LE(value, 18 + 2 * word);
  const branch = Page.parse(bytes, meta.pageSize, 0) as Page;
  const start = leaf() - (leaf() % meta.pageSize);
  const separators = Page.parse(intact.subarray(start, start + meta.pageSize), meta.pageSize, start / meta.pageSize);
  const parent = { page: separators as Page, index: 1, parent: undefined };
  expect(branch.problemBelow(parent, { ...meta.main, depth: 3 }, meta.transaction, byBytes)).toBeUndefined();
});

it("a read with a limit of 0 finds nothing", () => {
  const tables = new CheckedTables(dataFile(folder.path));
  onTestFinished(() => tables.close());
  const range = { from: "a", to: "b", limit: 0 };
  expect([tables.reader.page(range), tables.reader.machineKeys(range)]).toEqual([[], []]);
});

it("a commit that has not reached the file is reported", () => {
  const tables = new CheckedTables(dataFile(folder.path));
  onTestFinished(() => tables.close());
  const committed = meta.transaction + 1;
  expect(() => tables.advance(committed)).toThrow(corrupt(`it lacks transaction ${committed}`));
});

it("a long value is reported if the file is cut within it while it is open", async () => {
  const { path, remove } = temporaryFolder();
  onTestFinished(remove);
  prepareFolder(path);
  const value = sealMachineRecord("a", Buffer.alloc(50_000, "long"));
  const records = await openEnvironment({ path, durability: "process", gate: noGate });
  records.commit([{ table: "machine", key: "a", value }]);
  await records.close();
  const tables = new CheckedTables(dataFile(path));
  onTestFinished(() => tables.close());
  const read = () => tables.reader.get("machine", "a");
  expect(read()).toHaveLength(value.length);
  truncateSync(dataFile(path), readFileSync(dataFile(path)).indexOf(value) + 10_000);
  expect(read).toThrow(corrupt("it is truncated"));
});

it("an intact branch in the place of the table of tables is reported", async () => {
  const { path, remove } = temporaryFolder();
  onTestFinished(remove);
  prepareFolder(path);
  const records = await openEnvironment({ path, durability: "process", gate: noGate });
  const keys = Array.from({ length: 100 }, (_, n) => `a${n}`);
  records.commit(keys.map((key) => ({ table: "machine", key, value: sealMachineRecord(key, Buffer.alloc(500)) })));
  await records.close();
  const [file, bytes] = [dataFile(path), readFileSync(dataFile(path))];
  const entries = liveFields(file).get("main leaf value") ?? [];
  const tree = entries.findLast(({ near }) => near.startsWith("machine"))?.at as number;
  for (const page of [0, meta.pageSize]) bytes.copy(bytes, page + 96, tree, tree + 48);
  writeFileSync(file, bytes);
  const read = () => {
    const tables = new CheckedTables(file);
    onTestFinished(() => tables.close());
    return tables.reader.get("machine", "a1");
  };
  expect(read).toThrow(corrupt("the table of tables is not that of transaction"));
});
