import { pathToFileURL } from "node:url";
import { describe, expect, test } from "vitest";
import { dueTime, open } from "../../../../src/index.ts";
import { checkSize } from "../../../../src/services/object/data/check-size.ts";
import type { Line } from "../../../../src/services/object/data/lines.ts";
import { type Backlog, EXCHANGE, TASK, TIMER, UPGRADE_STEP } from "../../../../src/services/object/store/protocol.ts";
import { readSlot } from "../../../../src/services/object/store/work/timers.ts";
import { openInMemory } from "../../../../src/tools/testing/index.ts";
import { temporaryFolder } from "../../../actors/fixtures/cluster.ts";
import { compiled } from "../../../built/compiled.ts";
import { all } from "../fixtures/classes.ts";
import { IndexStore } from "../store/index-store.ts";
import { exportOf, importOf } from "../transfer.ts";
import { HOUR_MS, numbers, PATIENT, QUIET } from "./common.ts";
import { Invoice } from "./fixtures/invoice.ts";

// Work that shares a key, a queue or a filter with other work.

const start = () => openInMemory({ Invoice }, { ...QUIET, now: new Date("2026-12-24T10:00Z") });
const CHARGES = { queue: "charge" };
const WORK = { method: "", given: "[0]", at: 0, due: 0 };

/** The options of a bulk action that is aborted after its first step. */
function interrupted() {
  const controller = new AbortController();
  return { idempotencyKey: "k", signal: controller.signal, onProgress: () => controller.abort() };
}

describe("a resumed cancellation", () => {
  test("leaves later tasks, and takes those that were leased since", async () => {
    await using app = await start();
    await Promise.all(numbers(300).map(() => app.enqueue("charge", "wrong")));
    await expect(app.cancelTasks(CHARGES, interrupted())).rejects.toThrow();
    const started = Promise.withResolvers<void>();
    await app.work(
      "charge",
      (_, { signal }) => new Promise((end) => started.resolve(signal.addEventListener("abort", end))),
      { concurrency: 1 },
    );
    await started.promise;
    await app.enqueue("charge", "right", { in: HOUR_MS });
    expect(await app.cancelTasks(CHARGES, { idempotencyKey: "k" })).toBe(300);
    expect(await all(app.listTasks())).toMatchObject([{ input: "right" }]);
    await app.clock.advance(HOUR_MS / 2);
  });

  test("leaves later timers, also under a key that it had selected", async () => {
    await using app = await start();
    const invoice = app.Invoice.get("1");
    await Promise.all(numbers(300).map((at) => invoice.plan("check", { in: HOUR_MS, key: `${at}` })));
    await expect(app.cancelTimers({ class: "Invoice" }, interrupted())).rejects.toThrow();
    const [{ key = "" } = {}] = await all(app.listTimers());
    for (const one of [key, "new"]) await invoice.plan("bill", { in: HOUR_MS, key: one });
    expect(await app.cancelTimers({ class: "Invoice" }, { idempotencyKey: "k" })).toBe(299);
    expect(await all(app.listTimers())).toMatchObject([{ key }, { key: "new" }]);
  });
});

describe("a timer with the key of a task", () => {
  test("outlasts the callback", async () => {
    await using app = await start();
    const invoice = app.Invoice.get("1");
    await invoice.plan("check", { in: HOUR_MS, key: await invoice.charge() });
    await app.work("charge", () => {});
    await app.clock.advance(HOUR_MS);
    expect((await app.Invoice.fields("1"))?.log).toEqual(["paid", "checked"]);
  });

  test.each([{ in: HOUR_MS }, { every: HOUR_MS, keepNext: true }])("%o spares a pending callback", async (when) => {
    await using app = await start();
    const invoice = app.Invoice.get("1");
    await invoice.setBroken(true);
    const key = await invoice.charge();
    await app.work("charge", () => {});
    await app.clock.idle();
    await invoice.drop(key);
    expect(await all(app.listTimers())).toMatchObject([{ key, method: "paid" }]);
    await invoice.plan("check", { ...when, key });
    expect(await all(app.listTimers({ key }))).toMatchObject([{ method: "check" }]);
    await invoice.setBroken(false);
    expect(await app.retryTimers({ state: "failed" })).toBe(1);
    await app.clock.advance(HOUR_MS);
    expect((await app.Invoice.fields("1"))?.log).toEqual(["paid", "checked"]);
    await invoice.drop(key);
    expect(await all(app.listTimers())).toEqual([]);
  });

  test.each([
    ["plan", ["paid", "checked"]],
    ["drop", ["paid"]],
  ] as const)("%s in an earlier timer of the batch spares the callback", async (use, log) => {
    await using app = await start();
    const invoice = app.Invoice.get("1");
    await invoice.setBroken(true);
    const key = await invoice.charge();
    await app.work("charge", () => {});
    await app.clock.idle();
    const retry = () => app.retryTimer({ class: "Invoice", id: "1", key });
    await Promise.all([invoice.setBroken(false), invoice.planUse(use, key), retry()]);
    await app.clock.idle();
    expect((await app.Invoice.fields("1"))?.log).toEqual(log);
  });

  test("is replaced in a log of format 15", () => {
    const store = new IndexStore();
    store.apply([UPGRADE_STEP, 15]);
    store.commit([
      [TASK, "#q/", "k", { ...WORK, onSuccess: ["Item/1", "paid", "[[]]"] }],
      [TIMER, "Item/1", "k", WORK],
    ]);
    store.apply([EXCHANGE, "q", 0, "lease", 10, [], 1]);
    store.apply([EXCHANGE, "q", 1, "", 10, [["k", "lease", "succeeded", "[[1]]"]], 0]);
    expect(readSlot(store.state, "Item/1", "k").stored).toStrictEqual([
      4,
      { method: "paid", given: "[[1]]", at: 1, due: 1 },
    ]);
  });
});

test.each([15, 16])("a running task of a group that was cancelled in format %d is not counted", (format) => {
  const store = new IndexStore();
  const queues = () => store.ask<Backlog>({ ask: "backlog" }).queues;
  store.apply([UPGRADE_STEP, format]);
  store.commit([[TASK, "#q/", "k", { ...WORK, group: "g" }]]);
  store.apply([EXCHANGE, "q", 0, "lease", 10, [], 1]);
  store.commit([[TASK, "#q/", "k", null]]);
  store.apply([UPGRADE_STEP, 16]);
  expect(queues()).toEqual([]);
  store.commit([[TASK, "#q/", "next", { ...WORK, at: 50, due: 50, group: "g" }]]);
  const expected = [{ object: "#q/", pending: 1, failed: 0, nextDue: 50 }];
  expect(queues()).toEqual(expected);
  store.apply([EXCHANGE, "q", 20, "other", 10, [], 1]);
  expect(readSlot(store.state, "#q/", "k").stored).toBeUndefined();
  expect(queues()).toEqual(expected);
});

describe("an import", () => {
  test("accepts a result beside the arguments of a callback, and no more", () => {
    const check =
      (...lengths: number[]) =>
      () =>
        checkSize({ type: "timer", arguments: lengths.map((length) => "x".repeat(length)) } as Line, 2 << 20);
    expect(check(250_000, (1 << 20) - 2)).not.toThrow();
    expect(check(270_000, 900_000)).toThrow("arguments: expected at most");
    expect(check(1, 1 << 20)).toThrow("arguments: expected at most");
  });

  test("keeps a large callback apart from timers, and an interrupted action from later work", async () => {
    const directory = temporaryFolder();
    let key: string;
    {
      await using app = await open({ Invoice }, { ...QUIET, directory, peers: 1 });
      await app.Invoice.get("1").setBroken(true);
      key = await app.Invoice.get("1").charge("x".repeat(900_000));
      await app.work("charge", () => "y".repeat(200_000));
      await expect.poll(async () => (await app.countTimers()).failed, PATIENT).toBe(1);
      await Promise.all(numbers(300).map(() => app.enqueue("fax", "wrong")));
      await app.cancelTask("other", await app.enqueue("other", "has the highest number"));
      await expect(app.cancelTasks({ queue: "fax" }, interrupted())).rejects.toThrow();
    }
    await using app = await open(
      { Invoice },
      { ...QUIET, peers: 1, directory: await importOf(await exportOf(directory)) },
    );
    await app.enqueue("fax", "right");
    expect(await app.cancelTasks({ queue: "fax" }, { idempotencyKey: "k" })).toBe(300);
    await app.Invoice.get("1").drop(key);
    expect((await app.countTimers()).failed).toBe(1);
  });
});

describe("dueTime", () => {
  test("is the time of each occurrence, in a retry and in the runs that catch up", async () => {
    await using app = await start();
    const invoice = app.Invoice.get("1");
    await invoice.setBroken(true);
    await invoice.plan("bill", { cron: "0 0 1 * *", retry: { attempts: 1 } });
    await app.clock.advance(80 * 24 * HOUR_MS);
    await invoice.setBroken(false);
    await app.retryTimers({ state: "failed" });
    await app.clock.idle();
    expect((await app.Invoice.fields("1"))?.log).toEqual([1, 2, 3].map((month) => `2027-0${month}-01T00:00:00.000Z`));
    expect(await invoice.due()).toBeUndefined();
    expect(dueTime).toThrow("dueTime() works only while a method");
  });

  test("reaches methods in their own thread", async () => {
    const module = pathToFileURL(compiled("test/services/object/work/fixtures/invoice.ts"));
    await using app = await open<{ Invoice: typeof Invoice }>(module, { directory: temporaryFolder(), peers: 1 });
    await app.Invoice.get("1").plan("bill", { at: 0, every: 4e12 });
    const fields = () => app.Invoice.fields("1");
    await expect.poll(fields, PATIENT).toMatchObject({ log: ["1970-01-01T00:00:00.000Z"] });
  });
});
