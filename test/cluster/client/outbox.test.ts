import { getEventListeners } from "node:events";
import { expect, it, onTestFinished, vi } from "vitest";
import { simulateCluster } from "../../../src/tools/testing/index.ts";

/** A queue. `shift` is not idempotent, so it shows a command that is applied twice. */
class Queue {
  static module = import.meta.url;
  state = { items: [] as unknown[] };
  apply(command: { push: unknown[] } | "shift" | "ignore" | "throw") {
    if (command === "throw") throw new Error("no such mail");
    if (command === "shift") this.state.items.shift();
    else if (command !== "ignore") this.state.items.push(...command.push);
  }
  query(query: "first" | "all") {
    if (this.state.items[0] === "unreadable" && query === "first") throw new Error("unreadable");
    return query === "all" ? this.state.items : this.state.items[0];
  }
}

async function start(options: { maxPendingBytes?: number } = {}) {
  const warnings: string[] = [];
  const warn = (...values: unknown[]) => warnings.push(...values.filter((value) => typeof value === "string"));
  const cluster = await simulateCluster({
    ...options,
    machine: Queue,
    logger: { debug() {}, info() {}, warn, error() {} },
  });
  onTestFinished(() => cluster.stop());
  const session = cluster.session();
  return { cluster, clock: cluster.clock, warnings, push: (...push: unknown[]) => session.propose({ push }) };
}

it("handles each answer other than undefined once and in order, also those from before it", async () => {
  const { cluster, clock, push, warnings } = await start();
  const handle = vi.fn(async (_item: unknown) => "shift" as const);
  await push(0, null);
  await cluster.outbox("first", handle);
  await push("", false, { id: 1 }, { id: 1 });
  await clock.advance(60_000);
  expect(handle.mock.calls.flat()).toEqual([0, null, "", false, { id: 1 }, { id: 1 }]);
  expect(warnings).toEqual([]);
});

it("outlasts a minute without a majority and a leader's crash, and repeats neither a call nor a command", async () => {
  const { cluster, clock, push } = await start();
  const handled: unknown[] = [];
  await cluster.outbox("first", async (item) => {
    handled.push(item);
    if (item === 1) await cluster.faults.partition(...cluster.peers.map(({ id }) => [id]));
    if (item === 2) void cluster.leader().then((leader) => leader.crash());
    return "shift" as const;
  });
  await push(1, 2, 3);
  await clock.advance(60_000);
  expect(handled).toEqual([1]);
  await cluster.faults.heal();
  await clock.advance(10_000);
  expect(handled).toEqual([1, 2, 3]);
});

it("does not call the function again because other calls leave no room for its command", async () => {
  const { cluster, clock, push } = await start({ maxPendingBytes: 1 << 20 });
  const handle = vi.fn(async () => {
    await cluster.faults.partition(...cluster.peers.map(({ id }) => [id]));
    for (const bytes of [50_000, 1_000, 0]) {
      const padded = { push: [], padding: "x".repeat(bytes) };
      for (let count = 0; count < 100; count++) cluster.propose(padded).catch(() => {});
    }
    return "shift" as const;
  });
  await cluster.outbox("first", handle);
  await push(1);
  await clock.advance(3_000);
  await cluster.faults.heal();
  await clock.advance(10_000);
  expect([handle.mock.calls.length, await cluster.query("all")]).toEqual([1, []]);
});

it.each([
  ["an answer that stays", () => "ignore" as const, /^outbox 'all': the answer is still the same after 8 calls/],
  ["a function without a command", () => {}, /the answer is still the same/],
  ["a command that throws", () => "throw" as const, /the command has failed, and is retried: .*no such mail/],
  ["a function that rejects", () => Promise.reject(new Error("down")), /the function has failed, and is retried: down/],
])("backs off from %s, and warns once", async (_, fail, warning) => {
  const { cluster, clock, push, warnings } = await start();
  const handle = vi.fn((items: unknown) => {
    (items as unknown[]).push("changed by the function");
    return fail();
  });
  await push(1);
  await cluster.outbox("all", handle);
  await clock.advance(60_000);
  expect(handle.mock.calls.length).toBeGreaterThan(10);
  expect(handle.mock.calls.length).toBeLessThan(20);
  expect(warnings).toEqual([expect.stringMatching(warning)]);
});

it("does not call a failing function again for each other answer", async () => {
  const { cluster, push } = await start();
  const handle = vi.fn(() => Promise.reject(new Error("down")));
  await cluster.outbox("all", handle);
  for (let item = 0; item < 30; item++) {
    await push(item);
    await cluster.clock.advance(100);
  }
  expect(handle.mock.calls.length).toBeLessThan(8);
});

it("rejects if its first query fails, and retries a later one", async () => {
  const { cluster, clock, push, warnings } = await start();
  const handle = vi.fn((_item: unknown) => "shift" as const);
  await cluster.outbox("first", handle);
  await push("unreadable", 1);
  await expect(cluster.outbox("first", handle)).rejects.toMatchObject({ code: "ERR_MACHINE_THREW" });
  await clock.advance(20_000);
  await cluster.propose("shift");
  await clock.advance(20_000);
  expect(handle.mock.calls).toEqual([[1]]);
  expect(warnings).toEqual([expect.stringContaining("the query has failed")]);
});

it("still proposes the command of the item that it handles when its signal is aborted, and then ends", async () => {
  const { cluster, clock, push } = await start();
  const ending = new AbortController();
  const handle = () => {
    ending.abort();
    return "shift" as const;
  };
  await cluster.outbox("first", handle, { signal: ending.signal });
  await push(1, 2);
  await clock.advance(20_000);
  expect(await cluster.query("all")).toEqual([2]);
  expect(getEventListeners(ending.signal, "abort")).toEqual([]);
});

it("refuses what is no function, and an unknown option", async () => {
  const { cluster } = await start();
  await expect(cluster.outbox("first", "shift" as never)).rejects.toThrow("outbox: handle: expected a function");
  await expect(cluster.outbox("first", () => {}, { singal: 1 } as never)).rejects.toThrow("did you mean signal?");
});
