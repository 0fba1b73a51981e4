import { readFileSync, writeFileSync } from "node:fs";
import { open } from "node:fs/promises";
import { join } from "node:path";
import { gzipSync } from "node:zlib";
import { expect, test } from "vitest";
import { BRANCH, checksumOf, type Entry, LEAF, MAGIC } from "../../../../src/services/etcd/snapshot/bolt-format.ts";
import { BoltReader } from "../../../../src/services/etcd/snapshot/bolt-reader.ts";
import { withSource } from "../../../../src/services/etcd/snapshot/source.ts";
import { temporaryFolder } from "../../../actors/fixtures/cluster.ts";
import { boltFile, keyAt, manyKeys, withHash } from "./bolt-files.ts";

const PAGE = 4_096;

function fileOf(bytes: Uint8Array): string {
  const path = join(temporaryFolder(), "db");
  writeFileSync(path, bytes);
  return path;
}

async function entriesOf(path: string, bucket: string): Promise<string[][]> {
  const file = await open(path);
  try {
    const entries = BoltReader.open(file.fd, (await file.stat()).size)?.bucket(bucket) ?? [];
    return Array.from(entries, (entry) => entry.map(String));
  } finally {
    await file.close();
  }
}

/** Reads all of a file as a restore does. */
function readAll(path: string, onPart = () => {}): Promise<void> {
  return withSource(path, undefined, async ({ parts }) => {
    for await (const _ of parts) onPart();
  });
}

function pagesOf(bytes: Buffer): Buffer[] {
  const pages: Buffer[] = [];
  for (let at = 0; at < bytes.length; at += PAGE * (1 + bytes.readUInt32LE(at + 12))) pages.push(bytes.subarray(at));
  return pages;
}

test.each([
  [0, 8, 0],
  [1, 8, 20_000],
  [70_000, 8, 0],
  ...[2, 3, 4, 5, 6, 7, 8, 9, 33].map((count) => [count, 3_000, 2_000]),
])("%i entries with keys of %i and values of %i bytes are read as written", async (count, keyBytes, valueBytes) => {
  const texts = Array.from({ length: count }, (_, at) => [String(at).padStart(keyBytes, "0"), "v".repeat(valueBytes)]);
  const path = await boltFile({
    a: texts.map(([key = "", value = ""]): Entry => [Buffer.from(key), Buffer.from(value)]),
  });
  expect((await entriesOf(path, "a")).join()).toBe(texts.join());
  const branches = pagesOf(readFileSync(path)).filter((page) => page.readUInt16LE(8) === BRANCH);
  expect(branches.filter((page) => page.readUInt16LE(10) < 2)).toHaveLength(0);
});

/** A leaf with one entry. */
function leaf(number: number, key: string, value: Buffer): Buffer {
  const head = Buffer.alloc(32);
  head.writeUInt32LE(number);
  head.writeUInt16LE(LEAF, 8);
  head.writeUInt16LE(1, 10);
  for (const [at, word] of [16, key.length, value.length].entries()) head.writeUInt32LE(word, 20 + 4 * at);
  return Buffer.concat([head, Buffer.from(key), value]);
}

/** A database in which each meta page has an inline bucket of its own, whose value is its transaction. */
function twoTransactions(pageBytes: number, transactions: readonly number[]): Buffer {
  const bytes = Buffer.alloc(4 * pageBytes);
  for (const [at, transaction] of transactions.entries()) {
    const meta = bytes.subarray(at * pageBytes + 16);
    const fields = { 0: MAGIC, 4: 2, 8: pageBytes, 16: 2 + at, 40: 4, 48: transaction };
    for (const [offset, word] of Object.entries(fields)) meta.writeUInt32LE(word, Number(offset));
    meta.writeBigUInt64LE(checksumOf(meta), 56);
    const bucket = Buffer.concat([Buffer.alloc(16), leaf(0, "k", Buffer.from(String(transaction)))]);
    leaf(2 + at, "a", bucket).copy(bytes, (2 + at) * pageBytes);
  }
  return bytes;
}

test.each([1_024, 16_384, 65_536])("the later valid meta page counts, with pages of %i bytes", async (pageBytes) => {
  for (const [later, transactions] of [
    [8, 7],
    [7, 8],
  ].entries()) {
    const bytes = twoTransactions(pageBytes, transactions);
    expect(await entriesOf(fileOf(bytes), "a")).toEqual([["k", "8"]]);
    bytes[later * pageBytes + 25] = 0xff;
    expect(await entriesOf(fileOf(bytes), "a")).toEqual([["k", "7"]]);
    bytes[(1 - later) * pageBytes + 25] = 0xff;
    await expect(entriesOf(fileOf(bytes), "a")).rejects.toThrow("neither meta page is valid");
  }
});

test("a file that cannot be imported is named, with the cause", async () => {
  const path = await manyKeys(40);
  const snapshot = withHash(path);
  const changed = (change: (branch: Buffer, leaf: Buffer) => void) => {
    const bytes = readFileSync(path);
    const [branch, first] = [BRANCH, LEAF].map((kind) => pagesOf(bytes).find((page) => page.readUInt16LE(8) === kind));
    change(branch as Buffer, first as Buffer);
    return bytes;
  };
  const cases: [Uint8Array, string][] = [
    [Buffer.alloc(0), "it is empty"],
    [gzipSync(snapshot), "compressed with gzip"],
    [Buffer.alloc(32_768, 1), "neither a flotilla backup nor an etcd snapshot"],
    [readFileSync(await boltFile({ other: [] })), "not that of etcd"],
    [
      readFileSync(await boltFile({ authRoles: [[Buffer.alloc(1_200, "r"), Buffer.of()]], key: [], meta: [] })),
      "over 1199 bytes",
    ],
    [snapshot.subarray(0, 3 * PAGE), "truncated"],
    [snapshot.subarray(0, -1), "truncated"],
    [Buffer.from(snapshot).fill(1, 5 * PAGE + 500, 5 * PAGE + 501), "does not match the SHA-256"],
    [changed((branch) => branch.copy(branch, 24, 0, 8)), "is referenced twice"],
    [changed((branch) => branch.writeUInt32LE(1e6, 24)), "refers to page 1000000"],
    [changed((branch) => branch.fill(4, 24, 25).fill(3, 40, 41)), "not sorted"],
    [changed((_, first) => first.writeUInt32LE(1e9, 12)), "invalid header"],
    [changed((_, first) => first.writeUInt16LE(60_000, 10)), "too many elements"],
    [changed((_, first) => first.writeUInt32LE(1e9, 28)), "extends past the end"],
    [readFileSync(await boltFile({ key: [[keyAt(2), Buffer.of(10, 99)]], meta: [] })), "not a valid KeyValue"],
  ];
  await readAll(fileOf(snapshot));
  for (const [bytes, cause] of cases) {
    const file = fileOf(bytes);
    const error = await readAll(file).catch((thrown) => thrown);
    expect(error).toMatchObject({ code: "ERR_STORAGE_CORRUPT", message: expect.stringContaining(cause) });
    expect(error.message).toContain(file);
  }
});

test("no damage to a page's first bytes ends in an error of another kind", async () => {
  const whole = readFileSync(await manyKeys(5));
  const path = fileOf(whole);
  const codes = new Set<unknown>();
  for (let page = 3 * PAGE; page < whole.length; page += PAGE) {
    for (let at = page; at < page + 72; at++) {
      writeFileSync(path, Buffer.from(whole).fill(0xff, at, at + 1));
      await readAll(path).catch((error) => codes.add(error.code ?? error));
    }
  }
  expect([...codes]).toEqual(["ERR_STORAGE_CORRUPT"]);
});

test("a database that is written to while it is read is refused", async () => {
  const path = await manyKeys(5);
  const grow = () => writeFileSync(path, Buffer.alloc(PAGE), { flag: "a" });
  await expect(readAll(path, grow)).rejects.toThrow("changed while it was read");
});
