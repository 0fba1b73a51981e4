import { setImmediate as nextIteration } from "node:timers/promises";
import { expect, test, vi } from "vitest";
import { NODE_CLOCK } from "../../../../src/base/time/clock.ts";
import type { QueryOptions } from "../../../../src/cluster/client/call-options.ts";
import { enqueue, RaftError, type TaskContext } from "../../../../src/index.ts";
import { EXCHANGE, type Exchanged } from "../../../../src/services/object/store/protocol.ts";
import { RunningWorker, type WorkerHost } from "../../../../src/services/object/tasks/worker.ts";
import { MemoryCluster } from "../memory-cluster.ts";

// What a worker does when its commands or their results are late or lost. The wall clock moves only when a test says so.

class Order {
  static reads = ["isPaid"] as const;
  hasPaid = false;
  place(): void {
    enqueue("charge", null, { onSuccess: [this, "paid"] });
  }
  paid(): void {
    this.hasPaid = true;
  }
  isPaid(): boolean {
    return this.hasPaid;
  }
}

const DAY = 86_400_000;
const RETRY = { retry: { firstDelayMs: 1 } };
const until = (check: () => unknown) => vi.waitFor(check, { timeout: 20_000, interval: 2 });

/** An app whose worker's handlers run until the test ends them. */
async function start(leaseMs: number) {
  const cluster = new MemoryCluster();
  const app = await cluster.openMany({ Order });
  const attempts: (TaskContext & { end: () => void })[] = [];
  const handler = (_input: unknown, context: TaskContext) =>
    new Promise<void>((end) => attempts.push({ ...context, end }));
  return {
    cluster,
    app,
    attempts,
    work: (concurrency = 10) => app.work("charge", handler, { concurrency, leaseMs, timeoutMs: DAY, stopMs: 0 }),
    begun: (count: number) => until(() => expect(attempts).toHaveLength(count)),
    /** Another worker asks for a task. */
    rival: async () => {
      const command = [EXCHANGE, "charge", cluster.time, "rival", leaseMs, [], 1];
      return (await cluster.store.propose<Exchanged>(command)).result.leased;
    },
    [Symbol.asyncDispose]: () => app.stop(),
  };
}

test("a worker that is cut off aborts its handlers when their leases end", async () => {
  await using run = await start(100);
  const { cluster, app, attempts } = run;
  await app.enqueue("charge", null);
  await run.work();
  await run.begun(1);
  const isAborted = new Promise((resolve) => {
    cluster.fault = async (apply) => {
      cluster.time += 100;
      await until(() => expect(attempts[0]?.signal.aborted).toBe(true)).then(() => resolve(true), resolve);
      return apply();
    };
  });
  expect(await isAborted).toBe(true);
});

test("no handler begins under a lease that has expired on its way", async () => {
  await using run = await start(DAY);
  const { cluster, app, attempts } = run;
  await app.enqueue("charge", null, RETRY);
  cluster.fault = async (apply) => {
    const result = await apply();
    cluster.time += DAY;
    await run.rival();
    cluster.time++;
    return result;
  };
  await run.work();
  await until(() => expect(attempts[0]).toBeDefined());
  expect(attempts).toMatchObject([{ attempt: 2 }]);
});

test.each([
  ["late", DAY, false],
  ["lost", 0, true],
  ["lost in an outage", 2 * DAY, true],
])("a lease whose result is %s costs neither an attempt nor the rate", async (_, outageMs, isLost) => {
  const cluster = new MemoryCluster();
  await using app = await cluster.openMany({ Order });
  const keys = await Promise.all([1, 2].map((input) => app.enqueue("charge", input, { retry: { attempts: 1 } })));
  const rate = { max: 2, perMs: 100 * DAY };
  await cluster.store.propose([EXCHANGE, "charge", 0, "", 0, [], 0, true, true, { rate }]);
  cluster.fault = async (apply) => {
    const result = await apply();
    cluster.time += outageMs;
    if (isLost) throw new RaftError("ERR_UNKNOWN_OUTCOME", "as planned");
    return result;
  };
  const runs: unknown[] = [];
  const handler = (_: unknown, { key, attempt }: TaskContext) => void runs.push([key, attempt]);
  await app.work("charge", handler, { leaseMs: DAY });
  await until(() => expect(runs).toEqual(keys.map((key) => [key, 1])));
});

test("a worker that was idle requests no lease until the cluster has answered", async () => {
  const cluster = new MemoryCluster();
  await using app = await cluster.openMany({ Order });
  const requests: unknown[] = [];
  let now = 0;
  const session = {
    propose: (command: unknown) => {
      requests.push("command");
      return cluster.store.propose(command);
    },
    read: (query: unknown, options: QueryOptions) => {
      if (options.consistency === "linearizable") requests.push("probe");
      return cluster.store.read(query, options);
    },
  };
  const host = {
    session,
    descriptions: new Map(),
    warn() {},
    refresh() {},
    directLeases() {},
  } as unknown as WorkerHost;
  const clock = { ...NODE_CLOCK, now: () => now, wall: () => cluster.time };
  const settings = { concurrency: 1, leaseMs: DAY, timeoutMs: DAY, stopMs: 0 };
  await app.enqueue("charge", null, { in: DAY });
  await using worker = new RunningWorker(host, clock, "charge", () => {}, settings);
  await until(() => expect([requests.at(-1), worker.isBusy]).toEqual(["command", false]));
  requests.length = 0;
  now += DAY;
  cluster.time += DAY;
  worker.nudge();
  await until(() => expect(requests.slice(0, 2)).toEqual(["probe", "command"]));
});

test("after an outage, a worker lets another renew the lease that it has not yet received", async () => {
  const cluster = new MemoryCluster();
  await using one = await cluster.openMany({ Order });
  await using other = await cluster.openMany({ Order });
  await one.enqueue("charge", null, { retry: { attempts: 1 } });
  const runs: number[] = [];
  const work = (app: typeof one) => app.work("charge", (_, { attempt }) => void runs.push(attempt), { leaseMs: DAY });
  const [applied, answered] = [Promise.withResolvers<void>(), Promise.withResolvers<void>()];
  cluster.fault = (apply) =>
    apply()
      .finally(applied.resolve)
      .finally(() => answered.promise);
  await work(one);
  await applied.promise;
  const { held, release } = cluster.holdNext();
  await work(other);
  await held;
  cluster.time += 2 * DAY;
  release();
  for (let turns = 0; turns < 20; turns++) await nextIteration();
  answered.resolve();
  await until(() => expect(runs).toEqual([1]));
});

test("the late report of an attempt does not cost the next one its lease", async () => {
  await using run = await start(DAY);
  const { cluster, app, attempts } = run;
  await app.enqueue("charge", null, RETRY);
  await run.work();
  await run.begun(1);
  cluster.time += DAY;
  await run.rival();
  cluster.time++;
  cluster.fault = async (apply) => {
    const result = await apply();
    attempts[0]?.end();
    await nextIteration();
    return result;
  };
  await run.begun(2);
  // The command that leases this one follows any report of the first attempt.
  await app.enqueue("charge", null);
  await run.begun(3);
  expect(attempts[1]).toMatchObject({ attempt: 2, signal: { aborted: false } });
});

test("no other worker goes on with the group of a cancelled task before its handler was told", async () => {
  await using run = await start(100);
  const { cluster, app, attempts } = run;
  const [key = ""] = await Promise.all([1, 2].map((input) => app.enqueue("charge", input, { group: "g" })));
  await run.work(1);
  await run.begun(1);
  const leased = new Promise((resolve) => {
    cluster.fault = async (renew) => {
      await app.cancelTask("charge", key);
      const result = await renew();
      resolve(await run.rival());
      return result;
    };
  });
  expect(await leased).toEqual([]);
  await until(() => expect(attempts[0]?.signal.aborted).toBe(true));
  attempts[0]?.end();
  await run.begun(2);
});

test("a sole owner runs a callback that a command of unknown outcome has set", async () => {
  const cluster = new MemoryCluster();
  await using app = await cluster.openMany({ Order }, { isAlone: true });
  await app.Order.get("a").place();
  await app.work("charge", () => {
    cluster.fault = async (apply) => {
      await apply();
      throw new RaftError("ERR_UNKNOWN_OUTCOME", "as planned");
    };
  });
  await until(async () => expect(await app.Order.get("a").isPaid()).toBe(true));
});
