import { expect, onTestFinished, test, vi } from "vitest";
import { parseOptions } from "../../../src/cluster/options/supervisor-options.ts";
import { open, replicate, Supervisor } from "../../../src/index.ts";
import { parseObjectOptions } from "../../../src/services/object/serving/options.ts";
import { LargeState } from "../../../src/services/object/state/large-state.ts";
import { openInMemory } from "../../../src/tools/testing/memory/open-in-memory.ts";

test.each([
  ["logCacheBytes", parseOptions, 16 << 20],
  ["objectCacheBytes", parseObjectOptions, 64 << 20],
] as const)("%s sets the size of its cache", (name, parse, byDefault) => {
  expect(parse({}).cacheBytes).toBe(byDefault);
  expect(parse({ [name]: 0 }).cacheBytes).toBe(0);
  expect(() => parse({ [name]: -1 })).toThrow(`${name}: expected`);
});

test.each([
  [{ objectCacheBytes: 0, logCacheBytes: 1 << 20 }, true],
  [{ logCacheBytes: 0 }, false],
])("open with %o evicts objects: %s", async (options, isEvicted) => {
  let loads = 0;
  class Counter {
    count = 0;
    constructor() {
      loads++;
    }
    add() {
      this.count++;
    }
  }
  await using app = await open({ Counter }, { peers: 1, ...options });
  for (const id of "abcd") await app.Counter.get(id).add();
  const before = loads;
  await app.Counter.get("a").add();
  expect(loads > before).toBe(isEvicted);
});

test.each([
  [1 << 20, true],
  [4 << 20, false],
])("the blocks of long arrays evict no object from a cache of %i bytes", async (objectCacheBytes, areDropped) => {
  let loads = 0;
  class List {
    items: object[] = [];
    constructor() {
      loads++;
    }
    add(count: number) {
      for (let id = 0; id < count; id++) this.items.push({ id, isDone: false });
    }
  }
  const drop = vi.spyOn(LargeState.prototype, "dropBlocks");
  onTestFinished(() => drop.mockRestore());
  await using app = await openInMemory({ List }, { objectCacheBytes });
  const addToAll = async (count: number) => {
    for (const id of "abcdefgh") await app.List.get(id).add(count);
  };
  await addToAll(1_000);
  await addToAll(1);
  const before = loads;
  await addToAll(1);
  await addToAll(1);
  expect([loads, drop.mock.calls.length > 0]).toEqual([before, areDropped]);
});

test.each<[string, string, (options: never) => Promise<unknown>]>([
  ["Supervisor.start", "logCacheBytes", (options) => Supervisor.start(options)],
  ["replicate", "logCacheBytes", (options) => replicate(class {}, options)],
  ["open", "logCacheBytes or objectCacheBytes", (options) => open({}, options)],
  ["openInMemory", "objectCacheBytes", (options) => openInMemory({}, options)],
])("%s refuses cacheBytes, and names %s", async (_, name, start) => {
  await expect(start({ cacheBytes: 1 } as never)).rejects.toThrow(`cacheBytes: no such option: did you mean ${name}?`);
});

test("replicate has only a log cache", async () => {
  await expect(replicate(class {}, { objectCacheBytes: 1 } as never)).rejects.toThrow("objectCacheBytes: no such");
});
