import { setImmediate as nextIteration } from "node:timers/promises";
import { expect, test, vi } from "vitest";
import { enqueue, RaftError, type TaskContext } from "../../../src/index.ts";
import { EXCHANGE, type Exchanged } from "../../../src/object/store/protocol.ts";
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
