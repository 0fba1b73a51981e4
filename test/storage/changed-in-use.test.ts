import { statSync, truncateSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { expect, it, onTestFinished, vi } from "vitest";
import { EMPTY_SAVE } from "../../src/raft/effects.ts";
import { LmdbStore, noGate } from "../../src/storage/index.ts";
import { performance } from "../../src/timers.ts";
import { OPTIONS } from "./fixtures/options.ts";
import { temporaryFolder } from "./fixtures/stores.ts";

// These changes keep the file's inode. lost-files.slow.test.ts has those that do not.

it.each<[string, string, (file: string) => void]>([
  ["journal", "truncated", (file) => truncateSync(file, statSync(file).size >> 1)],
  ["data.mdb", "overwritten", (file) => writeFileSync(file, new Uint8Array(100), { flag: "r+" })],
])("saves fail soon after %s was %s", async (name, how, change) => {
  const { path, remove } = temporaryFolder();
  const store = await LmdbStore.open({ ...OPTIONS, path, durability: "disk", gate: noGate });
  onTestFinished(async () => {
    vi.restoreAllMocks();
    // Closing moves the journal into the tables, which fails if they are damaged.
    await store.close().catch(() => {});
    remove();
  });
  let now = performance.now();
  vi.spyOn(performance, "now").mockImplementation(() => now);
  const saveLater = () => {
    now += 500;
    store.save({ ...EMPTY_SAVE, hardState: { currentTerm: 5, votedFor: undefined } });
  };
  saveLater();
  change(join(path, name));
  const lost = { code: "ERR_STORAGE_LOST", message: expect.stringContaining(`${name} was ${how}`) };
  expect(saveLater).toThrow(expect.objectContaining(lost));
});
