import { getEventListeners } from "node:events";
import { describe, expect, it, onTestFinished } from "vitest";
import { RaftError } from "../../../src/base/errors/errors.ts";
import { nextIteration } from "../../../src/timers.ts";
import { type SimulatedClusterOptions, simulateCluster } from "../../../src/tools/testing/index.ts";
import { oneReplica } from "./fixtures/one-replica.ts";
import Registers from "./fixtures/registers.ts";

const DONE = { done: true, value: undefined };

async function start(options: Pick<SimulatedClusterOptions, "quiesce" | "maxPendingBytes" | "maxCommandBytes"> = {}) {
  const cluster = await simulateCluster({ ...options, machine: Registers });
  onTestFinished(() => cluster.stop());
  return { cluster, set: (set: Record<string, unknown>) => cluster.propose({ set }) };
}

/** Reads in the background. An error becomes the last item. */
function collect(answers: AsyncIterable<unknown>): unknown[] {
  const seen: unknown[] = [];
  (async () => {
    for await (const answer of answers) seen.push(answer);
  })().catch((error: RaftError) => seen.push(error.code));
  return seen;
}

describe("a watch of a cluster", () => {
  it("yields an answer only if it differs from the one before", async () => {
    const { cluster, set } = await start();
    const seen = collect(cluster.watch("a"));
    const dates = [new Date(1), new Date(2), "invalid date"];
    const objects = [{}, { x: undefined }, { y: undefined }, [], [0], Uint8Array.of(0), Uint8Array.of(1)];
    const values = [undefined, null, Number.NaN, 1, "1", ...dates, ...objects, { x: 1, y: [2] }];
    for (const a of [...values.flatMap((value) => [value, value]), { y: [2], x: 1 }]) {
      await set({ a });
      await cluster.clock.advance(100);
    }
    expect(seen).toStrictEqual(values.map((value) => (value === "invalid date" ? new Date(Number.NaN) : value)));
  });

  it("is not affected by changes to its query or its answers", async () => {
    const { cluster, set } = await start();
    await set({ a: [1], b: "other" });
    const query = { name: "a" };
    const answers = cluster.watch<number[]>(query);
    query.name = "b";
    (await answers.next()).value?.push(2);
    const next = answers.next();
    await set({ b: "another" });
    await cluster.clock.advance(100);
    await set({ a: [1, 2] });
    expect((await next).value).toEqual([1, 2]);
  });

  it("goes on when the query of the watch that shares its wait throws", async () => {
    const { cluster, set } = await start();
    const first = collect(cluster.watch("a"));
    const second = collect(cluster.watch("b"));
    for (const values of [{}, { a: "throw" }, { b: 1 }]) {
      await set(values);
      await cluster.clock.advance(100);
    }
    expect(first).toEqual([undefined, "ERR_MACHINE_THREW"]);
    expect(second).toEqual([undefined, 1]);
  });

  it("never goes back, through changes of the leader and a long outage", async () => {
    const { cluster } = await start();
    const session = cluster.session();
    await session.propose({ set: { a: 0 } });
    const seen = collect(cluster.watch("a")) as number[];
    for (let a = 1; a <= 6; a++) {
      const leader = await cluster.checkOneLeader();
      await (a % 2 === 0 ? leader.crash() : cluster.faults.isolate(leader.id));
      await session.propose({ set: { a } }, { timeoutMs: 60_000 });
      await (a % 2 === 0 ? leader.start() : cluster.faults.heal());
    }
    for (const peer of cluster.peers) await peer.crash();
    await cluster.clock.advance(3_600_000);
    for (const peer of cluster.peers) await peer.start();
    await session.propose({ set: { a: 7 } }, { timeoutMs: 60_000 });
    await cluster.clock.advance(1_000);
    expect(seen).toEqual([...new Set(seen)].sort());
    expect(seen.at(-1)).toBe(7);
  });

  it("and an alarm let an idle cluster sleep, and are not counted as calls", async () => {
    const messages = async (isWatched: boolean) => {
      const { cluster, set } = await start({ quiesce: true });
      const { index } = await set({ deadlines: [cluster.clock.now() + 1e9] });
      if (isWatched) collect(cluster.watch("a"));
      if (isWatched) await cluster.alarm("next", "ring");
      await cluster.clock.advance(5_000);
      const before = await cluster.counters();
      for (let step = 0; step < 4; step++) await cluster.clock.advance(9_000);
      expect((await (await cluster.leader()).status()).lastIndex).toBe(index);
      const calls = (await cluster.metrics()).filter(({ name }) => /calls(_total)?$/.test(name));
      expect(calls).not.toEqual([]);
      return { calls, rpcs: (await cluster.counters()).rpcs - before.rpcs };
    };
    const [alone, watched] = [await messages(false), await messages(true)];
    expect(watched.calls).toEqual(alone.calls);
    expect(watched.rpcs).toBeLessThanOrEqual(alone.rpcs + 4);
  });

  it("lets virtual time stand still while it waits", async () => {
    const { cluster } = await start();
    collect(cluster.watch("a"));
    await cluster.clock.advance(1_000);
    const now = cluster.clock.now();
    for (let turn = 0; turn < 20; turn++) await nextIteration();
    expect(cluster.clock.now()).toBe(now);
  });

  it("gets its answers although the watches together overload the peers", async () => {
    const { cluster, set } = await start({ maxCommandBytes: 1_024, maxPendingBytes: 16_384 });
    const all = Array.from({ length: 300 }, () => collect(cluster.watch("a")));
    await cluster.clock.advance(3_000);
    await set({ a: 1 });
    await cluster.clock.advance(3_000);
    expect(new Set(all.map((seen) => seen.at(-1)))).toEqual(new Set([1]));
  });

  it("leaves room for commands, and comes to rest, however many there are", async () => {
    const { cluster, set } = await start({ maxCommandBytes: 16_000, maxPendingBytes: 16_384 });
    const all = Array.from({ length: 1_000 }, () => collect(cluster.watch("a")));
    for (let a = 1; a <= 30; a++) await set({ a, padding: "x".repeat(15_000) });
    await cluster.clock.advance(5_000);
    expect(new Set(all.map((seen) => seen.at(-1)))).toEqual(new Set([30]));
    const now = cluster.clock.now();
    for (let turn = 0; turn < 20; turn++) await nextIteration();
    expect(cluster.clock.now()).toBe(now);
  });

  it("ends with throw() while it waits", async () => {
    const { cluster } = await start();
    const answers = cluster.watch("a");
    await answers.next();
    const next = answers.next();
    await expect(answers.throw(new Error("gone"))).rejects.toThrow("gone");
    expect(await next).toEqual(DONE);
  });

  it("refuses an invalid query or option at once", async () => {
    const { cluster } = await start();
    expect(() => cluster.watch(new Map() as never)).toThrow("an instance of Map cannot be encoded");
    expect(() => cluster.watch("a", { singal: 1 } as never)).toThrow("did you mean signal?");
    expect(() => cluster.watch("a", { signal: 1 } as never)).toThrow("signal: expected an AbortSignal, got 1");
    expect(() => cluster.watch("a", AbortSignal.abort() as never)).toThrow("expected an object with signal");
  });
});

describe("a watch of a client", () => {
  it("costs nothing while it is not read, and then gives the latest answer", async () => {
    const { client, state, timers, run } = oneReplica();
    const answers = client.watch("a", {});
    await Promise.all([answers.next(), run(5)]);
    for (let answer = 1; answer <= 20; answer++) {
      Object.assign(state, { answer, index: state.index + 1 });
      await run(2);
    }
    expect([state.queries, timers.size, client.proposer.pending.all()]).toEqual([1, 0, []]);
    expect((await Promise.all([answers.next(), run(5)]))[0].value).toBe(20);
  });

  it("shares paced rounds with the others, however many commands there are", async () => {
    const { client, state, run } = oneReplica();
    for (let watch = 0; watch < 100; watch++) collect(client.watch(watch, {}));
    for (let command = 0; command < 100; command++) {
      state.index++;
      await run(1);
    }
    expect(state.queries).toBeGreaterThan(500);
    expect(state.queries).toBeLessThan(2_000);
  });

  it("follows a replica whose log has gone back", async () => {
    const { client, state, restart, run } = oneReplica();
    const seen = collect(client.watch("a", {}));
    await run(20);
    Object.assign(state, { answer: "restored", index: 5 });
    restart();
    await run(20);
    Object.assign(state, { answer: "later", index: 6 });
    await run(20);
    expect(seen).toEqual([undefined, "restored", "later"]);
  });

  it("waits while an owner that stops refuses its queries", async () => {
    const { client, state, run } = oneReplica();
    state.refusal = { code: "ERR_STOPPED", message: "the owner has stopped", outcome: "not-applied" };
    const seen = collect(client.watch("a", {}));
    await run(120);
    Object.assign(state, { answer: 1, refusal: undefined });
    await run(60);
    expect(seen).toEqual([1]);
  });

  it("ends once its query has been on nine threads that died", async () => {
    const { client, restart } = oneReplica();
    const seen = collect(client.watch("a", {}));
    for (let death = 0; death < 9; death++) await nextIteration().then(restart);
    await nextIteration();
    expect(seen).toEqual(["ERR_PEER_DOWN"]);
  });

  // One of these moments lies in each of the first query, the poll, a round and a pause.
  describe.each([0, 1, 2, 3, 4, 5, 9])("after %i ms", (ms) => {
    async function begin(count: number) {
      const replica = oneReplica();
      const ending = new AbortController();
      const watches = Array.from({ length: count }, () => replica.client.watch("a", { signal: ending.signal }));
      const seen = watches.map(collect);
      for (let at = 0; at < ms; at++) await replica.run(1).then(() => replica.state.index++);
      return { ...replica, ending, watches, seen };
    }

    it("1,000 watches end with their signal, and leave nothing", async () => {
      const { client, ending, watches } = await begin(1_000);
      expect(getEventListeners(ending.signal, "abort")).toHaveLength(1);
      ending.abort();
      for (const watch of watches) expect(await watch.next()).toEqual(DONE);
      expect([getEventListeners(ending.signal, "abort"), client.proposer.pending.all()]).toEqual([[], []]);
    });

    it("one returns and another starts, and the rest go on", async () => {
      const { client, state, run, watches, seen } = await begin(2);
      expect(await watches[0]?.return()).toEqual(DONE);
      seen.push(collect(client.watch("b", {})));
      Object.assign(state, { answer: 1, index: state.index + 1 });
      await run(30);
      expect(seen.map((answers) => answers.at(-1))).toEqual([undefined, 1, 1]);
    });

    it("a stop ends all, and leaves nothing", async () => {
      const { client, ending, timers, seen } = await begin(2);
      await client.stop(new RaftError("ERR_STOPPED", "stopped"));
      seen.push(collect(client.watch("late", {})));
      await nextIteration();
      expect(seen.map((answers) => answers.at(-1))).toEqual(Array(3).fill("ERR_STOPPED"));
      expect([getEventListeners(ending.signal, "abort"), timers.size]).toEqual([[], 0]);
    });
  });
});
