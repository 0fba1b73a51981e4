import { afterEach, beforeEach, expect, onTestFinished, test, vi } from "vitest";
import { emit, schedule } from "../../../../src/index.ts";
import { MemoryCluster } from "../memory-cluster.ts";

// These tests fake flotilla's own timers, which normally keep real time.
vi.mock("../../../../src/timers.ts", async (original) => ({
  ...(await original<object>()),
  setTimeout: (task: () => void, ms: number) => setTimeout(task, ms),
  clearTimeout: (timer: NodeJS.Timeout) => clearTimeout(timer),
}));

beforeEach(() => {
  vi.useFakeTimers({ toFake: ["setTimeout", "clearTimeout"] });
});
afterEach(() => {
  vi.useRealTimers();
});

const HOUR_MS = 3_600_000;

class Alarm {
  static readonly reads = ["count"];
  rings = 0;
  count(): number {
    return this.rings;
  }
  set(ms: number): void {
    schedule(this, "ring", { in: ms, key: `in ${ms}` });
  }
  ring(): void {
    this.rings++;
    emit("ring");
  }
}

/** Two processes that have become idle. Only `idle` runs timers, a worker, a consumer and a subscription. */
async function start() {
  const cluster = new MemoryCluster();
  const idle = await cluster.openMany({ Alarm });
  const other = await cluster.openMany({ Alarm }, { runTimers: false });
  onTestFinished(async () => {
    await Promise.all([idle.stop(), other.stop()]);
    await cluster.store.stop();
  });
  const seen: string[] = [];
  await idle.work("mail", () => void seen.push("worker"));
  await idle.consume("log", () => void seen.push("consumer"));
  const subscription = idle.events().next();
  void subscription.then(() => seen.push("subscription")).catch(() => {});
  const pass = async (ms: number) => {
    for (let left = ms; left > 0; left -= 250) {
      cluster.time += Math.min(left, 250);
      await vi.advanceTimersByTimeAsync(Math.min(left, 250));
      for (let round = 0; round < 10; round++) await new Promise(setImmediate);
    }
  };
  await pass(1_000);
  const [read, propose] = [vi.spyOn(cluster.store, "read"), vi.spyOn(cluster.store, "propose")];
  return { cluster, idle, other, seen, pass, read, propose };
}

test("an idle app sends no command, and only renews one local long poll twice a minute", async () => {
  const { other, seen, pass, read, propose } = await start();
  await other.Alarm.get("a").set(0);
  await other.Alarm.get("a").set(HOUR_MS);
  await other.enqueue("mail", null);
  await other.enqueue("mail", null, { in: HOUR_MS });
  await pass(2_000);
  expect(seen.toSorted()).toEqual(["consumer", "subscription", "worker"]);
  // Until the figures of that activity are stored.
  await pass(61_000);
  read.mockClear();
  propose.mockClear();
  await pass(25_000);
  expect(read).not.toHaveBeenCalled();
  await pass(35_000);
  expect(read.mock.calls.map(([, options]) => (options?.minIndex ?? 0) > 0)).toEqual([true, true]);
  expect(propose).not.toHaveBeenCalled();
});

test("an idle executor runs another process's timer at once, and a later one when the wall clock has jumped to it", async () => {
  const { cluster, other, pass } = await start();
  const rings = () => cluster.events().last;
  await other.Alarm.get("a").set(0);
  await pass(1);
  expect(rings()).toBe(1);
  await other.Alarm.get("a").set(HOUR_MS);
  await pass(1_000);
  cluster.time += HOUR_MS;
  await pass(1_000);
  expect(rings()).toBe(2);
});

test("a view that arrives late does not hide another process's timer", async () => {
  const { cluster, idle, other, pass } = await start();
  let deliver = () => {};
  cluster.beforeAnswer = () => new Promise((resolve) => (deliver = resolve));
  const call = idle.Alarm.get("b").count();
  await pass(1);
  await other.Alarm.get("a").set(5_000);
  await pass(1_000);
  deliver();
  await call;
  await pass(5_000);
  expect(cluster.events().last).toBe(1);
});
