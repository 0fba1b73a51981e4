import { readdirSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { describe, expect, it, onTestFinished, vi } from "vitest";
import { EMPTY_SAVE } from "../../src/raft/effects.ts";
import { type Durability, LmdbStore, noGate } from "../../src/storage/index.ts";
import { JournalFile } from "../../src/storage/journal/journal-file.ts";
import { CheckedTables } from "../../src/storage/lmdb/checked-tables.ts";
import { appendSingles, batchAfter, lastBatch, saveBatches } from "./fixtures/batches.ts";
import { OPTIONS } from "./fixtures/options.ts";
import { temporaryFolder } from "./fixtures/stores.ts";

const FENCED = expect.objectContaining({ code: "ERR_STORAGE_LOST", message: expect.stringContaining("opened again") });

function folder() {
  const { path, remove } = temporaryFolder();
  const stores: LmdbStore[] = [];
  onTestFinished(async () => {
    vi.restoreAllMocks();
    for (const store of stores) await store.close();
    remove();
  });
  return {
    path,
    async open(durability: Durability, isSoleWriter = false) {
      const store = await LmdbStore.open({ ...OPTIONS, path, durability, gate: noGate, isSoleWriter });
      stores.push(store);
      return store;
    },
    content: () =>
      readdirSync(path)
        .filter((name) => name !== "lock.mdb")
        .map((name) => [name, readFileSync(join(path, name), "latin1")]),
  };
}

describe.each<[Durability, Durability]>([
  ["disk", "disk"],
  ["disk", "process"],
  ["process", "disk"],
  ["process", "process"],
])("a store with durability %s that is opened again with %s", (earlier, later) => {
  it.each<[string, (store: LmdbStore, last: ReturnType<typeof lastBatch>) => void]>([
    ["a short save", (store, last) => saveBatches(store, batchAfter(last))],
    ["a long save", (store, last) => saveBatches(store, batchAfter(last, { data: "x".repeat(50_000) }))],
    ["an empty save", (store) => store.save(EMPTY_SAVE)],
    ["a new state", (store) => store.machine.replace([], { index: 1, time: 0, version: 1 })],
  ])("refuses %s, and writes nothing", async (_, write) => {
    const { open, content } = folder();
    const first = await open(earlier);
    const last = appendSingles(first, lastBatch(first, 1), 2);
    const second = await open(later);
    appendSingles(second, last, 3, 2);
    const before = content();
    expect(() => write(first, last)).toThrow(FENCED);
    await first.close();
    expect(content()).toEqual(before);
    await second.close();
    expect((await open(later)).state.lastIndex).toBe(6);
  });
});

it("a save during which the store is opened again is not acknowledged", async () => {
  const store = await folder().open("disk");
  vi.spyOn(JournalFile.prototype, "write").mockImplementation(() => {
    vi.spyOn(CheckedTables.prototype, "isSuperseded").mockReturnValue(true);
  });
  expect(() => appendSingles(store, lastBatch(store, 1), 1)).toThrow(FENCED);
});

it("a save just before the later open's first commit is kept", async () => {
  const { open } = folder();
  const first = await open("disk");
  const last = lastBatch(first, 1);
  const { checkBefore } = CheckedTables.prototype;
  vi.spyOn(CheckedTables.prototype, "checkBefore").mockImplementationOnce(function (this: CheckedTables, ...all) {
    appendSingles(first, last, 1);
    checkBefore.apply(this, all);
  });
  expect((await open("disk")).state.lastIndex).toBe(2);
});

it("the saves of a sole writer do not look for a later one", async () => {
  const store = await folder().open("disk", true);
  const looks = vi.spyOn(CheckedTables.prototype, "isSuperseded");
  appendSingles(store, lastBatch(store, 1), 2);
  expect(looks).not.toHaveBeenCalled();
});

it.each<[Durability, boolean]>([
  ["disk", false],
  ["disk", true],
  ["process", false],
])("an opening that is refused leaves the running store alone (%s, reopened: %s)", async (durability, isReopened) => {
  const { path, open } = folder();
  if (isReopened) await (await open(durability)).close();
  const store = await open(durability);
  let last = appendSingles(store, lastBatch(store, 1), 1);
  for (const wrong of [{ identity: { ...OPTIONS.identity, peer: "other" } }, { configuration: { voters: ["x"] } }]) {
    await expect(LmdbStore.open({ ...OPTIONS, path, durability, gate: noGate, ...wrong })).rejects.toThrow();
    last = appendSingles(store, last, 1);
  }
  await store.close();
  expect((await open(durability)).state.lastIndex).toBe(4);
});
