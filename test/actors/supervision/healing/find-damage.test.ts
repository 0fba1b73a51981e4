import { readdirSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";
import { findDamage } from "../../../../src/actors/supervision/healing/find-damage.ts";
import { openForReading } from "../../../../src/storage/inspection/lmdb-reader.ts";
import { temporaryFolder } from "../../fixtures/cluster.ts";

test("a missing store is damage only if its directory is there", async () => {
  const directory = temporaryFolder();
  const find = () => findDamage("p1", join(directory, "p1"), new AbortController().signal);
  await expect(find()).rejects.toMatchObject({ code: "ERR_DIRECTORY_ABSENT" });
  writeFileSync(join(directory, "cluster.json"), "");
  expect(await find()).toMatchObject({ code: "ERR_STORAGE_CORRUPT" });
});

test("a reader does not bring back a folder that has just gone", async () => {
  const directory = temporaryFolder();
  await expect(openForReading(join(directory, "p1"))).rejects.toThrow();
  expect(readdirSync(directory)).toEqual([]);
});
