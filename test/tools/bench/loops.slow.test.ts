import { setTimeout as sleep } from "node:timers/promises";
import { describe, expect, test } from "vitest";
import { summarize } from "../../../src/tools/bench/harness/figures.ts";
import { Latencies, together } from "../../../src/tools/bench/harness/latencies.ts";
import { closedLoop, closedLoopMicros, openLoop, openLoopMicros } from "../../../src/tools/bench/harness/loops.ts";
import { startSpan } from "../../../src/tools/bench/harness/meter.ts";
import { openInMemory } from "../../../src/tools/testing/index.ts";

const { signal } = new AbortController();

describe("latencies", () => {
  test("have three significant digits from nanoseconds to minutes", () => {
    const latencies = new Latencies();
    for (const ms of [0.0005, 0.25, 17, 90_000]) latencies.record(ms);
    const [first, second, third, last] = [0.25, 0.5, 0.75, 1].map((part) => latencies.quantile(part));
    expect(first).toBeCloseTo(0.0005, 5);
    expect(second).toBeCloseTo(0.25, 3);
    expect(third).toBeCloseTo(17, 1);
    expect(last).toBeGreaterThan(89_900);
    expect(last).toBeLessThan(90_100);
  });

  test("of several runs can be combined in one distribution, whose values ascend", () => {
    const runs = [new Latencies(), new Latencies()];
    for (let at = 1; at <= 1_000; at++) runs[at % 2]?.record(at);
    const { count, quantiles } = together(runs).distribution();
    expect(count).toBe(1_000);
    const values = quantiles.map(([, value]) => value);
    expect(values).toEqual([...values].sort((a, b) => a - b));
    expect(quantiles.find(([part]) => part === 0.5)?.[1]).toBeCloseTo(500, -1);
  });

  test("have no quantiles if none was recorded", () => {
    expect(new Latencies().quantile(0.5)).toBeNaN();
    expect(together([]).distribution()).toEqual({ unit: "ms", count: 0, quantiles: [] });
  });
});

describe("the closed loop", () => {
  test("has one call outstanding for each client, and numbers the calls of all", async () => {
    const active = new Set<number>();
    let made = 0;
    let most = 0;
    const call = async (count: number, client: number) => {
      expect(active.has(client)).toBe(false);
      expect(count).toBe(made++);
      active.add(client);
      most = Math.max(most, active.size);
      await sleep(1);
      active.delete(client);
    };
    const { done, failures } = await closedLoop(undefined, call, { outstanding: 5, seconds: 0.1, warmUp: 0.1, signal });
    expect(most).toBe(5);
    expect(failures).toBe(0);
    expect(done).toBeGreaterThan(0);
    expect(active.size).toBe(0);
  });

  test("counts failed calls separately", async () => {
    const call = () => Promise.reject(new Error("no"));
    const run = await closedLoop(undefined, call, { outstanding: 1, seconds: 0.1, warmUp: 0.1, signal });
    expect(run.done).toBe(0);
    expect(run.latencies.count).toBe(0);
    expect(run.failures).toBeGreaterThan(0);
    expect(summarize([{ figures: {} }, { ...run, figures: {} }]).notes).toEqual([expect.stringContaining("Error: no")]);
    expect(summarize([{ figures: {} }]).notes).toEqual([]);
  });

  test("ends although its calls need no I/O", async () => {
    let made = 0;
    const controller = new AbortController();
    // Without pauses no timer would fire. The failures make the clients back off, which lets the test end.
    const call = () => {
      if (++made < 2e7) return;
      controller.abort(new Error("the timers are starved"));
      throw controller.signal.reason;
    };
    const options = { outstanding: 2, seconds: 0.01, warmUp: 0.01, signal: controller.signal };
    expect((await closedLoop(undefined, call, options)).done).toBeGreaterThan(0);
  });

  test("runs on an app, in real time", async () => {
    class Counter {
      count = 0;
      add() {
        return ++this.count;
      }
    }
    await using app = await openInMemory({ Counter });
    const run = await closedLoop(app, () => app.Counter.get("a").add(), { outstanding: 2, seconds: 0.05, warmUp: 0 });
    expect(run).toMatchObject({ isVirtual: false, failures: 0 });
    expect(run.figures["calls/s"]).toBeGreaterThan(0);
    expect(await app.Counter.get("a").add()).toBeGreaterThan(run.done);
  });

  test("ends when its signal is aborted", async () => {
    const controller = new AbortController();
    const loop = closedLoop(undefined, () => sleep(1), {
      outstanding: 1,
      seconds: 60,
      warmUp: 60,
      signal: controller.signal,
    });
    controller.abort();
    await expect(loop).rejects.toThrow("abort");
  });
});

describe("the open loop", () => {
  test("counts latencies from when a call was due, so that calls that wait during a stall count", async () => {
    // All answers wait for the end of a stall, as with a server that hangs.
    const stallEnds = performance.now() + 400;
    const call = () => sleep(Math.max(0, stallEnds - performance.now()));
    const { latencies } = await openLoop(undefined, call, { rate: 1_000, seconds: 0.3, warmUp: 0, signal });
    // A closed loop would have made only one call.
    expect(latencies.count).toBeGreaterThanOrEqual(299);
    expect(latencies.quantile(1)).toBeGreaterThan(300);
    expect(latencies.quantile(0.5)).toBeGreaterThan(150);
  });

  test("has figures for each phase, which together are those of the whole run", async () => {
    let delayMs = 50;
    const during = async (nextPhase: () => void) => {
      await sleep(200);
      nextPhase();
      delayMs = 0;
      await sleep(100);
    };
    const run = await openLoop(undefined, () => sleep(delayMs), { rate: 500, seconds: 9, warmUp: 0, during, signal });
    const [slow, quick, ...others] = run.phases;
    expect(others).toEqual([]);
    expect(slow?.latencies.count).toBeGreaterThanOrEqual(99);
    expect(slow?.latencies.quantile(0)).toBeGreaterThanOrEqual(49);
    expect(quick?.latencies.count).toBeGreaterThanOrEqual(49);
    expect(quick?.latencies.quantile(0)).toBeLessThan(49);
    expect(run.latencies.count).toBe((slow?.latencies.count ?? 0) + (quick?.latencies.count ?? 0));
    expect(run.lateness.count).toBe(run.latencies.count);
  });

  test("also counts calls that fail long after they were due", async () => {
    const call = () => sleep(400).then(() => Promise.reject(new Error("no")));
    const run = await openLoop(undefined, call, { rate: 100, seconds: 0.2, warmUp: 0, signal });
    expect(run.latencies.count).toBe(0);
    expect(run.failures).toBeGreaterThanOrEqual(19);
    expect(run.failures).toBe(run.lateness.count);
    expect(run.failure).toBe("Error: no");
  });

  test("handles answers between the many calls that are due after a stall", async () => {
    let made = 0;
    let mostBetween = 0;
    let isToStall = false;
    let isOver = false;
    const call = async () => {
      // Blocks the loop's own thread once, for 200 ms.
      for (const end = performance.now() + 200; isToStall && performance.now() < end;);
      isToStall = false;
      const number = ++made;
      await new Promise((resolve) => setImmediate(resolve));
      if (!isOver) mostBetween = Math.max(mostBetween, made - number);
    };
    // The stall is neither at the beginning nor at the end, where the loop makes all due calls in one loop iteration.
    const during = async () => {
      isToStall = true;
      await sleep(1_000);
      isOver = true;
    };
    await openLoop(undefined, call, { rate: 50_000, seconds: 1, warmUp: 0, during, signal });
    expect(made).toBeGreaterThanOrEqual(49_999);
    // 10,000 calls were due after the stall.
    expect(mostBetween).toBeLessThan(10_000);
  });

  test("makes the requested number of calls, even if timers are late", async () => {
    const { latencies, lateness, failures } = await openLoop(undefined, async () => {}, {
      rate: 2_000,
      seconds: 0.3,
      warmUp: 0,
      signal,
    });
    expect(failures).toBe(0);
    expect(latencies.count).toBeGreaterThanOrEqual(599);
    expect(lateness.count).toBe(latencies.count);
  });
});

test.each([
  ["closed", closedLoopMicros],
  ["open", openLoopMicros],
])("the %s loop can measure its own cost", async (_name, measure) => {
  const micros = await measure(64, signal);
  expect(micros).toBeGreaterThan(0);
  expect(Number.isFinite(micros)).toBe(true);
});

test("a span reports the CPU time of the thread that measures", async () => {
  const stop = startSpan();
  const end = performance.now() + 60_000;
  let burnt = process.cpuUsage();
  // Runs until this thread has used some CPU time, even on a busy machine.
  while (performance.now() < end) {
    burnt = process.cpuUsage(burnt);
    if (stop().cpuSeconds > 0.05) break;
  }
  const span = stop();
  const idle = startSpan();
  await sleep(20);
  expect(span.cpuSeconds).toBeGreaterThan(0.05);
  if (process.platform !== "linux") return;
  expect(span.clientCpuSeconds).toBeGreaterThan(0.02);
  expect(span.clientCpuSeconds).toBeLessThanOrEqual(span.cpuSeconds * 1.1);
  expect(idle().clientCpuSeconds).toBeLessThan(span.clientCpuSeconds);
});
