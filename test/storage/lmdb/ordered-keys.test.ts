import { open } from "lmdb";
import { describe, expect, it } from "vitest";
import { orderedBytes, orderedNumber } from "../../../src/storage/lmdb/ordered-keys.ts";
import { temporaryFolder } from "../fixtures/stores.ts";
import { withTables } from "../fixtures/tables.ts";

describe("ordered keys", () => {
  it("are the bytes that lmdb writes", async () => {
    const powers = Array.from({ length: 53 }, (_, bits) => 2 ** bits);
    const numbers = [0, ...powers.flatMap((high) => powers.filter((low) => low <= high).map((low) => 2 * high - low))];
    const keys = [...[...new Set(numbers)].sort((a, b) => a - b), "configuration", "configurations", "log"];
    const folder = temporaryFolder();
    try {
      await withTables(folder.path, ({ meta }) => {
        meta.transactionSync(() => {
          for (const key of keys) meta.putSync(key, new Uint8Array());
        });
      });
      expect(await rawKeys(folder.path)).toEqual(keys.map((key) => orderedBytes(key).toString("hex")));
    } finally {
      folder.remove();
    }
    expect(numbers.map((key) => orderedNumber(orderedBytes(key)))).toEqual(numbers);
  });

  it("decode to no number unless they are exact", () => {
    for (const hex of ["", "13ff", "13ff00000000", "03ff0000", "6c6f6700", "17ff8000"]) {
      expect(orderedNumber(Buffer.from(hex, "hex")), hex).toBeUndefined();
    }
  });
});

async function rawKeys(path: string): Promise<string[]> {
  const root = open({ path, noSubdir: false, readOnly: true });
  try {
    const table = root.openDB<unknown, Uint8Array>({ name: "meta", keyEncoding: "binary" });
    return Array.from(table.getKeys(), (key) => Buffer.from(key).toString("hex"));
  } finally {
    await root.close();
  }
}
