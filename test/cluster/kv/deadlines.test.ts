import { describe, expect, test } from "vitest";
import { KvClient } from "../../../src/cluster/kv/client.ts";
import { durableKeyValueMap, KeyValueMap } from "../../../src/index.ts";
import { simulateCluster } from "../../../src/tools/testing/index.ts";

describe.each([
  ["in memory", undefined],
  ["durable", durableKeyValueMap],
])("a client of the map %s", (_, machine) => {
  test("sees a key until its deadline, and never again when the clock is set back", async () => {
    await using cluster = await simulateCluster({ machine });
    const kv = new KvClient(cluster);
    for (const key of ["read", "scanned"]) await kv.put(key, "ada", { ttlMs: key === "read" ? 5_000 : 9_000 });
    const { expiresAt = 0 } = (await kv.get<string>("read")) ?? {};
    expect(expiresAt - cluster.clock.now()).toBeGreaterThan(4_000);
    await cluster.clock.advance(5_000);
    expect(await kv.get("read")).toBeUndefined();
    await cluster.clock.advance(4_000);
    expect(await Array.fromAsync(kv.scan())).toEqual([]);
    await cluster.faults.clock({ offsetMs: -60_000 });
    expect([await kv.get("read"), await kv.get("scanned")]).toEqual([undefined, undefined]);
  });

  test("counts concurrent increments, and hands a lock over with a higher version", async () => {
    await using cluster = await simulateCluster({ machine });
    const kv = new KvClient(cluster);
    const counts = await Promise.all(Array.from({ length: 100 }, () => kv.increment("hits", 1, { ttlMs: 1_000 })));
    expect(counts).toEqual(Array.from({ length: 100 }, (_, at) => at + 1));
    const take = () => kv.put("lock", "me", { version: 0, ttlMs: 1_000 });
    const { version } = await take();
    expect(await kv.expire("lock", 3_000, { version })).toBe(true);
    await cluster.clock.advance(2_000);
    expect([await take(), await kv.increment("hits")]).toEqual([{ ok: false, version }, 1]);
    await cluster.clock.advance(1_000);
    expect(await kv.expire("lock", null, { version })).toBe(false);
    expect((await take()).version).toBeGreaterThan(version);
  });

  test.each([1, 3])("shows each of %d watches an expiry once, although nobody writes", async (count) => {
    await using cluster = await simulateCluster({ machine });
    const kv = new KvClient(cluster);
    await kv.put("before", 1, { ttlMs: 3_000 });
    const watches = Array.from({ length: count }, () => kv.watch());
    const next = () => Promise.all(watches.map(async (watch) => (await watch.next()).value));
    expect(await next()).toMatchObject(watches.map(() => ({ key: "before", value: undefined, version: 0 })));
    await kv.put("after", 1, { ttlMs: 200 });
    const deadline = (await kv.get("after"))?.expiresAt ?? 0;
    expect(await next()).toMatchObject(watches.map(() => ({ key: "after", value: 1 })));
    expect(await next()).toMatchObject(watches.map(() => ({ key: "after", version: 0 })));
    expect(cluster.clock.now() - deadline).toBeLessThan(200);
  });
});

test("an invalid duration or amount is refused before it is sent", async () => {
  await using cluster = await simulateCluster();
  const kv = new KvClient(cluster);
  const calls = [0, -1, Number.NaN, Number.POSITIVE_INFINITY, "5" as never].flatMap((ttlMs) => [
    kv.put("k", 1, { ttlMs }),
    kv.expire("k", ttlMs),
    kv.txn([{ op: "increment", key: "k", by: 1, ttlMs }]),
  ]);
  for (const call of [...calls, kv.expire("k", undefined as never), kv.increment("k", 0.5)].map((one) =>
    one.catch((error) => error.code),
  )) {
    expect(await call).toBe("ERR_INVALID_COMMAND");
  }
});

test("a watch begins at its call", async () => {
  await using cluster = await simulateCluster();
  const kv = new KvClient(cluster);
  await kv.put("earlier", 1);
  const watch = kv.watch();
  await new KvClient(cluster).put("later", 2);
  await kv.put("last", 3);
  expect((await watch.next()).value?.key).toBe("later");
});

test("a selector that is present and undefined does not select all keys", async () => {
  await using cluster = await simulateCluster();
  const kv = new KvClient(cluster);
  const missing = undefined as never;
  const refusal = expect.objectContaining({ code: "ERR_INVALID_OPTION" });
  expect(() => kv.watch({ prefix: missing })).toThrow(refusal);
  expect(() => kv.watch({ key: missing })).toThrow(refusal);
  await expect(kv.scan({ prefix: missing }).next()).rejects.toEqual(refusal);
  await expect(cluster.query({ op: "keys", prefix: missing })).rejects.toEqual(refusal);
});

test("a transaction is refused if one of several writes has a condition of its own", async () => {
  await using cluster = await simulateCluster();
  const kv = new KvClient(cluster);
  const conditional = [
    { op: "set", key: "a", value: 1, version: 7 },
    { op: "cas", key: "a", value: 1, expected: 7 },
    { op: "expire", key: "a", ttlMs: 1, version: 7 },
  ] as const;
  const refusal = { code: "ERR_INVALID_COMMAND", message: expect.stringContaining("checks: [{ key: 'a'") };
  for (const write of conditional) {
    await expect(kv.txn([{ op: "put", key: "b", value: 1 }, write])).rejects.toMatchObject(refusal);
    expect((await kv.txn([{ op: "get", key: "b" }, write])).results[0]).toBeUndefined();
  }
});

test("a client refuses a machine that is no map, and serves one that extends or contains a map", async () => {
  class Seats {
    state = {};
    apply() {}
  }
  class Extending extends KeyValueMap {}
  class Containing {
    map = new KeyValueMap();
    apply = this.map.apply.bind(this.map);
    query = this.map.query.bind(this.map);
    snapshot = this.map.snapshot.bind(this.map);
    restore = this.map.restore.bind(this.map);
  }
  await using seats = await simulateCluster({ machine: Seats });
  expect(() => new KvClient(seats)).toThrow(expect.objectContaining({ code: "ERR_INVALID_OPTION" }));
  for (const machine of [Extending, Containing]) {
    await using cluster = await simulateCluster<never>({ machine: machine as never });
    expect(await new KvClient(cluster).increment("k")).toBe(1);
  }
});
