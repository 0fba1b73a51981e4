import { expect, test } from "vitest";
import { parseOptions } from "../../../src/cluster/options/supervisor-options.ts";
import { open, replicate } from "../../../src/index.ts";
import { parseObjectOptions } from "../../../src/services/object/serving/options.ts";

test.each([
  ["logCacheBytes", parseOptions, 16 << 20],
  ["objectCacheBytes", parseObjectOptions, 64 << 20],
] as const)("cacheBytes is another name for %s", (name, parse, byDefault) => {
  expect(parse({}).cacheBytes).toBe(byDefault);
  for (const options of [{ [name]: 0 }, { cacheBytes: 0 }, { [name]: 0, cacheBytes: 0 }]) {
    expect(parse(options)).toMatchObject({ cacheBytes: 0 });
    expect(parse(options)).not.toHaveProperty(name);
  }
  expect(() => parse({ [name]: -1 })).toThrow(`${name}: expected`);
  expect(() => parse({ [name]: 1, cacheBytes: 2 })).toThrow(
    `cacheBytes: expected no value, since here it is another name for ${name}, which is 1, got 2`,
  );
});

test.each([
  [{ objectCacheBytes: 0, logCacheBytes: 1 << 20 }, true],
  [{ cacheBytes: 0, logCacheBytes: 1 << 20 }, true],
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

test("replicate has only a log cache", async () => {
  await expect(replicate(class {}, { cacheBytes: 1, logCacheBytes: 2 })).rejects.toThrow("name for logCacheBytes");
  await expect(replicate(class {}, { objectCacheBytes: 1 } as never)).rejects.toThrow("objectCacheBytes: no such");
});
