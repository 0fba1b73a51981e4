import { expect, test } from "vitest";
import FencedLock from "../../../examples/fenced-lock.ts";
import JobQueue from "../../../examples/job-queue.ts";
import RateLimiter from "../../../examples/rate-limiter.ts";
import { Contracted, Expanded, Original, Reverted } from "../../../examples/rename-field.ts";
import ShoppingCart from "../../../examples/shopping-cart.ts";
import { openInMemory } from "../../../src/tools/testing/memory/open-in-memory.ts";
import { MemoryCluster } from "./memory-cluster.ts";

test("the rate limiter allows ten at once and one more each second, and forgets idle clients", async () => {
  await using app = await openInMemory({ RateLimiter });
  const take = (count: number) => Promise.all(Array.from({ length: count }, () => app.RateLimiter.get("ann").take()));
  expect(await take(12)).toEqual([...new Array(10).fill(0), 1_000, 1_000]);
  expect(await app.RateLimiter.get("bob").take()).toBe(0);
  await app.clock.advance(400);
  expect(await take(1)).toEqual([600]);
  await app.clock.advance(600);
  expect(await take(2)).toEqual([0, 1_000]);
  expect((await app.RateLimiter.list()).ids).toEqual(["ann"]);
  await app.clock.advance(10_000);
  expect((await app.RateLimiter.list()).ids).toEqual([]);
});

test("the job queue gives a job to another worker when a lease has ended", async () => {
  await using app = await openInMemory({ JobQueue });
  const queue = app.JobQueue.get("laundry");
  expect([await queue.add("wash"), await queue.add("dry", 500)]).toEqual([1, 2]);
  const washing = { id: 1, task: "wash", attempt: 1 };
  expect([await queue.take(100), await queue.take(100)]).toEqual([washing, undefined]);
  await app.clock.advance(100);
  const again = { ...washing, attempt: 2 };
  expect([await queue.take(100), await queue.finish(washing), await queue.finish(again)]).toEqual([again, false, true]);
  await app.clock.advance(400);
  expect([await queue.take(100), await queue.take(100)]).toMatchObject([{ task: "dry" }, undefined]);
});

test("the lock has a greater token for each holder", async () => {
  await using app = await openInMemory({ FencedLock });
  const lock = app.FencedLock.get("door");
  expect([await lock.acquire(100), await lock.acquire(100)]).toEqual([1, undefined]);
  await app.clock.advance(90);
  expect(await lock.renew(1, 100)).toBe(true);
  await app.clock.advance(99);
  expect(await lock.acquire(100)).toBeUndefined();
  await app.clock.advance(1);
  expect([await lock.acquire(100), await lock.renew(1, 100), await lock.release(1)]).toEqual([2, false, false]);
  expect([await lock.release(2), await lock.acquire(1)]).toEqual([true, 3]);
});

test("the shop sells a whole cart or nothing", async () => {
  const { object: shop } = await new MemoryCluster().open(ShoppingCart);
  await shop.deliver("apple", 3);
  await shop.deliver("pear", 1);
  await shop.add("ann", "apple", 2);
  await shop.add("ann", "pear", 2);
  await expect(shop.checkOut("ann")).rejects.toThrow("there are only 1 of pear");
  await shop.add("bob", "apple", 3);
  expect(await shop.show("bob")).toEqual(new Map([["apple", 3]]));
  await shop.checkOut("bob");
  expect(await shop.show("bob")).toEqual(new Map());
  await expect(shop.checkOut("ann")).rejects.toThrow("there are only 0 of apple");
});

test("a field is renamed in two releases, each of which serves beside the one before it", async () => {
  const cluster = new MemoryCluster();
  const original = (await cluster.openMany({ Order: Original })).Order;
  await original.get("idle").add(7);
  const expanded = (await cluster.openMany({ Order: Expanded })).Order;
  for (const orders of [original, expanded, original, expanded]) await orders.get("1").add(1);
  expect([await original.get("1").due(), await expanded.get("1").due()]).toEqual([4, 4]);
  await original.get("1").add(1);
  expect(await expanded.migrateAll()).toMatchObject({ failed: [] });

  const contracted = (await cluster.openMany({ Order: Contracted })).Order;
  for (const id of ["1", "new"]) {
    for (const orders of [contracted, expanded, contracted]) await orders.get(id).add(1);
    await expect(original.get(id).due()).rejects.toMatchObject({ code: "ERR_MACHINE_MODULE" });
  }
  for (const orders of [expanded, contracted]) {
    expect(await Promise.all(["idle", "1", "new"].map((id) => orders.get(id).due()))).toEqual([7, 8, 3]);
  }
  await cluster.store.stop();
});

test("a migration that was not compatible is undone without losing a write", async () => {
  const first = await openInMemory({ Order: Original });
  for (const id of ["idle", "1"]) await first.Order.get(id).add(5);
  await first.stop();
  const withdrawn = await openInMemory({ Order: Contracted }, { from: first });
  for (const id of ["1", "new"]) await withdrawn.Order.get(id).add(1);
  await withdrawn.stop();
  const reverted = await openInMemory({ Order: Reverted }, { from: withdrawn });
  expect(await reverted.Order.migrateAll()).toEqual({ objects: 3, failed: [] });
  await reverted.stop();
  await using app = await openInMemory({ Order: Original }, { from: reverted });
  expect(await Promise.all(["idle", "1", "new"].map((id) => app.Order.get(id).due()))).toEqual([5, 6, 1]);
});
