import { expect, test, vi } from "vitest";
import { type Clock, NODE_CLOCK } from "../../../../src/base/time/clock.ts";
import type { RaftError, TaskContext } from "../../../../src/index.ts";
import { EXCHANGE, type Exchanged } from "../../../../src/services/object/store/protocol.ts";
import { parseWorkOptions, type WorkOptions } from "../../../../src/services/object/tasks/work-options.ts";
import { RunningWorker } from "../../../../src/services/object/tasks/worker.ts";
import { openInMemory } from "../../../../src/tools/testing/memory/open-in-memory.ts";
import { MemoryCluster } from "../memory-cluster.ts";

// A handler that ignores its signal keeps its slot. A timer of over a second fires only when a test says so.

class Unused {}

const until = (check: () => unknown) => vi.waitFor(check, { timeout: 20_000, interval: 2 });

async function start(options: WorkOptions) {
  const cluster = new MemoryCluster();
  const app = await cluster.openMany({ Unused });
  const keys = [await app.enqueue("render", 1), await app.enqueue("render", 2)];
  const timers = new Set<{ ms: number; task: () => void }>();
  const after: Clock["after"] = (ms, task) => {
    if (ms <= 1_000) return NODE_CLOCK.after(ms, task);
    const timer = { ms, task };
    timers.add(timer);
    return () => timers.delete(timer);
  };
  const calls: (TaskContext & PromiseWithResolvers<void>)[] = [];
  const handler = (_input: unknown, context: TaskContext) => {
    calls.push({ ...context, ...Promise.withResolvers<void>() });
    return calls.at(-1)?.promise;
  };
  const warnings: RaftError[] = [];
  const warn = (error: RaftError) => warnings.push(error);
  const host = { session: cluster.store, descriptions: new Map(), warn, refresh() {}, directLeases: () => undefined };
  const clock = { ...NODE_CLOCK, wall: () => cluster.time, after };
  const settings = parseWorkOptions({ concurrency: 1, timeoutMs: 2_000, leaseMs: 100, stopMs: 0, ...options });
  const worker = new RunningWorker(host, clock, "render", handler, settings);
  await until(() => expect(calls).toHaveLength(1));
  return {
    app,
    cluster,
    worker,
    calls,
    keys,
    timers,
    warnings,
    fire(ms: number) {
      const timer = [...timers].find((one) => one.ms === ms);
      expect(timer).toBeDefined();
      timer?.task();
    },
    /** Waits until the first attempt is over and reported. */
    over: () => until(() => expect([calls[0]?.signal.aborted, worker.isBusy]).toEqual([true, false])),
    async [Symbol.asyncDispose]() {
      await worker.stop();
      await app.stop();
    },
  };
}

type Run = Awaited<ReturnType<typeof start>>;

test.each<[string, (run: Run) => unknown]>([
  ["has timed out", (run) => run.fire(2_000)],
  ["was cancelled", ({ app, calls }) => app.cancelTask("render", calls[0]?.key ?? "")],
  ["has lost its lease", ({ cluster }) => (cluster.time += 100)],
])("a handler that %s keeps its slot until it ends", async (_name, end) => {
  await using run = await start({});
  await end(run);
  await run.over();
  expect(run.calls).toHaveLength(1);
  run.calls[0]?.reject(new Error("too late"));
  await until(() => expect(run.calls).toHaveLength(2));
  expect(run.warnings).toHaveLength(1);
});

test("no task is leased for a slot that is held", async () => {
  await using run = await start({});
  run.fire(2_000);
  await run.over();
  const { result } = await run.cluster.store.propose<Exchanged>([
    EXCHANGE,
    "render",
    run.cluster.time,
    "b",
    100,
    [],
    2,
  ]);
  expect(result.leased.map(([key]) => key)).toEqual(run.keys.filter((key) => key !== run.calls[0]?.key));
});

test.each([
  [2_000, 60_000],
  [7_000, 70_000],
])("with a timeoutMs of %i a slot is freed after %i ms, once, and with a warning", async (timeoutMs, limitMs) => {
  await using run = await start({ timeoutMs });
  run.fire(timeoutMs);
  await run.over();
  run.fire(limitMs);
  await until(() => expect(run.calls).toHaveLength(2));
  expect(run.warnings[1]).toMatchObject({ code: "ERR_MACHINE_STUCK", message: expect.stringContaining(`${limitMs}`) });
  await run.app.enqueue("render", 3);
  run.calls[0]?.resolve();
  run.fire(timeoutMs);
  await run.over();
  expect(run.calls).toHaveLength(2);
});

test("stop() does not wait for a handler whose attempt is over, and leaves no timer", async () => {
  await using run = await start({ stopMs: 3_600_000 });
  run.fire(2_000);
  await run.over();
  await run.worker.stop();
  expect([...run.timers]).toEqual([]);
});

test("in memory, a held slot is freed by the clock of the test", async () => {
  const logger = { debug() {}, info() {}, warn() {}, error() {} };
  await using app = await openInMemory({ Unused }, { logger });
  const hang = vi.fn(() => new Promise(() => {}));
  await app.work("render", hang, { concurrency: 1, timeoutMs: 1 });
  await app.enqueue("render", null);
  await app.clock.advance(59_999);
  expect(hang).toHaveBeenCalledTimes(1);
  await app.clock.advance(1);
  expect(hang).toHaveBeenCalledTimes(2);
});
