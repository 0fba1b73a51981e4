import { readFileSync, writeFileSync } from "node:fs";
import { expect, it, onTestFinished } from "vitest";
import { noGate } from "../../../src/storage/gate.ts";
import { openForReading } from "../../../src/storage/inspection/lmdb-reader.ts";
import { dataFile, prepareFolder } from "../../../src/storage/lmdb/lmdb-file.ts";
import { openEnvironment } from "../../../src/storage/lmdb/lmdb-records.ts";
import { sealMachineRecord } from "../../../src/storage/tables/codec.ts";
import { liveFields } from "../fixtures/live-bits.ts";
import { temporaryFolder } from "../fixtures/stores.ts";

it("the reader of backups refuses a page number that leads to an older copy of the right page", async () => {
  const { path, remove } = temporaryFolder();
  onTestFinished(remove);
  const file = dataFile(path);
  const firstChildAt = () => liveFields(file).get("machine branch child")?.[0]?.at as number;
  const put = (key: string, fill: string) =>
    ({ table: "machine", key, value: sealMachineRecord(key, Buffer.alloc(500, fill)) }) as const;

  prepareFolder(path);
  const records = await openEnvironment({ path, durability: "process", gate: noGate });
  records.commit(Array.from({ length: 20 }, (_, n) => put(`a${10 + n}`, "old")));
  const outdated = readFileSync(file).readUInt32LE(firstChildAt());
  records.commit([put("a10", "new")]);
  await records.close();
  const bytes = readFileSync(file);
  bytes.writeUInt32LE(outdated, firstChildAt());
  writeFileSync(file, bytes);

  const reader = await openForReading(path);
  try {
    expect(() => reader.get("machine", "a10")).toThrow("it is listed as free");
    expect(() => reader.page({ from: "a", to: "b", limit: 100 })).toThrow("it is listed as free");
  } finally {
    await reader.close();
  }
});
