import { cpSync, rmSync } from "node:fs";
import { join } from "node:path";
import { afterAll, beforeAll, describe, expect, it } from "vitest";
import { noGate } from "../../../src/storage/gate.ts";
import { dataFile, prepareFolder } from "../../../src/storage/lmdb/lmdb-file.ts";
import { openEnvironment, type TableRecords } from "../../../src/storage/lmdb/lmdb-records.ts";
import { sealMachineRecord, unsealMachineRecord } from "../../../src/storage/tables/codec.ts";
import type { RecordWrite } from "../../../src/storage/tables/records.ts";
import { flipBit, liveFields } from "../fixtures/live-bits.ts";
import { temporaryFolder } from "../fixtures/stores.ts";
import { withTables } from "../fixtures/tables.ts";

/** These fit in one leaf. */
const KEYS = Array.from({ length: 12 }, (_, n) => `a${String(10 + n)}`);

function put(key: string, value: string): RecordWrite {
  return { table: "machine", key, value: sealMachineRecord(key, Buffer.from(value)) };
}

describe("a commit to a leaf with a key that is out of order", () => {
  const folder = temporaryFolder();
  const original = join(folder.path, "original");
  const path = join(folder.path, "copy");
  const openAt = (at: string) => openEnvironment({ path: at, durability: "process", gate: noGate });

  beforeAll(async () => {
    prepareFolder(original);
    const records = await openAt(original);
    records.commit(KEYS.map((key) => put(key, "old")));
    await records.close();
  });
  afterAll(() => folder.remove());

  /** Opens a copy in which a key sorts last (bit 1 of its letter) or first (bit 0). */
  async function withDamage(index: number, bit: number, use: (records: TableRecords) => void): Promise<void> {
    rmSync(path, { recursive: true, force: true });
    cpSync(original, path, { recursive: true });
    flipBit(dataFile(path), liveFields(dataFile(path)).get("machine leaf key")?.[index]?.at as number, bit);
    const records = await openAt(path);
    try {
      use(records);
    } finally {
      await records.close();
    }
  }

  it.each([0, 1])("replaces a value or is refused, and never stores its key twice (bit %i)", async (bit) => {
    const outcomes = new Set<string>();
    for (const index of KEYS.keys()) {
      await withDamage(index, bit, (records) => {
        for (const key of KEYS) {
          try {
            records.commit([put(key, "newer")]);
          } catch (error) {
            expect(error).toMatchObject({ code: "ERR_STORAGE_CORRUPT" });
            outcomes.add("refused");
            continue;
          }
          const value = unsealMachineRecord(key, records.get("machine", key) as Uint8Array);
          expect(Buffer.from(value as Uint8Array).toString()).toBe("newer");
          outcomes.add("replaced");
        }
      });
      expect(await withTables(path, ({ machine }) => machine.getKeysCount())).toBe(KEYS.length);
    }
    expect(outcomes).toEqual(new Set(["refused", "replaced"]));
  });

  it.each([
    ["adds a key", [put("a10+", "new")]],
    ["removes a key", [{ table: "machine", key: "a10", value: undefined } as const]],
    ["can split the leaf", KEYS.slice(0, 5).map((key) => put(key, "x".repeat(1_000)))],
  ])("is refused if it %s, however far from the damage", (_, writes) =>
    withDamage(10, 0, (records) => expect(() => records.commit(writes)).toThrow("its key 10 is out of order")),
  );
});
