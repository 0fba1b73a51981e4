import { statSync } from "node:fs";
import { join } from "node:path";
import { expect, it, onTestFinished } from "vitest";
import { LmdbStore, noGate } from "../../../src/storage/index.ts";
import { isFlushInDoubt } from "../../../src/storage/lmdb/flush.ts";
import type { Durability } from "../../../src/storage/store.ts";
import { appendSingles, lastBatch } from "../fixtures/batches.ts";
import { watchHandles } from "../fixtures/failing-flush.ts";
import { OPTIONS } from "../fixtures/options.ts";
import { temporaryFolder } from "../fixtures/stores.ts";

function storeIn(path: string, durability: Durability, born: boolean): Promise<LmdbStore> {
  return LmdbStore.open({ ...OPTIONS, path, durability, born, gate: noGate });
}

function newFolder(): string {
  const folder = temporaryFolder();
  onTestFinished(() => folder.remove());
  return join(folder.path, "peer");
}

it("a store with durability `process` flushes when it is closed, and writes nothing twice", async () => {
  const path = newFolder();
  const handles = await watchHandles();
  for (const born of [false, true]) {
    const store = await storeIn(path, "process", born);
    appendSingles(store, lastBatch(store, store.state.lastIndex), 3);
    await store.close();
    expect(isFlushInDoubt(path)).toBe(false);
  }
  expect(handles.takeWritten()).toBe(0);
});

it.each(["disk", "process"] as const)(
  "after a failed flush, a store is written again completely before it is used, with durability %o",
  async (durability) => {
    const path = newFolder();
    const handles = await watchHandles();
    const store = await storeIn(path, "process", false);
    appendSingles(store, lastBatch(store, 1), 3);
    handles.failNextFlush();
    await expect(store.close()).rejects.toMatchObject({ code: "EIO" });
    expect(isFlushInDoubt(path)).toBe(true);
    // The flush may fail several times.
    const again = await storeIn(path, "process", true);
    handles.failNextFlush();
    await expect(again.close()).rejects.toMatchObject({ code: "EIO" });
    handles.takeWritten();
    const { size } = statSync(join(path, "data.mdb"));
    const last = await storeIn(path, durability, true);
    expect(last.state.lastIndex).toBe(4);
    expect(handles.takeWritten()).toBe(durability === "disk" ? size : 0);
    await last.close();
    expect(handles.takeWritten()).toBe(durability === "disk" ? 0 : statSync(join(path, "data.mdb")).size);
    expect(isFlushInDoubt(path)).toBe(false);
  },
);
