import { expect, test, vi } from "vitest";
import type { TimerInfo } from "../../../../src/index.ts";
import { openInMemory } from "../../../../src/tools/testing/memory/open-in-memory.ts";
import classes, { Account, all } from "../fixtures/classes.ts";
import { MemoryCluster } from "../memory-cluster.ts";

async function start() {
  const warn = vi.fn();
  const app = await openInMemory(classes, { now: 0, objectCacheBytes: 0, logger: { ...console, warn } });
  return Object.assign(app, { alarm: app.Alarm.get("a"), warn });
}

test("timers run at their time and in their order, never early", async () => {
  await using app = await start();
  const { alarm } = app;
  await Promise.all([alarm.set({ in: 20 }, "z"), alarm.set({ at: new Date(20) }, "a"), alarm.set({ at: -5 }, "past")]);
  await app.clock.advance(19);
  expect(await alarm.history()).toEqual([["past", 0]]);
  await app.clock.advance(1_000);
  expect((await alarm.history()).slice(1)).toEqual([
    ["z", 20],
    ["a", 20],
  ]);
  expect(await all(app.Alarm.timers("a"))).toEqual([]);
});

test("a key replaces and cancels, also a timer that is due in the same batch", async () => {
  await using app = await start();
  const { alarm } = app;
  await alarm.set({ in: 10, key: "k" }, "replaced");
  await alarm.set({ in: 30, key: "k" }, "cancel late");
  await alarm.set({ in: 30, key: "late" }, "late");
  await alarm.cancel(await alarm.set({ in: 5 }, "cancelled"));
  expect(await all(app.Alarm.timers("a"))).toMatchObject([
    { key: "k", args: ["cancel late"], due: new Date(30) },
    { key: "late" },
  ]);
  await app.clock.advance(100);
  expect(await alarm.history()).toEqual([["cancel late", 30]]);
});

test("an interval does not drift, and its method can cancel it", async () => {
  await using app = await start();
  await app.alarm.set({ every: 2.5 }, "tick");
  await app.Alarm.get("b").set({ in: 1, every: 1, key: "self" }, "cancel self");
  await app.clock.advance(10);
  expect((await app.alarm.history()).map(([, time]) => time)).toEqual([3, 5, 8, 10]);
  expect(await app.Alarm.get("b").history()).toHaveLength(1);
});

test("a deleted object's timers do not run", async () => {
  await using app = await start();
  await Promise.all([
    app.alarm.set({ in: 5 }, "delete"),
    app.alarm.set({ in: 5 }, "pay x"),
    app.alarm.set({ every: 7 }, "pay x"),
  ]);
  await app.clock.advance(100);
  expect([await app.Alarm.exists("a"), await app.Account.exists("x")]).toEqual([false, false]);
});

test("a timer that throws is undone, retried with backoff, and then kept for the operator", async () => {
  await using app = await start();
  await Promise.all([app.alarm.setBroken(true), app.alarm.set({ in: 0, key: "k" }, "pay x")]);
  await app.clock.advance(2_999);
  expect(await all(app.Alarm.timers("a"))).toMatchObject([{ failures: 2, due: new Date(3_000) }]);
  await app.clock.advance(3_600_000);
  const [failed, ...others] = await all(app.failedTimers());
  expect(failed).toMatchObject({ class: "Alarm", id: "a", key: "k", failures: 10, due: undefined });
  expect([failed?.error, others]).toEqual([expect.stringContaining("broken bell"), []]);
  const warned = app.warn.mock.calls.map(([message]) => Number(/^(\d+) more failure/.exec(message)?.[1] ?? 1));
  expect(warned.reduce((sum, count) => sum + count)).toBe(10);
  expect(await app.Account.exists("x")).toBe(false);
  await app.alarm.setBroken(false);
  await app.retryTimer(failed as TimerInfo);
  await app.clock.advance(0);
  expect([await app.Account.get("x").total(), await all(app.failedTimers())]).toEqual([1, []]);
});

test.each([
  [{}, "either `in` or `at`"],
  [{ in: 1, at: 1 }, "either `in` or `at`"],
  [1_000, "such as { in: 1_000 }"],
  [{ in: "5m" }, "in: expected a number of milliseconds, got '5m'"],
  [{ at: new Date("soon") }, "at: expected a Date"],
  [{ every: 0 }, "1 or more"],
  [{ after: 1 }, "after: no such option"],
  [{ in: 1, key: 7 }, "key: expected a string"],
])("%j is refused", async (when, message) => {
  await using app = await start();
  await expect(app.alarm.set(when as never)).rejects.toThrow(message);
});

test("after downtime, several executors run each missed call once, and calls are served meanwhile", async () => {
  const cluster = new MemoryCluster();
  const script = await cluster.openMany(classes, { runTimers: false });
  const ids = Array.from({ length: 3_000 }, (_, id) => `${id}`);
  await Promise.all(ids.map((id) => script.Alarm.get(id).set({ in: 1 }, "pay once")));
  await script.Alarm.get("all").set({ every: 10 }, "pay each");
  await script.Alarm.get("one").set({ every: 10, skipMissed: true }, "pay latest");
  cluster.time += 205;
  // Neither an executor without the class nor the script runs them.
  const other = await cluster.openMany({ Account });
  expect([await other.Account.get("once").total(), await script.Account.get("once").total()]).toEqual([0, 0]);
  const first = await cluster.openMany(classes);
  expect(await first.Account.get("once").total()).toBeLessThan(ids.length);
  await Promise.all([cluster.openMany(classes), cluster.openMany(classes)]);
  await vi.waitFor(async () => expect(await other.Account.get("x").totalOf(["once", "each"])).toBe(3_020), 60_000);
  const totals = await Promise.all(["once", "each", "latest"].map((id) => other.Account.get(id).total()));
  expect(totals).toEqual([3_000, 20, 1]);
  // An idle executor finds the timer that another one has set.
  await script.Alarm.get("late").set({ in: 0 }, "pay late");
  await vi.waitFor(async () => expect(await other.Account.get("late").total()).toBe(1), 60_000);
  await cluster.store.stop();
});

test("cancelling a failed timer spares one that has replaced it", async () => {
  await using app = await start();
  await Promise.all([
    app.alarm.setBroken(true),
    app.alarm.set({ in: 0, key: "a" }),
    app.alarm.set({ in: 0, key: "b" }),
  ]);
  await app.clock.advance(3_600_000);
  const failed = await all(app.failedTimers());
  await app.alarm.set({ in: 10, key: "a" });
  for (const timer of failed) await app.cancelTimer(timer);
  expect(await all(app.Alarm.timers("a"))).toMatchObject([{ key: "a", failures: 0 }]);
});

test.each([
  ["its method", { Alarm: class {}, Account }],
  ["a class that it calls", { Alarm: classes.Alarm }],
])("code that lacks %s uses up none of a timer's attempts", async (_, lacking) => {
  const cluster = new MemoryCluster();
  const script = await cluster.openMany(classes, { runTimers: false });
  await script.Alarm.get("a").set({ in: 0 }, "pay x");
  const old = await cluster.openMany(lacking);
  for (let round = 0; round < 12; round++, cluster.time += 60_000) await old.Alarm.exists("a");
  await old.stop();
  const warned = cluster.warnings.map((message) => Number(/^(\d+) more failure/.exec(message)?.[1] ?? 1));
  expect(warned.reduce((sum, count) => sum + count)).toBeGreaterThan(10);
  expect(cluster.warnings[0]).toContain("waits for code that can run it");
  cluster.time += 60_000;
  const app = await cluster.openMany(classes);
  await vi.waitFor(async () => expect(await app.Account.get("x").total()).toBe(1), 60_000);
  await cluster.store.stop();
});
