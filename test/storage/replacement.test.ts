import { expect, test } from "vitest";
import { EMPTY_SAVE } from "../../src/raft/effects.ts";
import { MemoryDisk, MemoryStore } from "../../src/storage/memory.ts";

test("a store's first saved state does not make it sweep a replacement that is in progress", () => {
  const identity = { cluster: "c", peer: "a", store: "s" };
  const store = MemoryStore.open({ disk: new MemoryDisk(), identity, configuration: { voters: ["a"] }, born: false });
  const replacement = store.machine.beginReplacement();
  // Long enough to be written at once.
  replacement.add([{ key: "new", value: new Uint8Array(2 << 20) }]);
  store.save(EMPTY_SAVE, { applied: { index: 1, time: 0, version: 0 }, records: [] });
  while (store.sweep());
  replacement.finish({ index: 9, time: 0, version: 0 });
  expect(store.machine.get("new")?.length).toBe(2 << 20);
});
