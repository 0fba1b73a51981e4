import crypto, { randomUUID } from "node:crypto";
import { describe, expect, expectTypeOf, onTestFinished, test, vi } from "vitest";
import { KvClient } from "../../../../src/cluster/kv/client.ts";
import DurableKeyValueMap from "../../../../src/cluster/kv/map/durable-key-value.ts";
import type { ApplyContext } from "../../../../src/machine/state-machine.ts";
import {
  type Cluster,
  drawNemesis,
  LabError,
  runNemesis,
  simulateCluster,
  spawnCluster,
  type TestCluster,
} from "../../../../src/tools/testing/index.ts";
import Locks from "../fixtures/locks.ts";
import { exercise, OPTIONS } from "./shared-body.ts";

const DAY_MS = 86_400_000;
const PUT = { op: "put", key: "a", value: 1 };

class Stateless {
  query(): unknown {
    return null;
  }
  snapshot() {
    return new Uint8Array();
  }
  restore() {}
}

/** Returns everything that differs from run to run unless the cluster controls it. */
class Dice extends Stateless {
  apply(_: unknown, { time }: ApplyContext) {
    const random = [
      Math.random(),
      randomUUID(),
      crypto.randomUUID(),
      globalThis.crypto.getRandomValues(new Uint8Array(4)),
    ];
    return { time, clocks: [Date.now(), Date.parse(new Date().toISOString()), performance.now()], random };
  }
}

/** A run with faults, as text. */
async function story(seed: number): Promise<string> {
  await using cluster = await simulateCluster({ machine: Dice, seed, restart: { intensity: Infinity } });
  const session = cluster.session();
  const results: unknown[] = [];
  const work = async () => {
    for (let count = 0; count < 20; count++) {
      results.push(await session.propose(count, { timeoutMs: 60_000 }));
      await cluster.clock.advance(100);
    }
  };
  await Promise.all([work(), runNemesis(cluster, drawNemesis({ seed, peers: ["p1", "p2", "p3"], forMs: 3_000 }))]);
  return JSON.stringify([cluster.cluster, results, await cluster.totals(), cluster.clock.now()]);
}

test.each([
  ["the map", {}],
  ["a durable class", { machine: DurableKeyValueMap, snapshotEvery: 5 }],
  ["a cluster that sleeps", { quiesce: true, snapshotEvery: 0 }],
])("the body that runs on threads also runs with %s", async (_, options) => {
  await using cluster = await simulateCluster({ ...OPTIONS, ...options });
  await exercise(cluster);
});

test("one type describes both clusters, and the machine types the calls", async () => {
  expectTypeOf<Cluster>().toExtend<TestCluster<Locks>>();
  await using cluster = await simulateCluster({ machine: Locks });
  expectTypeOf(cluster).toExtend<TestCluster>();
  const token = await cluster.query("a");
  expectTypeOf(token).toEqualTypeOf<number | undefined>();
  expect(token).toBeUndefined();
});

describe("a seed", () => {
  test("repeats the run, also beside other clusters", async () => {
    const alone = await story(1);
    const [one, other, again] = await Promise.all([story(1), story(2), story(1)]);
    expect([one, again]).toEqual([alone, alone]);
    expect(other).not.toBe(alone);
  });

  test("repeats the run under fake timers", async () => {
    const real = await story(3);
    vi.useFakeTimers();
    onTestFinished(() => void vi.useRealTimers());
    expect(await story(3)).toBe(real);
  });

  test("comes from FLOTILLA_SEED, unless it is given", async () => {
    onTestFinished(() => void vi.unstubAllEnvs());
    vi.stubEnv("FLOTILLA_SEED", " 42 ");
    await using cluster = await simulateCluster();
    await using other = await simulateCluster({ seed: 0 });
    expect([cluster.seed, other.seed]).toEqual([42, 0]);
    vi.stubEnv("FLOTILLA_SEED", "4x");
    await expect(simulateCluster()).rejects.toThrow(/^FLOTILLA_SEED: expected an integer.*'4x'/);
  });

  test("is named by a helper that fails", async () => {
    await using cluster = await simulateCluster({ seed: 77 });
    await cluster.faults.all({ blocked: true });
    await expect(cluster.checkOneLeader()).rejects.toThrow(/^No leader.*FLOTILLA_SEED=77/s);
  });
});

describe("the machine", () => {
  test("sees the entry's time, and leaves the globals alone", async () => {
    const globals = () => [
      Date,
      Date.now,
      Math.random,
      performance.now,
      crypto.randomUUID,
      crypto.webcrypto.getRandomValues,
    ];
    const before = globals();
    await using cluster = await simulateCluster({ machine: Dice });
    await cluster.clock.advance(DAY_MS);
    const { time, clocks } = (await cluster.propose(null)).result;
    expect(clocks).toEqual([time, time, time]);
    expect(cluster.clock.now() - time).toBeLessThan(100);
    expect(globals()).toEqual(before);
  });

  test("sees the cluster's time in a query", async () => {
    class Today extends Dice {
      override query() {
        return new Date().toISOString().slice(0, 10);
      }
    }
    await using cluster = await simulateCluster({ machine: Today });
    await cluster.clock.advance(DAY_MS);
    expect(await cluster.query(undefined)).toBe("2026-01-02");
  });

  test("may answer with the time of the query", async () => {
    class Now extends Dice {
      override query() {
        return Date.now();
      }
    }
    await using cluster = await simulateCluster({ machine: Now });
    // A peer that lags has its answers checked later, once replays have become expensive.
    await cluster.disconnect("p1");
    for (let count = 0; count < 100; count++) {
      await cluster.propose(count);
      await cluster.query(undefined);
      expect(await cluster.peer("p1").query(undefined, { consistency: "local" })).toBeLessThan(cluster.clock.now());
    }
  });

  test("fails the cluster if its snapshot omits a field", async () => {
    class Forgetful extends Stateless {
      #total = 0;
      apply(amount: number) {
        this.#total += amount;
      }
      override query() {
        return this.#total;
      }
    }
    const cluster = await simulateCluster({ machine: Forgetful, peers: 1 });
    await cluster.one(2, 1);
    await cluster.peer("p1").snapshot();
    await cluster.restart("p1");
    await expect(cluster.query(undefined)).rejects.toThrow(/^the query .* different answers.*snapshot.*FLOTILLA_SEED/s);
    await expect(cluster.stop()).rejects.toThrow(LabError);
  });

  test("has its states compared by stop()", async () => {
    let instances = 0;
    class Numbered extends Dice {
      readonly #number = instances++;
      override snapshot() {
        return new TextEncoder().encode(JSON.stringify({ number: this.#number }));
      }
    }
    const cluster = await simulateCluster({ machine: Numbered });
    await cluster.one(null, 3);
    await expect(cluster.stop()).rejects.toThrow(/^the states differ/);
  });

  test("gets its own copy of the options", async () => {
    class Stack extends Stateless {
      readonly items: number[];
      constructor(items: number[]) {
        super();
        this.items = items;
      }
      apply(item: number) {
        return this.items.push(item);
      }
    }
    await using cluster = await simulateCluster({ machine: { module: Stack, options: [1, 2] } });
    expect((await cluster.propose(3)).result).toBe(3);
  });

  test("may be a module", async () => {
    const code = "export default class { apply(n) { return n + 1 } query() {} snapshot() { return [] } restore() {} }";
    await using cluster = await simulateCluster({ machine: new URL(`data:text/javascript,${code}`) });
    expect((await cluster.propose(1)).result).toBe(2);
  });

  test("is refused if it lacks a method", async () => {
    await expect(simulateCluster({ machine: Stateless as never })).rejects.toThrow(
      /class Stateless has no method apply/,
    );
  });

  test("fails the cluster if its results differ, unless compareResults is false", async () => {
    let count = 0;
    class Counting extends Stateless {
      apply() {
        return { count: count++ };
      }
    }
    const cluster = await simulateCluster({ machine: Counting, seed: 5 });
    const error = await cluster.one(undefined, 3).catch((thrown: unknown) => thrown);
    expect(error).toBeInstanceOf(LabError);
    expect(String(error)).toContain("FLOTILLA_SEED=5");
    for (const call of [
      cluster.propose(undefined),
      cluster.clock.advance(1),
      cluster.peer("p1").start(),
      cluster.stop(),
    ]) {
      await expect(call).rejects.toBe(error);
    }
    await using lenient = await simulateCluster({ machine: Counting, compareResults: false });
    await lenient.one(undefined, 3);
  });
});

describe("time", () => {
  test("stands still between calls", async () => {
    await using cluster = await simulateCluster();
    await cluster.propose(PUT);
    const now = cluster.clock.now();
    await new Promise((resolve) => setTimeout(resolve, 10));
    expect(cluster.clock.now()).toBe(now);
  });

  test("skips most of a day, which expires sessions and deadlines but keeps the leader", async () => {
    await using cluster = await simulateCluster();
    const session = cluster.session();
    await session.propose(PUT);
    const [term, began, rpcs] = [await cluster.checkTerms(), cluster.clock.now(), await cluster.rpcCount()];
    await cluster.faults.client("cut", []);
    const late = cluster.propose(PUT, { client: "cut", timeoutMs: 3_600_000 }).catch((error: unknown) => error);
    const change = new KvClient(cluster).watch({ key: "b" }).next();
    await cluster.clock.advance(DAY_MS);
    expect(Math.abs(cluster.clock.now() - began - DAY_MS)).toBeLessThanOrEqual(1);
    expect((await cluster.rpcCount()) - rpcs).toBeLessThan(1_000);
    expect(await cluster.checkTerms()).toBe(term);
    expect(await late).toMatchObject({ outcome: "not-applied" });
    // The session's command follows the one that opens its successor.
    const { index } = await cluster.propose({ ...PUT, key: "b" });
    expect((await session.propose(PUT)).index).toBeGreaterThan(index + 1);
    expect((await change).value).toMatchObject({ key: "b" });
  });

  test("moves for a test that polls", async () => {
    await using cluster = await simulateCluster();
    const old = await cluster.checkOneLeader();
    await cluster.faults.partition([old.id]);
    while ((await cluster.checkOneLeader()) === old);
    await cluster.one(PUT, 2, { retry: true });
    await cluster.faults.heal();
    let polls = 0;
    while ((await old.query({ op: "get", key: "a" }, { consistency: "local" })) !== 1) polls++;
    expect(polls).toBeLessThan(20);
  });

  test("lets a new watch try all peers after a long idle time", async () => {
    await using cluster = await simulateCluster();
    await cluster.disconnect("p1");
    await cluster.one(PUT, 2);
    await cluster.clock.advance(DAY_MS);
    const changes = new KvClient(cluster).watch({ after: 0 });
    expect((await changes.next()).value).toMatchObject({ key: "a" });
  });

  test.each([-1, Number.NaN, Infinity, "5"])("does not advance by %s", async (ms) => {
    await using cluster = await simulateCluster();
    await expect(cluster.clock.advance(ms as number)).rejects.toMatchObject({ code: "ERR_INVALID_OPTION" });
  });

  test("ends the calls that can never succeed, but no idle watch", async () => {
    await using cluster = await simulateCluster({ seed: 9 });
    await using watched = await simulateCluster({ seed: 9 });
    await cluster.faults.all({ blocked: true });
    await expect(cluster.propose(PUT, { timeoutMs: DAY_MS })).rejects.toMatchObject({ outcome: "not-applied" });
    const endless = { timeoutMs: Infinity };
    const change = new KvClient(watched).watch().next();
    const unwanted = new KvClient(watched).watch();
    const end = unwanted.next();
    await watched.clock.advance(DAY_MS);
    const calls = [cluster.propose(PUT, endless), cluster.session().propose(PUT, endless), cluster.leader()];
    await Promise.all(calls.map((call) => expect(call).rejects.toThrow(/cannot succeed.*seed 9/)));
    await cluster.faults.heal();
    await cluster.propose(PUT);
    await unwanted.return();
    expect((await end).done).toBe(true);
    await watched.propose(PUT);
    expect((await change).value).toMatchObject({ key: "a" });
  });

  test("ends with stop(), which settles what is pending", async () => {
    const cluster = await simulateCluster();
    await cluster.faults.all({ blocked: true });
    const calls = [cluster.propose(PUT), cluster.clock.advance(DAY_MS), cluster.leader(), cluster.one(PUT, 3)];
    const settled = Promise.allSettled(calls);
    await cluster.stop();
    expect(await settled).toMatchObject(calls.map(() => ({ reason: { code: "ERR_STOPPED" } })));
  });
});

test.each([
  { directory: "x" },
  { record: "x" },
  { archive: "x" },
  { scrub: true },
  { stuckMs: 5 },
  { durability: "disk" },
])("%o is refused, with a pointer to spawnCluster", async (options) => {
  await expect(simulateCluster(options as never)).rejects.toThrow(/spawnCluster/);
});

test("spawnCluster explains what to do with a class that has no module of its own", async () => {
  class Unlocated extends Locks {}
  for (const machine of [Unlocated, { module: Unlocated }]) {
    await expect(spawnCluster({ machine } as never)).rejects.toThrow("static module = import.meta.url");
  }
});

test("an applied event has the command as it was proposed, although the machine changes it", async () => {
  class Consuming extends Stateless {
    apply({ items, bytes }: { items: number[]; bytes: Uint8Array }) {
      bytes.fill(0);
      return items.pop();
    }
  }
  const command = () => ({ items: [1, 2], bytes: Uint8Array.of(3) });
  await using cluster = await simulateCluster({ machine: Consuming, seed: 1, peers: 1 });
  const events = cluster.events();
  await cluster.propose(command());
  let entry: unknown;
  for await (const event of events) {
    if (event.type === "applied") entry = event.entries.find(({ kind }) => kind === "command");
    if (entry !== undefined) break;
  }
  expect(entry).toMatchObject({ command: command() });
});
