import { AsyncLocalStorage } from "node:async_hooks";
import { randomUUID } from "node:crypto";
import { once } from "node:events";
import { readFile } from "node:fs/promises";
import { createServer } from "node:http";
import type { AddressInfo } from "node:net";
import { setInterval as every, scheduler, setTimeout as sleep } from "node:timers/promises";
import { promisify, types } from "node:util";
import { runInNewContext } from "node:vm";
import { describe, expect, onTestFinished, test, vi } from "vitest";
import { delay, wallNow } from "../../../../src/timers.ts";
import { History, simulateCluster } from "../../../../src/tools/testing/index.ts";

const DAY_MS = 86_400_000;
const PUT = { op: "put", key: "a", value: 1 };
const promisified = promisify(setTimeout);
const { random } = Math;
const timeout = (ms: number) => new Promise((resolve) => setTimeout(resolve, ms));

function isReal(): boolean {
  const [before, now, after] = [wallNow(), Date.now(), wallNow()];
  return before <= now && now <= after;
}

function diceWith(roll: () => unknown) {
  return class {
    apply = () => roll();
    query() {}
    snapshot = () => new Uint8Array();
    restore() {}
  };
}

/** Two clients that back off while the leader is replaced. */
async function story(seed: number): Promise<unknown> {
  await using cluster = await simulateCluster({ seed });
  await (await cluster.leader()).crash();
  const client = async () => {
    await timeout(Math.random() * 1_000);
    return [(await cluster.propose(PUT)).index, new Date().toISOString(), performance.now(), randomUUID()];
  };
  return await Promise.all([cluster.clock.run(client), cluster.clock.run(client)]);
}

describe("clock.run", () => {
  test.each<[string, (ms: number) => Promise<unknown>]>([
    ["setTimeout", timeout],
    ["an unreferenced timer", (ms) => new Promise((resolve) => setTimeout(resolve, ms).unref())],
    ["a named import", (ms) => sleep(ms)],
    ["promisify(setTimeout)", promisified],
    ["scheduler.wait", (ms) => scheduler.wait(ms)],
    ["AbortSignal.timeout", (ms) => once(AbortSignal.timeout(ms), "abort")],
  ])("sleeps for a day with %s", async (_, wait) => {
    await using cluster = await simulateCluster();
    const clocks = () => [Date.now(), Date.parse(new Date().toJSON()), performance.now(), cluster.clock.now()];
    const passed = await cluster.clock.run(async () => {
      const before = clocks();
      await wait(DAY_MS);
      return clocks().map((now, at) => now - Number(before[at]));
    });
    expect(passed).toEqual(Array(4).fill(DAY_MS));
  });

  test("repeats with its seed, beside other clusters and under fake timers", async () => {
    const [one, again, other] = await Promise.all([story(1), story(1), story(2)]);
    expect(again).toEqual(one);
    expect(other).not.toEqual(one);
    vi.useFakeTimers({ now: 0 });
    onTestFinished(() => void vi.useRealTimers());
    expect(await story(1)).toEqual(one);
    const faked = timeout(DAY_MS);
    vi.advanceTimersByTime(DAY_MS);
    await faked;
    expect(Date.now()).toBe(DAY_MS);
    vi.useRealTimers();
    expect(await story(1)).toEqual(one);
    expect([isReal(), new Date().constructor === Date]).toEqual([true, true]);
  });

  test("orders, refreshes and clears timers as Node.js does, and cancels those that are left", async () => {
    await using cluster = await simulateCluster();
    const storage = new AsyncLocalStorage<string>();
    const seen: unknown[] = [];
    const real = setTimeout(() => seen.push("real"), 1);
    await cluster.clock.run(async () => {
      clearTimeout(real);
      clearTimeout(Number(setTimeout(() => seen.push("cleared"), 1)));
      for (const name of "abcde") storage.run(name, () => setTimeout(() => seen.push(storage.getStore()), 5));
      setInterval(() => seen.push("tick"), 40);
      const late = setTimeout(() => seen.push("refreshed"), 30);
      await sleep(20);
      late.refresh();
      await sleep(70);
    });
    await Promise.all([cluster.clock.advance(1_000), delay(2)]);
    expect(seen).toEqual([..."abcde", "tick", "refreshed", "tick"]);
  });

  test("gives code that outlives it the time of its caller", async () => {
    await using cluster = await simulateCluster();
    const { run, advance, now } = cluster.clock;
    const leave = <Seen>(look: () => Seen) => run(() => ({ left: advance(10).then(look) }));
    expect(await (await leave(isReal)).left).toBe(true);
    expect(await run(async () => (await leave(() => Date.now() - now())).left)).toBe(0);
  });

  test("does not skip past a call's deadline towards a distant timer", async () => {
    await using cluster = await simulateCluster();
    for (const peer of cluster.peers) await peer.crash();
    const before = cluster.clock.now();
    await cluster.clock.run(async () => {
      setTimeout(() => {}, DAY_MS);
      await expect(cluster.propose(PUT, { timeoutMs: 60_000 })).rejects.toThrow();
    });
    expect(cluster.clock.now() - before).toBeLessThan(62_000);
  });

  test("stands still during real I/O, whatever timers Node.js sets for it", async () => {
    await using cluster = await simulateCluster();
    const server = createServer((_, response) => response.setHeader("connection", "close").end("hello"));
    onTestFinished(() => void server.close());
    await once(server.listen(0, "127.0.0.1"), "listening");
    const before = cluster.clock.now();
    const seen = await cluster.clock.run(async () => {
      await readFile(new URL(import.meta.url));
      const response = await fetch(`http://127.0.0.1:${(server.address() as AddressInfo).port}`);
      return [await response.text(), Date.now()];
    });
    expect(seen).toEqual(["hello", before]);
  });

  test("rejects with what the function or a timer throws", async () => {
    await using cluster = await simulateCluster();
    const fail = () => expect.unreachable("mine");
    await expect(cluster.clock.run(fail)).rejects.toThrow("mine");
    await expect(cluster.clock.run(() => new Promise(() => setInterval(fail, 5)))).rejects.toThrow("mine");
    await expect(cluster.clock.run(5 as never)).rejects.toMatchObject({ code: "ERR_INVALID_OPTION" });
  });

  test("ends a loop of retries when the cluster stops, but not the function that stops it", async () => {
    const cluster = await simulateCluster();
    const retrying = cluster.clock.run(async () => {
      for (;;) await sleep(100).catch(() => {});
    });
    const ended = expect(retrying).rejects.toMatchObject({ code: "ERR_STOPPED" });
    await cluster.clock.run(() => cluster.stop());
    await ended;
    await expect(cluster.clock.run(() => {})).rejects.toMatchObject({ code: "ERR_STOPPED" });
  });

  test("times a history, which keeps its order outside the run too", async () => {
    await using cluster = await simulateCluster();
    const history = new History();
    const record = (ms: number) => history.record(0, null, () => sleep(ms));
    await record(1);
    await cluster.clock.run(() => record(5_000).then(() => record(1)));
    await record(1);
    const times = history.operations.flatMap((one) => [one.call, Number(one.return)]);
    expect(times).toEqual([...new Set(times)].sort((one, other) => one - other));
    expect(Number(times[3]) - Number(times[2])).toBe(5e9);
  });
});

describe("a machine that keeps Math.random in a constant", () => {
  test("draws the same numbers within a run and outside", async () => {
    await using one = await simulateCluster({ machine: diceWith(random), seed: 1 });
    await using other = await simulateCluster({ machine: diceWith(random), seed: 1 });
    expect(await one.clock.run(() => one.propose(null))).toEqual(await other.propose(null));
  });

  test("is told so if that function is the real one", async () => {
    const cluster = await simulateCluster({ machine: diceWith(runInNewContext("Math.random")) });
    await expect(cluster.propose(null).finally(() => cluster.stop())).rejects.toThrow(/captured Math\.random/);
  });
});

test("a failure that the code of a run has swallowed fails the disposal", async () => {
  const printed = vi.spyOn(console, "error").mockImplementation(() => {});
  onTestFinished(() => printed.mockRestore());
  const cluster = await simulateCluster({ machine: diceWith(runInNewContext("Math.random")) });
  await cluster.clock.run(async () => {
    for (let attempt = 0; attempt < 3; attempt++) await cluster.propose(null).catch(() => {});
  });
  await expect(cluster[Symbol.asyncDispose]()).rejects.toThrow(/captured Math\.random/);
});

test("advance includes the timers that are due at its end", async () => {
  for (let seed = 1; seed <= 10; seed++) {
    await using cluster = await simulateCluster({ seed, peers: 1 });
    let ticks = 0;
    await cluster.clock.run(async () => {
      setInterval(() => ticks++, 100);
      await cluster.clock.advance(1_000);
      expect(ticks).toBe(10);
    });
  }
});

describe("a subclass or copy of a clock", () => {
  /** Makes them now, and returns a function that reads the wall clock through each. */
  function copyClocks(): () => number[] {
    class Stamp extends Date {}
    class Later extends Stamp {}
    const [Copy, { now }] = [Date, Date];
    const Constructor = new Date().constructor as DateConstructor;
    return () => [...[Stamp, Later, Copy, Constructor].map((Class) => new Class().getTime()), Stamp.now(), now()];
  }
  const monotonic = performance.now.bind(performance);

  test("from any run has virtual time within a run, and real time outside", async () => {
    await using cluster = await simulateCluster();
    const { run, now } = cluster.clock;
    const fromEarlierRun = await run(copyClocks);
    await run(() => {
      expect(new Set([fromEarlierRun, copyClocks()].flatMap((read) => read()))).toEqual(new Set([now()]));
      expect(monotonic()).toBe(performance.now());
    });
    const [before, times, after] = [wallNow(), fromEarlierRun(), wallNow()];
    expect(times.filter((time) => time < before || time > after)).toEqual([]);
  });

  test("from a state machine's module has the command's time within apply", async () => {
    const source = `const read = (${copyClocks})();
      export default class {
        apply = (_, { time }) => [time, ...read()];
        query() {}
        snapshot = () => new Uint8Array();
        restore() {}
      }`;
    await using cluster = await simulateCluster({ machine: `data:text/javascript,${encodeURIComponent(source)}` });
    const { result } = await cluster.propose(null);
    expect(new Set(result as number[]).size).toBe(1);
    expect(types.isProxy(Date)).toBe(false);
  });
});

test("outside a run, Date is the real class, which libraries use as a key", async () => {
  await using cluster = await simulateCluster();
  await Promise.all([1, 2].map((ms) => cluster.clock.run(() => sleep(ms))));
  expect([types.isProxy(Date), types.isProxy(new Date().constructor)]).toEqual([false, false]);
});

describe.each([
  ["timeout", (task: () => void) => setTimeout(task, 10), 1],
  ["interval", (task: () => void) => setInterval(task, 10), 3],
])("an earlier run's %s", (_, set, timesPerRun) => {
  test.each([0, 15])("is set again by refresh until it is cleared, if that run took %i ms", async (ms) => {
    await using cluster = await simulateCluster();
    await using other = await simulateCluster();
    const task = vi.fn();
    const timer = await cluster.clock.run(() => sleep(ms, set(task)));
    const firings = async ({ clock }: typeof cluster, use: () => unknown) => {
      task.mockClear();
      await clock.run(() => sleep(35, use()));
      return task.mock.calls.length;
    };
    expect(await firings(cluster, () => timer.unref().ref())).toBe(0);
    expect(await firings(cluster, () => timer.refresh())).toBe(timesPerRun);
    expect(await firings(other, () => timer.unref().refresh())).toBe(timesPerRun);
    expect(await firings(cluster, () => clearTimeout(Number(timer.refresh())))).toBe(0);
    expect(await firings(cluster, () => timer.refresh())).toBe(0);
  });

  test("is real after a refresh outside any run, and keeps the process alive only with a reference", async () => {
    await using cluster = await simulateCluster();
    const task = vi.fn();
    const timer = await cluster.clock.run(() => set(task).unref());
    const referenced = () => process.getActiveResourcesInfo().filter((kind) => kind === "Timeout").length;
    const others = referenced();
    const after = (use: () => unknown) => [use(), referenced() - others][1];
    expect([() => timer.refresh(), () => timer.ref(), () => timer.unref()].map(after)).toEqual([0, 1, 0]);
    await expect.poll(() => task.mock.calls.length).toBeGreaterThanOrEqual(timesPerRun);
    const before = referenced();
    clearTimeout(timer.refresh().ref());
    expect(referenced()).toBe(before);
  });
});

test("an iterator of ticks from an earlier run continues in the time of its caller", async () => {
  await using cluster = await simulateCluster();
  const { run, now } = cluster.clock;
  const ticks = await run(() => every(10));
  const timeOfTick = async () => {
    const before = now();
    await ticks.next();
    return now() - before;
  };
  expect([await run(timeOfTick), await run(timeOfTick), await timeOfTick(), await run(timeOfTick)]).toEqual([
    10, 10, 0, 10,
  ]);
});

test("Date within a run has the offset of faults.clock", async () => {
  await using cluster = await simulateCluster();
  await cluster.faults.clock({ offsetMs: DAY_MS });
  await cluster.clock.run(async () => expect(Date.now()).toBe(cluster.clock.now()));
});
