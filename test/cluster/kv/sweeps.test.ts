import { describe, expect, test } from "vitest";
import { KvClient } from "../../../src/cluster/kv/client.ts";
import DurableKeyValueMap from "../../../src/cluster/kv/map/durable-key-value.ts";
import { REMOVED_BY_SWEEP } from "../../../src/cluster/kv/map/expiry.ts";
import { durableKeyValueMap, KeyValueMap } from "../../../src/index.ts";
import { OWN_SWEEP } from "../../../src/machine/sweeps.ts";
import { type SimulatedCluster, simulateCluster, spawnCluster } from "../../../src/tools/testing/index.ts";
import { newDirectory, share } from "../../actors/attach/shared.ts";

const HOUR_MS = 3_600_000;
const SIZE = { op: "size" };

async function lastIndexOf(cluster: SimulatedCluster): Promise<number> {
  return (await (await cluster.leader()).status()).lastIndex;
}

function puts(count: number, ttlMs: (at: number) => number) {
  return Array.from({ length: count }, (_, at) => ({ op: "put", key: `k${at}`, value: at, ttlMs: ttlMs(at) }) as const);
}

describe.each([
  ["in memory", undefined],
  ["durable", durableKeyValueMap],
])("the cluster of a map %s", (_, machine) => {
  test.each([5_000, HOUR_MS])("removes a key after %d ms without a call, and counts none", async (ttlMs) => {
    await using cluster = await simulateCluster({ machine });
    await cluster.propose({ op: "put", key: "k", value: 1, ttlMs });
    const callsOf = async () => (await cluster.metrics()).filter(({ name }) => name.includes("call"));
    const [calls, index] = [await callsOf(), await lastIndexOf(cluster)];
    await cluster.clock.advance(ttlMs - 500);
    expect(await lastIndexOf(cluster)).toBe(index);
    await cluster.clock.advance(1_000);
    expect(calls).not.toEqual([]);
    expect(await callsOf()).toEqual(calls);
    expect(await cluster.query(SIZE)).toBe(0);
    await cluster.clock.advance(HOUR_MS);
    expect(await lastIndexOf(cluster)).toBe(index + 1);
  });

  test("sweeps at most ten times a second", async () => {
    await using cluster = await simulateCluster({ machine });
    await new KvClient(cluster).txn(puts(200, (at) => 1_000 + 10 * at));
    const index = await lastIndexOf(cluster);
    await cluster.clock.advance(3_500);
    expect(await cluster.query(SIZE)).toBe(0);
    expect((await lastIndexOf(cluster)) - index).toBeLessThanOrEqual(21);
  });

  test("lets a long advance skip its deadlines", async () => {
    await using cluster = await simulateCluster({ machine });
    await new KvClient(cluster).txn(puts(100, (at) => 60_000 * (1 + at)));
    const index = await lastIndexOf(cluster);
    await cluster.clock.advance(24 * HOUR_MS);
    expect([await cluster.query(SIZE), await lastIndexOf(cluster)]).toEqual([0, index + 1]);
  });

  test("works off a backlog without backing off", async () => {
    await using cluster = await simulateCluster({ machine });
    await new KvClient(cluster).txn(puts(3_000, () => 1_000));
    await cluster.clock.advance(1_500);
    expect(await cluster.query({ op: "changes", after: Number.MAX_SAFE_INTEGER })).not.toHaveProperty("firstDeadline");
  });

  test("is silent without a majority, and sweeps when one returns", async () => {
    const lines: unknown[] = [];
    const note = (...line: unknown[]) => void lines.push(line);
    const logger = { debug() {}, info() {}, warn: note, error: note };
    await using cluster = await simulateCluster({ machine, logger });
    await cluster.propose({ op: "put", key: "k", value: 1, ttlMs: 1_000 });
    await cluster.clock.advance(500);
    await cluster.faults.partition(...cluster.peers.map(({ id }) => [id]));
    await cluster.clock.advance(30_000);
    await cluster.faults.heal();
    await cluster.clock.advance(7_000);
    expect(await cluster.query(SIZE)).toBe(0);
    expect(JSON.stringify(lines)).not.toContain("alarm");
  });

  test("follows a clock that is set forward, and the log's time when it is set back", async () => {
    await using cluster = await simulateCluster({ machine });
    await cluster.propose({ op: "put", key: "k", value: 1, ttlMs: HOUR_MS });
    await cluster.faults.clock({ offsetMs: HOUR_MS });
    await cluster.clock.advance(500);
    expect(await cluster.query(SIZE)).toBe(0);
    await cluster.propose({ op: "put", key: "k", value: 1, ttlMs: 2_000 });
    await cluster.faults.clock({ offsetMs: 0 });
    await cluster.clock.advance(3_000);
    expect(await cluster.query(SIZE)).toBe(0);
  });

  test("lets a client of a follower see an expiry at once", async () => {
    await using cluster = await simulateCluster({ machine });
    const writer = new KvClient(cluster);
    const leader = await cluster.leader();
    const reader = new KvClient(cluster, { via: cluster.peers.filter(({ id }) => id !== leader.id) });
    for (const ttlMs of [510, 530]) {
      await writer.put("k", 1, { ttlMs });
      await cluster.clock.advance(ttlMs + 1);
      expect(await reader.get("k", { consistency: "local" })).toBeUndefined();
    }
  });

  test("sweeps on threads, also after its leader has crashed", async () => {
    await using cluster = await spawnCluster({ machine });
    await cluster.propose({ op: "put", key: "k", value: 1, ttlMs: HOUR_MS });
    await (await cluster.leader()).crash();
    await cluster.faults.clock({ offsetMs: HOUR_MS });
    await expect.poll(() => cluster.query(SIZE), { timeout: 10_000 }).toBe(0);
  });
});

test("a backlog pauses only while there are other calls, even if they are short queries", async () => {
  const stepMs = async (isBusy: boolean) => {
    await using cluster = await simulateCluster({ seed: 1 });
    await new KvClient(cluster).txn(puts(6 * REMOVED_BY_SWEEP, () => 1_000));
    const index = await lastIndexOf(cluster);
    await cluster.faults.all({ delayMs: [10, 10] });
    await cluster.clock.advance(900);
    const timeOfSweep = async (count: number) => {
      while ((await lastIndexOf(cluster)) < index + count) {
        if (isBusy) await cluster.query({ op: "get", key: "other" }, { consistency: "local" });
        await cluster.clock.advance(5);
      }
      return cluster.clock.now();
    };
    // The first sweep finds the backlog, and two lanes then send four each. The tenth begins a lane's second step.
    const began = await timeOfSweep(2);
    return (await timeOfSweep(10)) - began;
  };
  expect(await stepMs(true)).toBeGreaterThan(2 * (await stepMs(false)));
});

test("an outage during a backlog does not delay later deadlines", async () => {
  await using cluster = await simulateCluster({ seed: 1 });
  const kv = new KvClient(cluster);
  await kv.txn(puts(6 * REMOVED_BY_SWEEP, () => 1_000));
  await cluster.faults.all({ delayMs: [10, 10] });
  const has = async (key: string) => (await cluster.query({ op: "get", key }, { consistency: "local" })) !== undefined;
  await cluster.clock.advance(900);
  while (await has("k0")) await cluster.clock.advance(1);
  await cluster.faults.partition(...cluster.peers.map(({ id }) => [id]));
  await cluster.clock.advance(3_000);
  await cluster.faults.heal();
  await kv.put("login", 1, { ttlMs: 500 });
  for (let waitedMs = 0; waitedMs < 1_500; waitedMs += 50) {
    await has("login");
    await cluster.clock.advance(50);
  }
  expect(await has("login")).toBe(false);
});

describe.each([
  ["in memory", KeyValueMap],
  ["durable", DurableKeyValueMap],
] as [string, typeof KeyValueMap][])("a subclass of the map %s", (_, Base) => {
  /** Knows only its own commands and queries. */
  class Logins extends Base {
    override apply(...[token, ...rest]: Parameters<KeyValueMap["apply"]>) {
      if (typeof token !== "string") throw new Error("no token");
      return super.apply({ op: "put", key: token, value: true, ttlMs: 60_000 }, ...rest);
    }

    override query(query: unknown, ...rest: []) {
      if (query !== "count") throw new Error("no such query");
      return super.query({ op: "size" }, ...rest);
    }
  }
  class Next extends Logins {
    override readonly version = 9;
    readonly appliesSince = 0;
  }

  test("gets any other command that has the mark of a sweep", async () => {
    await using cluster = await simulateCluster<never>({ machine: Logins as never });
    const marked = { ...OWN_SWEEP, op: "put", key: "k", value: 1 };
    await expect(cluster.propose(marked as never)).rejects.toThrow("no token");
  });

  test("is swept past its own methods, and the sweeps of a release do not prevent its rollback", async () => {
    await using cluster = await simulateCluster<never>({ machine: Logins as never, snapshotEvery: 4 });
    for (let at = 0; at < 12; at++) {
      await cluster.propose(`token ${at}` as never);
      await cluster.clock.advance(500);
    }
    await cluster.redeploy(Next as never);
    await cluster.clock.advance(61_000);
    expect(await cluster.query("count" as never)).toBe(0);
    await cluster.redeploy(Logins as never);
    expect(await cluster.query("count" as never)).toBe(0);
  });
});

test("the process that takes a directory over sweeps from then on", async () => {
  const directory = await newDirectory();
  const [owner, guest] = [await share(directory, { peers: 1 }), await share(directory, { peers: 1 })];
  await guest.propose({ op: "put", key: "k", value: 1, ttlMs: HOUR_MS });
  await owner.stop();
  await expect.poll(() => guest.supervisor, { timeout: 30_000 }).toBeDefined();
  await guest.supervisor?.faults.clock({ offsetMs: HOUR_MS });
  await expect.poll(() => guest.query(SIZE), { timeout: 10_000 }).toBe(0);
});

test("a watch begins without counting the keys", async () => {
  class Uncounted extends KeyValueMap {
    override query(query: Parameters<KeyValueMap["query"]>[0]) {
      if (query.op === "size") throw new Error("counted");
      return super.query(query);
    }
  }
  await using cluster = await simulateCluster<never>({ machine: Uncounted as never });
  const kv = new KvClient(cluster);
  const watch = kv.watch();
  await kv.put("k", 1);
  expect((await watch.next()).value?.key).toBe("k");
});
