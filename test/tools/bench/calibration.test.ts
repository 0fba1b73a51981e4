import { afterEach, beforeEach, describe, expect, test, vi } from "vitest";
import { RaftError } from "../../../src/base/errors/errors.ts";
import { summarize } from "../../../src/tools/bench/harness/figures.ts";
import { checkSuccess, sampleOf } from "../../../src/tools/bench/harness/load.ts";
import { closedLoop, type LoopRun, openLoop } from "../../../src/tools/bench/harness/loops.ts";
import { delay } from "../../actors/fixtures/global-timers.ts";

// Subjects whose figures are known, in virtual time.

vi.mock("../../../src/timers.ts", async (original) => ({
  ...(await original<object>()),
  ...(await import("../../actors/fixtures/global-timers.ts")),
  setImmediate: (task: () => void) => setImmediate(task),
}));

beforeEach(() => void vi.useFakeTimers({ loopLimit: 1e6 }));
afterEach(() => void vi.useRealTimers());

type Call = () => Promise<unknown>;
const TIMES = { warmUp: 1, seconds: 1 };
const TIMEOUT = new RaftError("ERR_UNKNOWN_OUTCOME", "late", { cause: new RaftError("ERR_TIMEOUT", "late") });
const at = (time: number) => delay(time - performance.now());

/** Applies one command after the other. A call times out after 5 seconds, and is still applied. */
function queue(costMs: number, stall = { from: Number.POSITIVE_INFINITY, ms: 0 }): Call {
  let [free, stallAt] = [0, performance.now() + stall.from];
  return () => {
    free = Math.max(free, performance.now()) + costMs;
    if (free > stallAt) [free, stallAt] = [free + stall.ms, Number.POSITIVE_INFINITY];
    return free > performance.now() + 5_000 ? delay(5_000).then(() => Promise.reject(TIMEOUT)) : at(free);
  };
}

/** Answers all waiting calls at once, periodically. */
function bursts(periodMs: number): Call {
  const from = performance.now();
  return () => delay(periodMs - ((performance.now() - from) % periodMs));
}

function failingEveryOther(call: Call, error: Error): Call {
  let count = 0;
  return () => call().then(() => count++ % 2 === 0 && Promise.reject(error));
}

/** The figures of a run during which exactly one core is busy. */
async function resultOf(running: Promise<LoopRun>) {
  const [run] = await Promise.all([running, vi.runAllTimersAsync()]);
  const span = { ...run.span, cpuSeconds: run.span.seconds };
  const { figures, incidents, notes } = summarize([sampleOf({ ...run, span }, run.latencies.percentiles(100))]);
  const names = ["commits/s", "p50 ms", "p99 ms", "max ms", "CPU µs a command"];
  const [rate, p50, p99, max, cpu] = names.map((name) => figures[name]?.median);
  return { run, rate, p50, p99, max, cpu, notes, kinds: incidents?.map(({ kind }) => kind) ?? [] };
}

const closed = (call: Call, outstanding: number) => resultOf(closedLoop(undefined, call, { ...TIMES, outstanding }));
const open = (call: Call, rate: number, seconds = 1) =>
  resultOf(openLoop(undefined, call, { ...TIMES, rate, seconds }));
/** Matches within 2 %. */
const near = (value: number) => expect.closeTo(value, -Math.log10(0.04 * value));
const LEFT_OUT = { rate: undefined, p50: undefined, p99: undefined, cpu: undefined, kinds: ["timeouts"] };

describe("a closed loop", () => {
  test.each([
    [5, 1],
    [45, 100],
    [25, 64],
    [170, 1],
    [200, 20],
  ])("at %i ms a command with %i clients", async (ms, clients) => {
    const latency = near(ms * clients);
    const expected = { rate: near(1_000 / ms), p50: latency, p99: latency, cpu: near(1_000 * ms), kinds: [] };
    expect(await closed(queue(ms), clients)).toMatchObject(expected);
  });

  test.each([300, 700, 1_600, 4_000])("with a burst every %i ms", async (ms) => {
    expect(await closed(bursts(ms), 64)).toMatchObject({ rate: near(64_000 / ms), p50: near(ms), kinds: [] });
  });

  test("with a stall that outlasts the run", async () => {
    const result = await closed(queue(2, { from: 1_500, ms: 3_000 }), 4);
    expect(result).toMatchObject({ rate: near(250 / 3.5), p50: near(8), max: near(3_008) });
  });

  test("with a machine that throws for half of the commands", async () => {
    const call = failingEveryOther(queue(5), new RaftError("ERR_MACHINE_THREW", "no"));
    const result = await closed(call, 4);
    expect(result).toMatchObject({ rate: near(200), p50: near(20), cpu: near(5_000), kinds: [] });
    expect(result.run).toMatchObject({ failures: 0, threw: near(100), done: near(100), applied: near(200) });
  });

  test.each([60, 200])("at %i ms a command times out with 100 clients", async (ms) => {
    const result = await closed(queue(ms), 100);
    expect(result).toMatchObject(LEFT_OUT);
    expect(result.notes[0]).toMatch(/timed out.*left out/);
    expect(() => checkSuccess(result.run, "commands")).not.toThrow();
  });
});

describe("an open loop", () => {
  test("at a fixed cost", async () => {
    expect(await open(queue(25), 20)).toMatchObject({ rate: near(20), p50: near(25), p99: near(25), kinds: [] });
  });

  test.each([300, 700, 1_600])("with a burst every %i ms", async (ms) => {
    expect(await open(bursts(ms), 200)).toMatchObject({ rate: near(200), max: near(ms), kinds: [] });
  });

  test("with one long stall", async () => {
    // The slowest 5 of 500 calls each wait 9 ms less than the one before.
    const result = await open(queue(1, { from: 2_000, ms: 1_000 }), 100, 5);
    expect(result).toMatchObject({ rate: near(100), p50: near(1), p99: near(956), max: near(1_001), kinds: [] });
  });

  test("with backpressure", async () => {
    const call = failingEveryOther(queue(2), new RaftError("ERR_OVERLOADED", "full"));
    expect(await open(call, 200)).toMatchObject({ rate: near(100), p50: near(2), kinds: ["overloaded"] });
  });

  test("with backpressure during an outage", async () => {
    const from = performance.now();
    const full = new RaftError("ERR_OVERLOADED", "full");
    const call = () => (Math.abs(performance.now() - from - 1_500) < 200 ? Promise.reject(full) : delay(1));
    expect(await open(call, 200)).toMatchObject({ kinds: ["stall"] });
  });

  test.each([
    new DOMException("late", "TimeoutError"),
    new DOMException("enough", "AbortError"),
    new RaftError("ERR_ABORTED", "enough"),
  ])("with calls that end with $name: $message", async (error) => {
    expect(await open(failingEveryOther(queue(2), error), 200)).toMatchObject(LEFT_OUT);
  });

  test("with calls that a follower refuses at once", async () => {
    const call = failingEveryOther(queue(2), new RaftError("ERR_NOT_LEADER", "p2 is not the leader"));
    expect(await open(call, 200)).toMatchObject({ p50: near(2), kinds: [] });
  });

  test("stops making calls although none is answered for minutes", async () => {
    let made = 0;
    const call = () => {
      made++;
      return delay(120_000).then(() => Promise.reject(TIMEOUT));
    };
    expect(await open(call, 100)).toMatchObject(LEFT_OUT);
    expect(made).toBeLessThan(100 * 13);
  });

  test("above the machine's rate", async () => {
    expect(await open(queue(25), 60)).toMatchObject({ rate: near(40), kinds: ["overloaded"] });
    expect(await open(queue(25), 200)).toMatchObject(LEFT_OUT);
  });
});
