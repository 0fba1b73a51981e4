import { describe, expect, test } from "vitest";
import { KvClient } from "../../../src/kv.ts";
import { closedLoop, type LoopOptions, openLoop } from "../../../src/tools/bench/index.ts";
import { type SimulatedCluster, simulateCluster } from "../../../src/tools/testing/index.ts";

type Call = (count: number) => unknown;
type Loop = (cluster: object | undefined, call: Call, options?: LoopOptions) => ReturnType<typeof closedLoop>;

const LOOPS: [string, Loop][] = [
  ["openLoop", (cluster, call, options) => openLoop(cluster, call, { rate: 50, ...options })],
  ["closedLoop", (cluster, call, options) => closedLoop(cluster, call, { outstanding: 2, ...options })],
];
const BRIEFLY = { warmUp: 0.5, seconds: 0.2 };

function putsOn(cluster: SimulatedCluster): Call {
  return (count) => cluster.propose({ op: "put", key: `key ${count}`, value: count });
}

describe.each(LOOPS)("%s on a simulated cluster", (name, loop) => {
  test("measures virtual time, and has no figures that depend on the machine", async () => {
    await using cluster = await simulateCluster({ seed: 1 });
    const from = cluster.clock.now();
    const run = await loop(cluster, () => cluster.clock.advance(40));
    expect(cluster.clock.now() - from).toBeGreaterThanOrEqual(3_000);
    expect(run.span).toMatchObject({ seconds: expect.closeTo(2, 0), cpuSeconds: Number.NaN });
    const ms = expect.closeTo(40, 1);
    expect(run.figures).toEqual({ "p50 ms": ms, "p90 ms": ms, "p99 ms": ms, "max ms": ms, failed: 0 });
    expect(run).toMatchObject({ isVirtual: true, incidents: [] });
  });

  test("repeats its figures with the same seed", async () => {
    const figuresOf = async (seed: number) => {
      await using cluster = await simulateCluster({ seed });
      await cluster.faults.all({ drop: 0.05, delayMs: [5, 10] });
      return (await loop(cluster, putsOn(cluster), BRIEFLY)).figures;
    };
    const first = await figuresOf(1);
    expect(first["p50 ms"]).toBeGreaterThan(10);
    expect(await figuresOf(1)).toEqual(first);
    expect(await figuresOf(2)).not.toEqual(first);
  });

  test("ends although its calls take no time, and counts those that throw apart", async () => {
    await using cluster = await simulateCluster({ peers: 1, seed: 1 });
    const call = (count: number) => {
      if (count % 2 === 0) throw new Error("even");
    };
    const run = await loop(cluster, call, BRIEFLY);
    expect(run.failure).toBe("Error: even");
    expect(run.failures).toBeGreaterThan(0);
    expect(Math.abs(run.latencies.count - run.failures)).toBeLessThanOrEqual(2);
    expect((await loop(cluster, () => {}, BRIEFLY)).figures["max ms"]).toBeCloseTo(0);
  });

  test("ends although the cluster stops", async () => {
    const cluster = await simulateCluster({ peers: 1, seed: 1 });
    const run = await loop(cluster, putsOn(cluster), { ...BRIEFLY, during: () => cluster.stop() });
    expect(run.isVirtual).toBe(true);
    expect((await loop(cluster, putsOn(cluster), BRIEFLY)).failure).toMatch(/stopped/);
  });

  test("rejects with the reason of its signal, or the error of `during`, and leaves no call behind", async () => {
    await using cluster = await simulateCluster({ peers: 1, seed: 1 });
    const [controller, reason] = [new AbortController(), new Error("enough")];
    let pending = 0;
    const call = async (count: number) => {
      pending++;
      if (count === 30) controller.abort(reason);
      await cluster.clock.advance(50);
      pending--;
    };
    await expect(loop(cluster, call, { warmUp: 0, seconds: 60, signal: controller.signal })).rejects.toBe(reason);
    expect(pending).toBe(0);
    await expect(loop(cluster, call, { warmUp: 0, during: () => Promise.reject(reason) })).rejects.toBe(reason);
    expect(pending).toBe(0);
  });

  test("has no latencies if calls find no leader, and says so", async () => {
    await using cluster = await simulateCluster({ seed: 1 });
    await cluster.faults.all({ drop: 1 });
    await cluster.clock.advance(1_000);
    const run = await loop(
      cluster,
      () => cluster.propose({ op: "put", key: "key", value: 1 }, { timeoutMs: 100 }),
      BRIEFLY,
    );
    expect(run).toMatchObject({ latencies: { count: 0 }, incidents: [{ kind: "no leader" }] });
  });

  test.each([2, 7])("without a leader, makes calls for its %i s and then only waits for them", async (seconds) => {
    await using cluster = await simulateCluster({ seed: 1 });
    await cluster.faults.all({ drop: 1 });
    const [from, put] = [cluster.clock.now(), putsOn(cluster)];
    let lastAt = from;
    const call = (count: number) => {
      lastAt = cluster.clock.now();
      return put(count);
    };
    const run = await loop(cluster, call, { warmUp: 1, seconds });
    expect(lastAt - from).toBeLessThan((1 + seconds + 0.5) * 1_000);
    expect(run).toMatchObject({ latencies: { count: 0 }, incidents: [{ kind: "no leader" }] });
    expect(run.failures).toBeGreaterThan(0);
  });

  test("measures calls that take longer than its duration, while there is a leader", async () => {
    await using cluster = await simulateCluster({ peers: 1, seed: 1 });
    const run = await loop(cluster, () => cluster.clock.advance(4_000));
    expect(run).toMatchObject({ figures: { "max ms": expect.closeTo(4_000, -1) }, incidents: [] });
  });

  test("has no latencies if a signal has ended some calls, and says so", async () => {
    await using cluster = await simulateCluster({ seed: 1 });
    await cluster.faults.all({ delayMs: 10 });
    const call = (count: number) => {
      const controller = new AbortController();
      if (count % 2 === 0) void cluster.clock.advance(5).then(() => controller.abort(new Error("too slow")));
      return cluster.propose({ op: "put", key: "key", value: count }, { signal: controller.signal });
    };
    expect(await loop(cluster, call, BRIEFLY)).toMatchObject({
      latencies: { count: 0 },
      incidents: [{ kind: "timeouts" }],
    });
  });

  test.each([1_000, 7_000])("does not call a scripted outage of %i ms an overload", async (ms) => {
    await using cluster = await simulateCluster({ peers: 1, seed: 1 });
    const peer = await cluster.leader();
    const during = async () => {
      await peer.pause();
      await cluster.clock.advance(ms);
      await peer.resume();
    };
    const { incidents } = await loop(cluster, putsOn(cluster), { warmUp: 0.1, during });
    expect(incidents.map(({ kind }) => kind)).toEqual(ms > 5_000 ? ["timeouts"] : []);
  });

  test("refuses what would give wrong figures, before any call", async () => {
    await using cluster = await simulateCluster({ peers: 1, seed: 1 });
    const call = () => expect.unreachable();
    for (const [start, message] of [
      [() => loop(new KvClient(cluster), call), "cluster: expected a cluster or an app"],
      [() => loop(Promise.resolve(cluster), call), "cluster: expected a cluster or an app"],
      [() => loop(cluster, Promise.resolve() as never), "call: expected a function"],
      [
        () => loop(cluster, call, { seconds: Number.POSITIVE_INFINITY }),
        "seconds: expected a finite number of seconds",
      ],
      [() => loop(cluster, call, { warmUp: -1 }), "warmUp: expected a finite number of seconds, 0 or more, got -1"],
      [() => loop(cluster, call, { rate: 0, outstanding: 0 } as never), "no such option; expected only"],
      [() => loop(cluster, call, { [name === "openLoop" ? "rate" : "outstanding"]: 0 }), "got 0"],
    ] as const) {
      const error = await start().catch((thrown: unknown) => thrown);
      expect(error).toMatchObject({ code: "ERR_INVALID_OPTION", message: expect.stringContaining(message) });
    }
  });
});

test("an open loop makes each call when it is due, and a stall counts for all calls that wait", async () => {
  await using cluster = await simulateCluster({ peers: 1, seed: 1 });
  const peer = await cluster.leader();
  const during = async () => {
    await peer.pause();
    await cluster.clock.advance(1_000);
    await peer.resume();
  };
  const run = await openLoop(cluster, putsOn(cluster), { rate: 70, warmUp: 0.1, during });
  expect(run.lateness.quantile(1)).toBeCloseTo(0, 4);
  expect(run.latencies.count).toBe(70);
  expect(run.figures["p50 ms"]).toBeCloseTo(500, -2);
  expect(run.figures["max ms"]).toBeCloseTo(1_000, -2);
});

test.each([1_500, 5_000])("an open loop adds no virtual time of its own at %i calls a second", async (rate) => {
  await using cluster = await simulateCluster({ peers: 1, seed: 1 });
  const run = await openLoop(cluster, () => {}, { rate, warmUp: 0, seconds: 0.02 });
  expect(run.latencies.count).toBeGreaterThanOrEqual(rate * 0.02 - 1);
  expect(run.figures["max ms"]).toBeCloseTo(0, 4);
});
