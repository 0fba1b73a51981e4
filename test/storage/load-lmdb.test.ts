import { mkdtempSync, rmSync } from "node:fs";
import { createRequire } from "node:module";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { expect, onTestFinished, test } from "vitest";
import { loadLmdb } from "../../src/storage/lmdb/load-lmdb.ts";

test("other code in the thread can still use lmdb's default encoding, and its msgpackr", async () => {
  const path = mkdtempSync(join(tmpdir(), "flotilla-lmdb-"));
  onTestFinished(() => rmSync(path, { recursive: true }));
  const { open } = await loadLmdb();
  const table = open({ path, noSubdir: false });
  const value = { name: "a", at: new Date(1_000), sizes: [1, 2] };
  table.putSync("key", value);
  expect(table.get("key")).toEqual(value);
  await table.close();

  const { pack, unpack } = createRequire(createRequire(import.meta.url).resolve("lmdb"))("msgpackr");
  expect(unpack(pack(value))).toEqual(value);
});
