import { setTimeout as delay } from "node:timers/promises";
import { describe, expect, test, vi } from "vitest";
import { RetryLater } from "../../../../src/index.ts";
import { openInMemory } from "../../../../src/tools/testing/memory/open-in-memory.ts";
import { all } from "../fixtures/classes.ts";
import classes from "../fixtures/help-desk.ts";
import { MemoryCluster } from "../memory-cluster.ts";

const logger = { debug() {}, info() {}, warn() {}, error() {} };

/** An app with tasks in the queue `mail`, and the times of their runs since its start. */
async function withTasks(count: number, options = {}) {
  const warn = vi.fn();
  const app = await openInMemory(classes, { logger: { ...logger, warn } });
  const start = app.clock.now();
  for (let at = 0; at < count; at++) await app.enqueue("mail", at, options);
  const times: number[] = [];
  const run = () => times.push(app.clock.now() - start);
  return { app, times, run, warn, [Symbol.asyncDispose]: () => app.stop() };
}

describe("a rate", () => {
  test("allows max attempts in any period, which slides", async () => {
    await using subject = await withTasks(1);
    const { app, times, run } = subject;
    await app.work("mail", run, { rate: { max: 3, perMs: 1_000 } });
    await app.clock.advance(900);
    await Promise.all(Array.from({ length: 7 }, () => app.enqueue("mail", 0)));
    await app.clock.advance(5_000);
    expect(times).toEqual([0, 900, 900, 1_000, 1_900, 1_900, 2_000, 2_900]);
  });

  test("counts retries", async () => {
    await using subject = await withTasks(1, { retry: { attempts: 3, firstDelayMs: 1 } });
    const { app, times, run } = subject;
    await app.work("mail", () => Promise.reject(new Error(`${run()}`)), { rate: { max: 1, perMs: 1_000 } });
    await app.clock.advance(5_000);
    expect(times).toEqual([0, 1_000, 2_000]);
  });

  test("binds a later worker until it is replaced or lifted", async () => {
    await using subject = await withTasks(7);
    const { app, times, run } = subject;
    for (const rate of [{ max: 1, perMs: 1_000 }, undefined, { max: 3, perMs: 1_000 }, null]) {
      const worker = await app.work("mail", run, { rate });
      await app.clock.advance(100);
      await worker.stop();
    }
    expect(times).toEqual([0, 200, 200, 300, 300, 300, 300]);
  });

  test("binds all processes together, and lifting it wakes their workers", async () => {
    const cluster = new MemoryCluster();
    await using one = await cluster.openMany(classes);
    await using other = await cluster.openMany(classes);
    const handler = vi.fn();
    await one.work("mail", handler, { rate: { max: 3, perMs: 3_600_000 } });
    const worker = await other.work("mail", handler);
    for (let at = 0; at < 8; at++) await other.enqueue("mail", at);
    await vi.waitFor(() => expect(handler).toHaveBeenCalledTimes(3), 20_000);
    await worker.stop();
    await other.work("mail", () => new Promise(() => {}), { rate: null, concurrency: 1, stopMs: 0 });
    await vi.waitFor(() => expect(handler).toHaveBeenCalledTimes(7), 20_000);
  });

  test("keeps its pace while the log's time is ahead of the workers' clocks", async () => {
    const cluster = new MemoryCluster();
    cluster.logAheadMs = 3_600_000;
    await using other = await cluster.openMany(classes);
    await using app = await cluster.openMany(classes);
    const handler = vi.fn();
    await app.work("mail", handler, { rate: { max: 1, perMs: 20 } });
    for (const count of [1, 2, 3]) {
      // Each task arrives while the rate holds the queue back, and the worker has nothing else to wait for.
      await delay(20);
      await other.enqueue("mail", count);
      await delay(20);
      // The clocks keep running, since the worker counts the rest of the hold from when it learns of the task.
      await vi.waitFor(() => {
        if (handler.mock.calls.length < count) cluster.time += 20;
        expect(handler).toHaveBeenCalledTimes(count);
      }, 20_000);
    }
  });

  test("keeps its pace when the clock is set back while it holds a task", async () => {
    const cluster = new MemoryCluster();
    await using app = await cluster.openMany(classes);
    const handler = vi.fn();
    await Promise.all([1, 2].map((input) => app.enqueue("mail", input)));
    cluster.time += 3_600_000;
    await app.work("mail", handler, { rate: { max: 1, perMs: 20 } });
    await vi.waitFor(() => expect(handler).toHaveBeenCalledTimes(1), 20_000);
    cluster.time -= 3_600_000;
    cluster.logAheadMs = 3_600_020;
    await vi.waitFor(() => expect(handler).toHaveBeenCalledTimes(2), 20_000);
  });

  test.each([
    [{ max: 0, perMs: 1 }, "rate.max: expected a whole number from 1 to 10000, got 0"],
    [{ max: 10_001, perMs: 1 }, "from 1 to 10000"],
    [{ max: 1, perMS: 1 }, "rate.perMS: no such option: did you mean perMs?"],
    [{ max: "1", perMs: 1 }, "got '1'"],
    [{ max: 1 }, "rate.perMs: expected a whole number"],
    [5, "got 5"],
  ])("%o is refused, and changes nothing", async (rate, message) => {
    await using subject = await withTasks(2);
    const { app, times, run } = subject;
    const refusal = { code: "ERR_INVALID_OPTION", message: expect.stringContaining(message) };
    await expect(app.work("mail", run, { rate } as never)).rejects.toMatchObject(refusal);
    await app.work("mail", run);
    await app.clock.idle();
    expect(times).toEqual([0, 0]);
  });
});

describe("RetryLater", () => {
  test("postpones a task, frees its slot, and uses up no attempt", async () => {
    await using subject = await withTasks(2, { retry: { attempts: 1 } });
    const { app, times, run } = subject;
    const attempts = new Set<number>();
    const handler = (_: unknown, { attempt }: { attempt: number }) => {
      attempts.add(attempt);
      if (run() <= 4) throw new RetryLater(700);
    };
    await app.work("mail", handler, { concurrency: 1 });
    await app.clock.advance(5_000);
    expect([times, [...attempts]]).toEqual([[0, 0, 700, 700, 1_400, 1_400], [1]]);
    expect(await all(app.failedTasks())).toEqual([]);
  });

  test("ends with forMs, which begins anew when the task is retried", async () => {
    await using subject = await withTasks(1, { retry: { forMs: 1_000 } });
    const { app, times, run } = subject;
    await app.work("mail", () => Promise.reject(new RetryLater(run() && 700)));
    await app.clock.advance(5_000);
    const [failed] = await all(app.failedTasks());
    expect(failed?.error).toContain("try again in 700 ms");
    expect(subject.warn).toHaveBeenCalledOnce();
    await app.retryTask("mail", failed?.key ?? "");
    await app.clock.advance(5_000);
    expect(times).toEqual([0, 700, 1_000, 5_000, 5_700, 6_000]);
  });

  test("postpones a timer, within its forMs", async () => {
    await using app = await openInMemory(classes, { logger });
    const start = app.clock.now();
    await app.Ticket.get("a").remindFrom(start + 450, { attempts: 1 });
    await app.Ticket.get("b").remindFrom(start + 450, { forMs: 250 });
    await app.clock.advance(5_000);
    const { items } = await app.Ticket.find("byNumber", { filter: { remindedAt: start + 500 } });
    expect(items.map(({ id }) => id)).toEqual(["a"]);
    expect(await all(app.failedTimers())).toMatchObject([{ id: "b" }]);
  });

  test("with a time that has passed runs the task again at once, and uses up no attempt", async () => {
    await using subject = await withTasks(1, { retry: { attempts: 1 } });
    const { app, times, run } = subject;
    await app.work("mail", () => (run() === 1 ? Promise.reject(new RetryLater(-250)) : undefined));
    await app.clock.advance(10);
    expect(times).toEqual([0, 1]);
    expect(await all(app.failedTasks())).toEqual([]);
  });

  test.each([Number.NEGATIVE_INFINITY, Number.NaN, "5", undefined])("refuses the delay %o", (ms) => {
    expect(() => new RetryLater(ms as number)).toThrow("RetryLater: expected a number of milliseconds");
  });
});
