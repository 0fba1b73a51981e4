import { existsSync, readdirSync, rmdirSync } from "node:fs";
import { expect, test, vi } from "vitest";
import { writerFiles } from "../../../src/cluster/archive/writing/open-writers.ts";
import { makeFolder } from "../../../src/cluster/directory/peer-folders.ts";
import { emptyDirectories } from "../../actors/fixtures/directories.ts";

test("the folder of a new peer does not bring back a directory that has just disappeared", () => {
  const [directory] = emptyDirectories();
  expect(() => makeFolder(directory, "p4", () => rmdirSync(directory))).toThrow("ENOENT");
  expect(existsSync(directory)).toBe(false);
});

test("neither that folder nor the archive's history stays in a mount point", async () => {
  const [directory] = emptyDirectories();
  const confirm = vi.fn((): void => expect.unreachable("unmounted")).mockImplementationOnce(() => {});
  expect(() => makeFolder(directory, "p4", confirm)).toThrow("unmounted");
  await expect(writerFiles(async () => [directory]).save("text")).rejects.toMatchObject({ code: "ERR_STORAGE_FAILED" });
  expect(readdirSync(directory)).toEqual([]);
});
