import { setImmediate as turn } from "node:timers/promises";
import * as fc from "fast-check";
import { describe, expect, onTestFinished, test } from "vitest";
import { type ArchiveRequest, waitArchived } from "../../../../src/cluster/client/archived.ts";
import { emit, enqueue, schedule, type TaskContext, type WorkOptions } from "../../../../src/index.ts";
import { MemoryCluster } from "../memory-cluster.ts";

class Order {
  static reads = ["total"];
  static indexes = { byCents: { fields: ["cents"] } };
  cents = 0;
  pay(cents: number, options = {}) {
    this.cents += cents;
    enqueue("charge", cents, options);
    emit(cents);
    return this.cents;
  }
  refuse() {
    throw new RangeError(`only ${this.cents} cents`);
  }
  remind() {
    schedule(this, "pay", { in: 0 }, 1_000);
  }
  total() {
    return this.cents;
  }
}

/** An archive that answers when the test says so. Each payment has an event, so their number says what it has. */
class ManualArchive {
  /** How many payments a restore would contain. */
  payments = 0;
  isInstant = false;
  requests = 0;
  readonly #pending: (() => void)[] = [];

  constructor(cluster: MemoryCluster) {
    cluster.archived = (request: ArchiveRequest) => {
      const { last } = cluster.events();
      this.requests++;
      const ask = () =>
        new Promise<{ isArchived: true }>((resolve) => {
          this.#pending.push(() => {
            this.payments = Math.max(this.payments, last);
            resolve({ isArchived: true });
          });
          if (this.isInstant) this.answer();
        });
      return waitArchived(request, ask, () => undefined);
    };
  }

  get waiting(): number {
    return this.#pending.length;
  }

  /** Archives what was committed when the pending requests were made. */
  answer(): void {
    for (const answer of this.#pending.splice(0)) answer();
  }

  recover(): void {
    this.isInstant = true;
    this.answer();
  }
}

async function start(wait: "none" | "work" | "all" | undefined, isAlone = true) {
  const cluster = new MemoryCluster();
  const archive = new ManualArchive(cluster);
  const open = async () => {
    const app = await cluster.openMany({ Order }, { isAlone, archive: { wait } });
    onTestFinished(() => app.stop());
    return app;
  };
  const app = await open();
  const runs: [cents: unknown, attempt: number][] = [];
  const work = (options: WorkOptions = {}, on = app) =>
    on.work("charge", (cents, { attempt }) => void runs.push([cents, attempt]), options);
  return { cluster, archive, app, open, runs, work, order: app.Order.get("1") };
}

const until = <Value>(read: () => Value) => expect.poll(read, { interval: 2 });

/** Lets everything happen that waits for neither a timer nor the archive. */
async function settle(): Promise<void> {
  for (let count = 0; count < 20; count++) await turn();
}

describe('wait: "work"', () => {
  test("a task waits as overdue work, and uses up no attempt, lease or rate", async () => {
    const { cluster, archive, app, order, runs, work } = await start("work");
    await work({ rate: { max: 3, perMs: 86_400_000 }, leaseMs: 1_000 });
    for (const cents of [1, 2, 3]) await order.pay(cents, { retry: { attempts: 1 } });
    await until(() => archive.waiting).toBe(1);
    cluster.time += 60_000;
    await settle();
    const age = (await app.metrics()).find(({ name }) => name === "flotilla_task_age_seconds");
    expect([runs, age?.values[0]]).toMatchObject([[], { value: 60 }]);
    archive.recover();
    await until(() => runs).toEqual([1, 2, 3].map((cents) => [cents, 1]));
  });

  test.each([
    ["later", (now: number) => now + 1],
    ["earlier", (now: number) => now - 1_000],
  ])("a task that is enqueued during the wait, and is due %s, waits for the next upload", async (_, dueOf) => {
    const { cluster, archive, order, runs, work } = await start("work");
    await work();
    await order.pay(1);
    await until(() => archive.waiting).toBe(1);
    await order.pay(2, { at: new Date(dueOf(cluster.time)) });
    cluster.time += 10;
    archive.answer();
    await until(() => archive.waiting).toBe(1);
    expect(runs.flat()).not.toContain(2);
    archive.recover();
    await until(() => runs.toSorted()).toEqual([1, 2].map((cents) => [cents, 1]));
  });

  test("two workers that have found the same task use up no rate for a later one", async () => {
    const { cluster, archive, open, order, runs, work } = await start("work", false);
    await order.pay(1);
    await work({ rate: { max: 2, perMs: 86_400_000 } });
    await work({}, await open());
    await until(() => archive.waiting).toBe(2);
    cluster.time += 10;
    await order.pay(2);
    archive.recover();
    await until(() => runs).toEqual([1, 2].map((cents) => [cents, 1]));
  });

  test.each([1, 3])("the next task of a group uses up no rate while it waits, with %i workers", async (workers) => {
    const { cluster, archive, open, order, runs, work } = await start("work", false);
    archive.recover();
    for (const group of "abcd") {
      for (let at = 0; at < 10; at++) await order.pay(at, { group });
      cluster.time++;
    }
    const apps = await Promise.all(Array.from({ length: workers }, open));
    await Promise.all(apps.map((app) => work({ concurrency: 1, rate: { max: 20, perMs: 86_400_000 } }, app)));
    await until(() => runs.length).toBe(20);
  });

  test("a backlog that is archived drains with a request for each page", async () => {
    const { archive, order, runs, work } = await start("work");
    archive.recover();
    await Promise.all(Array.from({ length: 700 }, () => order.pay(1)));
    await work({ concurrency: 7 });
    await until(() => runs.length).toBe(700);
    expect(archive.requests).toBe(2);
  });

  test("a running task is reported during an outage, and a worker that waits stops at once", async () => {
    const { archive, app, order } = await start("work");
    let finish: (() => void) | undefined;
    const worker = await app.work("charge", () => new Promise<void>((resolve) => (finish = resolve)));
    await order.pay(1);
    await until(() => archive.waiting).toBe(1);
    archive.answer();
    await until(() => finish).toBeDefined();
    await order.pay(2);
    await until(() => archive.waiting).toBe(1);
    finish?.();
    const pending = async () => (await app.metrics()).find(({ name }) => name === "flotilla_tasks_pending")?.values[0];
    await until(pending).toMatchObject({ value: 1 });
    await worker.stop();
  });

  test("a consumer waits, and calls, timers and subscriptions do not", async () => {
    const { archive, app, order } = await start("work");
    const events: unknown[] = [];
    await app.consume("mail", ({ event }) => void events.push(event));
    const live = app.events().next();
    await order.remind();
    expect((await live).value).toMatchObject({ event: 1_000 });
    await until(() => archive.waiting).toBe(1);
    await settle();
    expect(events).toEqual([]);
    archive.recover();
    await until(() => events).toEqual([1_000]);
  });

  test("no handler sees a payment that a restore would lack, in any order of payments and uploads", async () => {
    const step = fc.oneof(
      fc.record({ dueIn: fc.constantFrom(0, 0, -50), group: fc.constantFrom(undefined, "g") }),
      fc.constantFrom("upload", "turn", "tick"),
    );
    const property = fc.property(
      fc.array(step, { maxLength: 40, size: "max" }),
      fc.boolean(),
      async (steps, isAlone) => {
        const { cluster, archive, app, open, order } = await start("work", isAlone);
        const apps = isAlone ? [app] : [app, await open()];
        const [early, tasks]: [unknown[], unknown[]] = [[], []];
        const check = (number: unknown) => void (Number(number) > archive.payments && early.push(number));
        const handler = (number: unknown, { attempt }: TaskContext) => {
          check(number);
          tasks.push(attempt);
        };
        for (const one of apps) {
          await one.work("charge", handler, { concurrency: 2 });
          await one.consume("mail", ({ event }) => check(event));
        }
        let payments = 0;
        for (const one of steps) {
          if (one === "upload") archive.answer();
          else if (one === "turn") await turn();
          else if (one === "tick") cluster.time++;
          else await order.pay(++payments, { at: new Date(cluster.time + one.dueIn), group: one.group });
        }
        archive.recover();
        await until(() => tasks).toEqual(Array(payments).fill(1));
        await Promise.all(apps.map((one) => one.stop()));
        expect(early).toEqual([]);
      },
    );
    await fc.assert(property, { numRuns: 30 });
  });
});

describe('wait: "all"', () => {
  test("results, errors, queries and subscriptions wait, and a batch shares one request", async () => {
    const { archive, app, order } = await start("all");
    const subscriptions = [app.events().next(), app.Order.events("1").next()];
    await settle();
    const payments = [order.pay(1), order.pay(2)];
    await until(() => archive.waiting).toBe(3);
    const outputs = [
      ...payments,
      ...subscriptions,
      order.refuse(),
      order.total(),
      app.Order.get("1", { consistency: "local" }).total(),
      app.Order.exists("1"),
      app.Order.list(),
      app.Order.find("byCents"),
      app.Order.count("byCents"),
      app.Order.sum("byCents", "cents"),
      app.Order.waitForIndex("byCents"),
      app.Order.timers("1").next(),
      app.Order.migrateAll(),
      app.Order.dropIndex("other"),
      app.failedTimers().next(),
      app.failedTasks().next(),
      app.enqueue("charge", 3),
      app.removeConsumer("none"),
    ];
    const released: number[] = [];
    for (const [at, output] of outputs.entries()) output.catch(() => {}).then(() => released.push(at));
    await app.metrics();
    await settle();
    expect(released).toEqual([]);
    archive.recover();
    const outcomes = await Promise.allSettled(outputs);
    expect(outcomes.slice(0, 2)).toMatchObject([{ value: 1 }, { value: 3 }]);
    expect(outcomes.filter(({ status }) => status === "rejected")).toMatchObject([{ reason: { name: "RangeError" } }]);
  });

  test("a call that is not archived in time fails, a write with an unknown outcome", async () => {
    const { archive, app, order } = await start("all");
    const hasty = app.Order.get("1", { timeoutMs: 300 });
    const abort = new AbortController();
    const calls = [
      hasty.pay(1),
      hasty.total(),
      app.Order.list({ timeoutMs: 300 }),
      app.Order.get("1", { signal: abort.signal }).pay(2),
    ];
    const errors = Promise.all(calls.map((call) => call.catch((error) => error)));
    await until(() => archive.waiting).toBe(4);
    abort.abort();
    expect(await errors).toMatchObject([
      {
        code: "ERR_UNKNOWN_OUTCOME",
        outcome: "unknown",
        message: expect.stringContaining("not archived within 300 ms"),
      },
      { code: "ERR_TIMEOUT" },
      { code: "ERR_TIMEOUT" },
      { code: "ERR_UNKNOWN_OUTCOME", cause: { code: "ERR_ABORTED" } },
    ]);
    archive.recover();
    expect(await order.total()).toBe(3);
  });
});

test.each([
  [undefined, 1],
  ["none", 0],
] as const)("with wait: %s nothing waits, and there are %i warnings", async (wait, warnings) => {
  const { cluster, archive, app, order, runs, work } = await start(wait);
  await order.pay(1);
  expect(cluster.warnings).toEqual([]);
  await work();
  await app.consume("mail", () => {});
  await until(() => runs).toHaveLength(1);
  expect(archive.requests).toBe(0);
  expect(cluster.warnings).toEqual(Array(warnings).fill(expect.stringContaining("archive.wait is not set")));
});
