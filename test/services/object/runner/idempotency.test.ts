import { expect, test } from "vitest";
import { RECEIPT_PREFIX } from "../../../../src/services/object/store/keys.ts";
import { openInMemory } from "../../../../src/tools/testing/memory/open-in-memory.ts";
import { Account } from "../fixtures/classes.ts";
import { MemoryCluster } from "../memory-cluster.ts";

const KEY = { idempotencyKey: "request 1" };

test("a repeated request gets the first result, until that expires", async () => {
  await using app = await openInMemory({ Account }, { idempotencyMs: 1_000 });
  const keyed = app.Account.get("a", KEY);
  expect(await Promise.all([keyed.add(5), keyed.add(5), app.Account.get("a").add(1), keyed.add(5)])).toEqual([
    5, 5, 6, 5,
  ]);
  await expect(keyed.add(6)).rejects.toMatchObject({ code: "ERR_IDEMPOTENCY_CONFLICT", outcome: "not-applied" });
  await app.clock.advance(1_000);
  expect(await keyed.add(5)).toBe(5);
  await app.clock.advance(1);
  expect(await keyed.add(5)).toBe(11);
});

test("a key belongs to one method of one object, and a failure does not use it up", async () => {
  await using app = await openInMemory({ Account });
  await expect(app.Account.get("a", KEY).transfer("b", 1)).rejects.toThrow("overdrawn");
  expect([await app.Account.get("a", KEY).add(5), await app.Account.get("b", KEY).add(7)]).toEqual([5, 7]);
  for (const _ of [1, 2]) expect(await app.Account.get("a", KEY).transfer("b", 1)).toBeUndefined();
  expect(await app.Account.get("b", KEY).total()).toBe(8);
});

test("executors that race with one key have one effect, and expired receipts are removed", async () => {
  const cluster = new MemoryCluster();
  const apps = await Promise.all([1, 2, 3].map(() => cluster.openMany({ Account })));
  const request = (key: number) => apps.map((app) => app.Account.get("a", { idempotencyKey: `${key}` }).add(1));
  const results = await Promise.all(Array.from({ length: 5 }, (_, key) => Promise.all(request(key))));
  expect(results).toEqual([1, 2, 3, 4, 5].map((total) => [total, total, total]));
  cluster.time += 60_001;
  await Promise.all(request(9));
  expect([...cluster.store.state.entries({ prefix: RECEIPT_PREFIX })]).toHaveLength(1);
  await cluster.store.stop();
});

test("purging an expired receipt spares the one that has replaced it", async () => {
  await using app = await openInMemory({ Account }, { idempotencyMs: 1_000 });
  const keyed = app.Account.get("a", KEY);
  await keyed.add(5);
  await app.clock.advance(1_001);
  expect([await keyed.add(5), await keyed.add(5)]).toEqual([10, 10]);
});

test("a retry may order its properties differently, and omit undefined arguments", async () => {
  class Orders {
    count = 0;
    place(_order: object, _note?: string) {
      return ++this.count;
    }
  }
  await using app = await openInMemory({ Orders });
  const { place } = app.Orders.get("a", KEY);
  expect([await place({ a: 1, b: { c: 2, d: 3 } }), await place({ b: { d: 3, c: 2 }, a: 1 }, undefined)]).toEqual([
    1, 1,
  ]);
  await expect(place({ a: 1, b: { c: 3, d: 2 } })).rejects.toMatchObject({ code: "ERR_IDEMPOTENCY_CONFLICT" });
});
