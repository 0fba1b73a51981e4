import { expect, test } from "vitest";
import FencedLock from "../../examples/fenced-lock.ts";
import JobQueue from "../../examples/job-queue.ts";
import RateLimiter from "../../examples/rate-limiter.ts";
import ShoppingCart from "../../examples/shopping-cart.ts";
import { applyCommand } from "../../src/machine/apply.ts";
import { decode, pack } from "../../src/machine/codec.ts";
import { replaceClocks } from "../../src/machine/replace-clocks.ts";
import { readClass } from "../../src/object/legacy/object-class.ts";
import ObjectMachine from "../../src/object/legacy/object-machine.ts";
import { open } from "../../src/object/legacy/remote.ts";
import type { Methods, Replicable } from "../../src/object/types.ts";

/** A peer's instance of a class, without the peer. Calls return at once, and happen at the time that `at` was given. */
function instanceOf<Class extends Replicable>(Class: Class) {
  replaceClocks();
  const machine = new ObjectMachine(readClass(Class, { class: "", argument: undefined }, "code"));
  let index = 0;
  const apply = (command: unknown, time: number) =>
    applyCommand(machine, decode(pack(command)), { index: ++index, term: 1, time }).result;
  apply({ begin: "code" }, 0);
  type Now = {
    [Name in keyof Methods<InstanceType<Class>>]: Methods<InstanceType<Class>>[Name] extends (
      ...given: infer Given
    ) => Promise<infer Result>
      ? (...given: Given) => Result
      : never;
  };
  const at = (time: number) =>
    new Proxy(
      {},
      {
        get:
          (_, method) =>
          (...given: unknown[]) =>
            open(apply([method, ...given], time)),
      },
    ) as Now;
  return at;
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

test("the shop sells a whole cart or nothing", () => {
  const at = instanceOf(ShoppingCart);
  at(0).deliver("apple", 3);
  at(0).deliver("pear", 1);
  at(0).add("ann", "apple", 2);
  at(0).add("ann", "pear", 2);
  expect(() => at(0).checkOut("ann")).toThrow("there are only 1 of pear");
  at(0).add("bob", "apple", 3);
  expect(at(0).show("bob")).toEqual(new Map([["apple", 3]]));
  at(0).checkOut("bob");
  expect(at(0).show("bob")).toEqual(new Map());
  expect(() => at(0).checkOut("ann")).toThrow("there are only 0 of apple");
});
