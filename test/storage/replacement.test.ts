import { afterEach, describe, expect, it } from "vitest";
import { EMPTY_SAVE } from "../../src/raft/effects.ts";
import { LmdbStore, MemoryDisk, MemoryStore, noGate } from "../../src/storage/index.ts";
import type { KeyedRecord } from "../../src/storage/tables/records.ts";
import { OPTIONS } from "./fixtures/options.ts";
import { temporaryFolder } from "./fixtures/stores.ts";

const cleanUp: (() => unknown)[] = [];
afterEach(async () => {
  for (const step of cleanUp.splice(0).reverse()) await step();
});

const stores = {
  "in memory": async () => MemoryStore.open({ ...OPTIONS, disk: new MemoryDisk() }),
  "on disk": async () => {
    const { path, remove } = temporaryFolder();
    cleanUp.push(remove);
    const store = await LmdbStore.open({ ...OPTIONS, path, durability: "disk", gate: noGate });
    cleanUp.push(() => store.close());
    return store;
  },
};

/** More records than a save removes, and more bytes than a commit of a new state has. */
function* recordsOf(name: string, count = 1_500): Generator<KeyedRecord> {
  for (let at = 0; at < count; at++)
    yield { key: `${name} ${String(at).padStart(5, "0")}`, value: Buffer.alloc(1_000) };
}

describe.each(Object.entries(stores))("a new state that is written in steps to a store %s", (_where, make) => {
  async function begin() {
    const store = await make();
    const change = (time: number, records: Iterable<KeyedRecord>) =>
      store.save(EMPTY_SAVE, { applied: { index: 1, time, version: 0 }, records: [...records] });
    const names = () => {
      const found = new Map<string, number>();
      for (let after = ""; ; ) {
        const page = store.machine.page({ from: after, to: "\uffff", limit: 1_000 });
        for (const { key } of page) found.set(key.slice(0, 3), (found.get(key.slice(0, 3)) ?? 0) + 1);
        const last = page.at(-1);
        if (last === undefined) return Object.fromEntries(found);
        after = `${last.key}\0`;
      }
    };
    change(1, recordsOf("old"));
    return { store, change, names };
  }

  it("leaves the old one in use until it is complete, and is not swept away by saves in between", async () => {
    const { store, change, names } = await begin();
    const replacement = store.machine.beginReplacement();
    replacement.add(recordsOf("new"));
    for (let time = 2; time < 30; time++) change(time, recordsOf("mid", time));
    while (store.sweep());
    expect(names()).toEqual({ old: 1_500, mid: 29 });
    replacement.add(recordsOf("end", 10));
    replacement.finish({ index: 1, time: 99, version: 0 });
    expect(names()).toEqual({ new: 1_500, end: 10 });
    while (store.sweep());
    expect(names()).toEqual({ new: 1_500, end: 10 });
  });
});

it("a new state that was abandoned, or displaced by another, is removed", () => {
  const disk = new MemoryDisk();
  const store = MemoryStore.open({ ...OPTIONS, disk });
  const first = store.machine.beginReplacement();
  first.add(recordsOf("first"));
  const second = store.machine.beginReplacement();
  second.add(recordsOf("second"));
  expect(() => first.add(recordsOf("first"))).toThrow("another one has begun");
  first.end();
  const left = () => new Set(disk.machineKeys({ from: "", to: "z", limit: 9_999 }).map((key) => key.slice(1, 4)));
  expect(left()).toEqual(new Set(["sec"]));
  second.end();
  while (store.sweep());
  expect(left()).toEqual(new Set());
});
