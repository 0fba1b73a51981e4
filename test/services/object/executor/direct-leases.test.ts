import { setImmediate as nextIteration } from "node:timers/promises";
import { expect, test, vi } from "vitest";
import { NODE_CLOCK } from "../../../../src/base/time/clock.ts";
import { cancelTask, enqueue, RaftError, type WorkOptions } from "../../../../src/index.ts";
import { DirectLeases } from "../../../../src/services/object/executor/direct-leases.ts";
import {
  CHANGE_TASK,
  COMMIT,
  type Command,
  type Effect,
  EXCHANGE,
  TASK,
} from "../../../../src/services/object/store/protocol.ts";
import { openInMemory } from "../../../../src/tools/testing/index.ts";
import { MemoryCluster } from "../memory-cluster.ts";

// The commit of a sole owner leases its tasks to a waiting worker. The wall clock moves only when a test says so.

class Order {
  static indexes = { byNumber: { fields: ["number"], unique: true } } as const;
  number: number | undefined;
  hasPaid = false;
  place(inputs: string[], options = {}, number: number | undefined = undefined): void {
    this.number = number;
    for (const input of inputs) enqueue("charge", input, { onSuccess: [this, "paid"], ...options });
  }
  regret(): void {
    cancelTask("charge", enqueue("charge", "cancelled"));
  }
  paid(): void {
    this.hasPaid = true;
  }
}

const DAY = 86_400_000;
const until = (check: () => unknown) => vi.waitFor(check, { timeout: 20_000, interval: 2 });
const unknown = () => new RaftError("ERR_UNKNOWN_OUTCOME", "as planned", { outcome: "unknown" });

/** The store is in memory, so work that waits for no timer ends within a few iterations of the event loop. */
async function settle(): Promise<void> {
  for (let count = 0; count < 50; count++) await nextIteration();
}

/** An app with a waiting worker, whose handlers run until the test ends them. */
async function start(options: WorkOptions = {}, isAlone = true) {
  const cluster = new MemoryCluster();
  const app = await cluster.openMany({ Order }, { isAlone });
  const order = app.Order.get("a");
  await order.place([]);
  const begun: string[] = [];
  const ends: (() => void)[] = [];
  const work = (given: WorkOptions) =>
    app.work(
      "charge",
      (input, { attempt }) => {
        begun.push(`${input} ${attempt}`);
        return new Promise<void>((end) => ends.push(end));
      },
      { leaseMs: DAY, timeoutMs: DAY, stopMs: 0, ...given },
    );
  const worker = await work(options);
  await settle();
  const propose = vi.spyOn(cluster.store, "propose");
  return {
    cluster,
    app,
    order,
    worker,
    work,
    begun,
    ends,
    commands: () => propose.mock.calls.map(([command]) => (command as Command)[0]),
    committedTasks: () =>
      propose.mock.calls
        .map(([command]) => command as Command)
        .flatMap((command) => (command[0] === COMMIT ? command[6] : []))
        .flatMap((effect) => (effect[0] === TASK ? [effect[3]] : [])),
    async expectBegun(...expected: string[]) {
      await until(() => expect(begun).toEqual(expected));
      await settle();
      expect(begun).toEqual(expected);
    },
    /** Delays the next command until the returned function is called. */
    hold(): () => void {
      let release = () => {};
      const released = new Promise<void>((resolve) => (release = resolve));
      cluster.fault = (apply) => released.then(apply);
      return release;
    },
    [Symbol.asyncDispose]: () => app.stop(),
  };
}

test("a task adds one command to its call, and its callback another and two queries", async () => {
  await using run = await start();
  const read = vi.spyOn(run.cluster.store, "read");
  await run.order.place(["a"]);
  expect(run.begun).toEqual([]);
  await run.expectBegun("a 1");
  expect(run.commands()).toEqual([COMMIT]);
  run.ends[0]?.();
  await until(() => expect(run.commands()).toEqual([COMMIT, EXCHANGE, COMMIT]));
  await settle();
  expect(read).toHaveBeenCalledTimes(2);
});

test("the commit does not lease a task's only attempt", async () => {
  await using run = await start();
  await run.order.place(["a"], { retry: { attempts: 1 } });
  await run.expectBegun("a 1");
  expect(run.commands()).toEqual([COMMIT, EXCHANGE]);
});

test("in memory, a handler begins before the call has returned", async () => {
  await using app = await openInMemory({ Order });
  const handler = vi.fn();
  await app.work("charge", handler).then(settle);
  await app.Order.get("a").place(["a"]);
  expect(handler).toHaveBeenCalledOnce();
});

test("a worker of a shared store asks for its task", async () => {
  await using run = await start({}, false);
  await run.order.place(["a"]);
  await run.expectBegun("a 1");
  // Its watch may report the queue later, and make it ask again.
  expect(run.commands().slice(run.commands().indexOf(COMMIT))).toContain(EXCHANGE);
  expect(run.committedTasks()).toEqual([expect.not.objectContaining({ lease: expect.anything() })]);
});

test.each([
  ["concurrency", { concurrency: 1 }, {}],
  ["a rate", { rate: { max: 1, perMs: DAY } }, {}],
  ["a group", {}, { group: "g" }],
])("%s holds back the second task", async (_name, workOptions, options) => {
  for (const commits of [[["a", "b"]], [["a"], ["b"]]]) {
    await using run = await start(workOptions);
    for (const inputs of commits) await run.order.place(inputs, options).then(settle);
    await run.expectBegun("a 1");
  }
});

test("the rate of an earlier worker still holds", async () => {
  await using run = await start({ rate: { max: 1, perMs: DAY } });
  await run.worker.stop();
  await run.work({}).then(settle);
  await run.order.place(["a", "b"]);
  await run.expectBegun("a 1");
});

test("a task that is delayed, or cancelled by its own commit, does not begin", async () => {
  await using run = await start();
  await Promise.all([run.order.place(["later"], { in: DAY }), run.order.place(["now"])]).then(settle);
  await run.order.regret();
  await run.expectBegun("now 1");
});

test("the task of a commit that the store refuses does not begin, and frees its slot", async () => {
  await using run = await start({ concurrency: 1 });
  await run.app.Order.get("b").place([], {}, 7);
  await expect(run.order.place(["refused"], {}, 7)).rejects.toThrow("byNumber");
  await run.order.place(["a"]);
  await run.expectBegun("a 1");
});

test.each([
  ["is applied", true, true, ["a 1"]],
  ["is applied without an answer", true, false, ["a 1"]],
  ["is lost", false, false, []],
])("a commit that outlasts the lease and %s costs no attempt", async (_name, isApplied, isAnswered, expected) => {
  await using run = await start();
  run.cluster.fault = async (apply) => {
    run.cluster.time += 2 * DAY;
    const result = isApplied && (await apply());
    run.cluster.fault = () => Promise.reject(unknown());
    if (!isAnswered) throw unknown();
    return result;
  };
  expect(await run.order.place(["a"]).catch(({ code }) => code)).toBe(isAnswered ? undefined : "ERR_UNKNOWN_OUTCOME");
  await run.expectBegun(...expected);
  await run.order.place(["b"]);
  await run.expectBegun(...expected, "b 1");
});

test("the lease is renewed", async () => {
  await using run = await start({ leaseMs: 100 });
  await run.order.place(["a"]);
  await until(() => expect(run.commands().slice(0, 3)).toEqual([COMMIT, EXCHANGE, EXCHANGE]));
  await run.expectBegun("a 1");
});

test("a worker that stops during the commit returns the task", async () => {
  await using run = await start({ stopMs: DAY });
  const release = run.hold();
  const placed = run.order.place(["a"]);
  await settle();
  const stopped = run.worker.stop();
  await settle();
  release();
  await Promise.all([placed, stopped]);
  expect(run.begun).toEqual([]);
  await run.work({});
  await run.expectBegun("a 1");
});

test("a worker stops although the commit never ends", async () => {
  using after = vi.spyOn(NODE_CLOCK, "after");
  await using run = await start();
  const release = run.hold();
  const placed = run.order.place(["a"]);
  await settle();
  const stopped = run.worker.stop();
  const [, giveUp] = after.mock.lastCall ?? [];
  await settle();
  giveUp?.();
  await stopped;
  release();
  await placed;
  await run.expectBegun();
});

test("a commit leases only in a queue that has a worker, and in which it changes no other task", () => {
  const leases = new DirectLeases();
  for (const queue of ["free", "changed"]) leases.offerTo(queue, () => ({ lease: queue, due: DAY, settle() {} }));
  const task = { method: "", given: "[[]]", at: 0, due: 0 };
  const others: Effect[] = [
    [TASK, "idle", "a", task],
    [CHANGE_TASK, "changed", "b", "retry"],
    [TASK, "changed", "c", task],
  ];
  const { effects } = leases.grant([[TASK, "free", "d", task], ...others], 0);
  expect(effects).toEqual([[TASK, "free", "d", { ...task, lease: "free", due: DAY }], ...others]);
});
