import { expect, onTestFinished, test, vi } from "vitest";
import FencedLock from "../../examples/fenced-lock.ts";
import JobQueue from "../../examples/job-queue.ts";
import RateLimiter from "../../examples/rate-limiter.ts";
import ShoppingCart from "../../examples/shopping-cart.ts";
import { MemoryCluster } from "./memory-cluster.ts";

/** A plain instance of a class, whose calls happen at the time that `at` was given. */
function instanceOf<Instance>(Class: new () => Instance) {
  onTestFinished(() => void vi.useRealTimers());
  const instance = new Class();
  return (time: number) => {
    vi.setSystemTime(time);
    return instance;
  };
}

test("the rate limiter allows ten at once, and one more each second", () => {
  const at = instanceOf(RateLimiter);
  expect(Array.from({ length: 12 }, () => at(5_000).take("ann"))).toEqual([...new Array(10).fill(0), 1_000, 1_000]);
  expect(at(5_000).take("bob")).toBe(0);
  expect(at(5_400).take("ann")).toBe(600);
  expect([at(6_000).take("ann"), at(6_000).take("ann")]).toEqual([0, 1_000]);
  expect(Array.from({ length: 11 }, () => at(60_000).take("ann"))).toEqual([...new Array(10).fill(0), 1_000]);
});

test("the job queue gives a job to another worker when a lease has ended", () => {
  const at = instanceOf(JobQueue);
  expect([at(0).add("wash"), at(0).add("dry")]).toEqual([1, 2]);
  const washing = at(0).take(100);
  expect(washing).toMatchObject({ id: 1, task: "wash" });
  expect(at(50).take(1_000)).toMatchObject({ task: "dry" });
  expect(at(50).take(1_000)).toBeUndefined();
  const again = at(150).take(100);
  expect(again).toMatchObject({ id: 1, task: "wash" });
  if (washing === undefined || again === undefined) throw new Error("no job");
  expect([at(160).finish(washing), at(160).finish(again), at(160).size()]).toEqual([false, true, 1]);
});

test("the lock has a greater token for each holder", () => {
  const at = instanceOf(FencedLock);
  expect([at(0).acquire("door", 100), at(50).acquire("door", 100), at(50).acquire("gate", 100)]).toEqual([
    1,
    undefined,
    2,
  ]);
  expect([at(90).renew("door", 1, 100), at(150).acquire("door", 100), at(190).acquire("door", 100)]).toEqual([
    true,
    undefined,
    3,
  ]);
  expect([at(200).renew("door", 1, 100), at(200).release("door", 1), at(200).release("door", 3)]).toEqual([
    false,
    false,
    true,
  ]);
  expect(at(200).acquire("door", 1)).toBe(4);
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
