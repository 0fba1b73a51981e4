import { tracingChannel } from "node:diagnostics_channel";
import * as fc from "fast-check";
import { expect, test, vi } from "vitest";
import {
  cancelTask,
  type EnqueueOptions,
  emit,
  enqueue,
  open,
  PermanentError,
  type TaskContext,
  type TaskError,
} from "../../../../src/index.ts";
import { EXCHANGE, type Exchanged, type Report } from "../../../../src/services/object/store/protocol.ts";
import { openInMemory } from "../../../../src/tools/testing/memory/open-in-memory.ts";
import { temporaryFolder } from "../../../actors/fixtures/cluster.ts";
import { all } from "../fixtures/classes.ts";
import { MemoryCluster } from "../memory-cluster.ts";
import { exportOf, importOf } from "../transfer.ts";

class Order {
  static reads = ["outcomes"] as const;
  log: unknown[][] = [];
  place(input: unknown, options: EnqueueOptions = {}, fails = false): string {
    const shared = { note: input };
    const key = enqueue("charge", input, {
      onSuccess: [this, "paid", shared, shared],
      onFailure: [this, "declined"],
      ...options,
    });
    if (fails) throw new Error("as planned");
    return key;
  }
  cancel(key: string) {
    cancelTask("charge", key);
  }
  paid(result: unknown, one: { note: unknown }, other: object) {
    this.log.push(["paid", result, one === other && one.note]);
    emit("paid");
  }
  declined({ message }: TaskError) {
    this.log.push(["declined", message]);
  }
  outcomes() {
    return this.log;
  }
}

const DAY = 86_400_000;
const logger = { debug() {}, info() {}, warn() {}, error() {} };
const start = () => openInMemory({ Order }, { now: 0, logger });
const until = (check: () => unknown) => vi.waitFor(check, { timeout: 60_000, interval: 2 });
const untilAborted = (signal: AbortSignal) => new Promise((resolve) => signal.addEventListener("abort", resolve));

test("a task exists only if its call commits, and its result reaches the callback", async () => {
  await using app = await start();
  const order = app.Order.get("a");
  await expect(order.place(1, {}, true)).rejects.toThrow("as planned");
  await order.cancel(await order.place(2));
  const key = await order.place(3, { in: 10 });
  const part = [7];
  const handler = vi.fn(async (_input: unknown, _context: TaskContext) => ({ part, again: part }));
  await app.work("charge", handler);
  await app.clock.advance(9);
  expect(handler).not.toHaveBeenCalled();
  await app.clock.advance(1);
  expect(handler.mock.calls).toMatchObject([[3, { key, attempt: 1 }]]);
  expect(await order.outcomes()).toEqual([["paid", { part, again: part }, 3]]);
});

test("the final error reaches onFailure, and a task without one is kept, retried and discarded", async () => {
  await using app = await start();
  const attempts: unknown[] = [];
  await app.work("charge", (input: string, { attempt }) => {
    attempts.push(`${input} ${attempt}`);
    throw input === "never" ? new PermanentError("no such card") : new Error("later");
  });
  for (const input of ["never", "flaky"]) await app.Order.get("a").place(input, { retry: { attempts: 2 }, group: "a" });
  const key = await app.enqueue("charge", "kept", { retry: { attempts: 1 }, in: DAY });
  await app.clock.advance(DAY);
  expect(attempts).toEqual(["never 1", "flaky 1", "flaky 2", "kept 1"]);
  const messages = ["no such card", "later"];
  expect(await app.Order.get("a").outcomes()).toEqual(messages.map((message) => ["declined", message]));
  expect(await all(app.failedTasks())).toEqual([
    { queue: "charge", key, input: "kept", failures: 1, error: "Error: later" },
  ]);
  expect(await all(app.failedTimers())).toEqual([]);
  await app.retryTask("charge", key);
  await app.clock.idle();
  await app.cancelTask("charge", key);
  expect([attempts.length, await all(app.failedTasks())]).toEqual([5, []]);
});

test("a result is dropped if its object was deleted, even if that exists again", async () => {
  await using app = await start();
  await app.Order.get("a").place("old");
  await app.Order.delete("a");
  await app.Order.get("a").place("new");
  await app.work("charge", (input) => input);
  await app.clock.idle();
  expect(await app.Order.get("a").outcomes()).toEqual([["paid", "new", "new"]]);
});

test("an attempt that times out fails, and one that stop() cuts off does not count", async () => {
  await using app = await start();
  const attempts: number[] = [];
  const hang = (_input: unknown, { attempt, signal }: TaskContext) => attempts.push(attempt) && untilAborted(signal);
  await app.Order.get("a").place(1, { retry: { attempts: 1 } });
  const first = await app.work("charge", hang, { stopMs: 0 });
  await until(() => expect(attempts).toEqual([1]));
  await first.stop();
  await app.work("charge", hang, { timeoutMs: 5 });
  await app.clock.idle();
  expect(attempts).toEqual([1, 1]);
  expect(await app.Order.get("a").outcomes()).toEqual([
    ["declined", expect.stringContaining("within timeoutMs, 5 ms")],
  ]);
});

test("handlers run concurrently up to the limit, and cancelling aborts one", async () => {
  await using app = await start();
  const keys = await Promise.all([1, 2, 3].map((input) => app.enqueue("charge", input)));
  const began: unknown[] = [];
  await app.work("charge", (input, { signal }) => began.push(input) && untilAborted(signal), {
    concurrency: 2,
    leaseMs: 100,
    stopMs: 0,
  });
  await until(() => expect(began).toEqual([1, 2]));
  await app.cancelTask("charge", keys[0] as string);
  await until(() => expect(began).toEqual([1, 2, 3]));
});

test("the group of a cancelled task goes on only after its handler was told", async () => {
  await using app = await start();
  const [key = ""] = await Promise.all([1, 2].map((input) => app.enqueue("charge", input, { group: "g" })));
  const seen: unknown[] = [];
  const handler = (input: unknown, { signal }: TaskContext) => {
    seen.push(input);
    signal.addEventListener("abort", () => seen.push("aborted"));
    return input === 1 && untilAborted(signal);
  };
  await app.work("charge", handler, { leaseMs: 300 });
  await until(() => expect(seen).toEqual([1]));
  await app.cancelTask("charge", key);
  await app.clock.idle();
  expect(seen).toEqual([1, "aborted", 2]);
});

test("the app's task with an idempotency key is enqueued once, and metrics show the backlog", async () => {
  await using app = await start();
  const keys = await Promise.all([1, 2].map(() => app.enqueue("mail", "hi", { idempotencyKey: "k" })));
  expect(keys[1]).toBe(keys[0]);
  await app.clock.advance(2_000);
  const values = Object.fromEntries((await app.metrics()).map(({ name, values }) => [name, values]));
  expect(values).toMatchObject({
    flotilla_tasks_pending: [{ labels: { queue: "mail" }, value: 1 }],
    flotilla_task_age_seconds: [{ value: 2 }],
    flotilla_timer_lateness_seconds: [{ value: 0 }],
  });
});

test("calls, tasks and timers are traced, and a test can wait for consumers and reopen the data", async () => {
  const kinds: unknown[] = [];
  const { start: channel } = tracingChannel("flotilla:object");
  const note = (message: unknown) => kinds.push((message as { kind: string }).kind);
  const first = await start();
  const mail = vi.fn();
  await first.consume("mail", mail);
  await first.work("charge", () => "ok");
  channel.subscribe(note);
  await first.Order.get("a").place(1);
  await first.clock.idle();
  channel.unsubscribe(note);
  expect([kinds, mail.mock.calls.length]).toEqual([["call", "task", "timer"], 1]);
  await first.stop();
  class Next {
    static version = 1;
    count = 0;
    migrate(_from: number, { log }: Order) {
      this.count = log.length;
    }
    show() {
      return this.count;
    }
  }
  await using app = await openInMemory({ Order: Next }, { from: first });
  expect(await app.Order.get("a").show()).toBe(1);
});

test("tasks keep their order and callbacks through an export", async () => {
  const options = { directory: temporaryFolder(), peers: 1, durability: "process", logger } as const;
  const first = await open({ Order }, options);
  for (const input of [1, 2, 3]) await first.Order.get(input === 2 ? "gone" : "a").place(input, { group: "g" });
  await first.Order.delete("gone");
  await first.stop();
  await using app = await open({ Order }, { ...options, directory: await importOf(await exportOf(options.directory)) });
  const inputs: unknown[] = [];
  await app.work("charge", (input) => inputs.push(input));
  await until(async () =>
    expect(await app.Order.get("a").outcomes()).toEqual([
      ["paid", 1, 1],
      ["paid", 3, 3],
    ]),
  );
  expect([inputs, await app.Order.exists("gone")]).toEqual([[1, 2, 3], false]);
});

test("whatever workers report, and however late or often, each task ends once and groups keep their order", async () => {
  const LEASE_MS = 100;
  const step = fc.record({
    group: fc.constantFrom(undefined, "x", "y"),
    act: fc.constantFrom("enqueue", "lease", "lease", "wait", "running", "released", "succeeded", "failed"),
    pick: fc.nat(),
  } as const);
  const property = fc.property(fc.array(step, { minLength: 20, maxLength: 60 }), async (steps) => {
    const cluster = new MemoryCluster();
    const app = await cluster.openMany({ Order });
    const tasks = new Map<
      string,
      { group: string | undefined; lease?: string; until: number; succeededWith?: string }
    >();
    const leases: [key: string, lease: string][] = [];
    const exchange = async (reports: Report[], wanted: number) => {
      const lease = `lease ${leases.length}`;
      const { result } = await cluster.store.propose<Exchanged>([
        EXCHANGE,
        "charge",
        cluster.time,
        lease,
        LEASE_MS,
        reports,
        wanted,
      ]);
      for (const [key] of result.leased) {
        const task = tasks.get(key);
        const mates = [...tasks].filter(([, { group }]) => group !== undefined && group === task?.group);
        const rivals = mates.length > 0 ? mates.map(([, mate]) => mate) : [task];
        expect(rivals.filter((rival) => (rival?.until ?? 0) > cluster.time)).toEqual([]);
        const later = mates.slice(mates.findIndex(([other]) => other === key) + 1);
        expect(later.filter(([, mate]) => mate.lease !== undefined)).toEqual([]);
        Object.assign(task ?? {}, { lease, until: cluster.time + LEASE_MS });
        leases.push([key, lease]);
      }
      return result;
    };
    for (const { group, act, pick } of steps) {
      const [key = "", lease = ""] = leases.at(-1 - (pick % 3)) ?? [];
      const task = tasks.get(key);
      if (act === "enqueue") {
        tasks.set(await app.Order.get(`${tasks.size}`).place(0, { group, retry: { attempts: 3, firstDelayMs: 1 } }), {
          group,
          until: 0,
        });
      } else if (act === "lease") await exchange([], 2);
      else if (act === "wait") cluster.time += pick % (2 * LEASE_MS);
      else if (task !== undefined) {
        const isValid = task.lease === lease && task.until > cluster.time;
        const detail = act === "failed" ? { name: "Error", message: "no" } : JSON.stringify([[lease]]);
        expect((await exchange([[key, lease, act, detail] as Report], 0)).lost).toEqual(isValid ? [] : [key]);
        if (isValid) task.until = act === "running" ? cluster.time + LEASE_MS : 0;
        if (isValid && act === "succeeded") task.succeededWith = lease;
      }
    }
    // All workers die from now on.
    do cluster.time += 2 * LEASE_MS;
    while ((await exchange([], 100)).hasMore);
    for (const [at, { succeededWith }] of [...tasks.values()].entries()) {
      const outcome = succeededWith === undefined ? ["declined", expect.any(String)] : ["paid", succeededWith, 0];
      await until(async () => expect(await app.Order.get(`${at}`).outcomes()).toEqual([outcome]));
    }
    await app.stop();
    const left = Array.from(cluster.store.state.entries(), ([key]) => key).filter((key) =>
      /^([cdghtw]\/|queues)/.test(key),
    );
    expect(left).toEqual([]);
    await cluster.store.stop();
  });
  await fc.assert(property, { numRuns: 60 });
});
