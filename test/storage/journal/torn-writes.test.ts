import { readFileSync, writeFileSync } from "node:fs";
import { crc32 } from "node:zlib";
import { expect, it, onTestFinished } from "vitest";
import { planRun, readRuns } from "../../../src/storage/buffer/runs.ts";
import { BookmarkWriter, bookmarkFile, readBookmark } from "../../../src/storage/files/bookmark.ts";
import { MemoryDisk } from "../../../src/storage/index.ts";
import { decodeJournalRecord, encodeJournalRecord, ID_BYTES } from "../../../src/storage/journal/journal-format.ts";
import { sealChunk } from "../../../src/storage/tables/codec.ts";
import type { RecordWrite } from "../../../src/storage/tables/records.ts";
import { temporaryFolder } from "../fixtures/stores.ts";

it("a journal record is incomplete if an intact, older value of the same key is in the place of its own", () => {
  const [id, file] = [new Uint8Array(ID_BYTES).fill(1), new Uint8Array(16 << 10)];
  const chunk = (fill: string) => sealChunk(0, Buffer.alloc(4_000, fill), new Uint8Array());
  const record = encodeJournalRecord(file, 0, id, 1, [{ table: "snapshot", key: 0, value: chunk("new") }], false);
  const at = record?.long[0]?.at as number;
  file.set(chunk("old"), at);
  expect(decodeJournalRecord(file, 0, id)).toBeUndefined();
  file.set(chunk("new"), at);
  expect(decodeJournalRecord(file, 0, id)?.number).toBe(1);
});

it("an intact journal record for an unknown table is refused, and does not pass for the end of the journal", () => {
  const [id, file] = [new Uint8Array(ID_BYTES).fill(1), Buffer.alloc(4 << 10)];
  encodeJournalRecord(file, 0, id, 1, [{ table: "log", key: 1, value: new Uint8Array(1) }]);
  // The kind of the first write, and the checksum; journal-format.ts has the offsets.
  file.writeUInt8(7, 28);
  file.writeUInt32LE(crc32(file.subarray(4, file.readUInt32LE(4))));
  expect(() => decodeJournalRecord(file, 0, id)).toThrow(
    expect.objectContaining({ code: "ERR_STORAGE_CORRUPT", message: expect.stringContaining("unknown table") }),
  );
});

it("a run of the state that ends within its header is damaged", () => {
  const keys = Array.from({ length: 200 }, (_, at) => `a${at}`.padEnd(100, "k"));
  const writes: RecordWrite[] = [];
  planRun(writes, { number: 1, lap: 0, cursor: "", merged: [], keys, values: keys.map(() => undefined) });
  const disk = new MemoryDisk();
  disk.commit(writes.slice(0, 1));
  expect(() => [...readRuns(disk)]).toThrow(expect.objectContaining({ code: "ERR_STORAGE_CORRUPT" }));
  disk.commit(writes);
  expect([...readRuns(disk)]).toMatchObject([{ keys }]);
});

it("a damaged bookmark claims no progress, so it cannot condemn an intact store", () => {
  const { path, remove } = temporaryFolder();
  onTestFinished(remove);
  const none = readBookmark(path);
  const writer = new BookmarkWriter(path);
  writer.afterTransaction(7);
  writer.close();
  expect(readBookmark(path).transaction).toBe(7);
  const bytes = readFileSync(bookmarkFile(path));
  for (const at of bytes.keys()) {
    writeFileSync(
      bookmarkFile(path),
      bytes.map((byte, other) => (other === at ? byte ^ 16 : byte)),
    );
    expect(readBookmark(path)).toEqual(none);
  }
});
