import { describe, expect, test } from "vitest";
import { seededRandom } from "../../../src/base/random.ts";
import { KvClient } from "../../../src/cluster/kv/client.ts";
import type { KvLock } from "../../../src/cluster/kv/lock.ts";
import { durableKeyValueMap } from "../../../src/index.ts";
import { simulateCluster } from "../../../src/tools/testing/index.ts";
import { seeds } from "../../built/seed.ts";

const TTL = { ttlMs: 3_000 };

describe.each([
  ["in memory", undefined],
  ["durable", durableKeyValueMap],
])("a lock of the map %s", (_, machine) => {
  test("renews itself, and passes to a waiter with a higher token, who has proposed nothing meanwhile", async () => {
    await using cluster = await simulateCluster({ machine });
    const [ada, bob] = [new KvClient(cluster), new KvClient(cluster)];
    const first = await ada.lock("job", { ttlMs: 30_000 });
    expect(await bob.tryLock("job", TTL)).toBeUndefined();
    const waiting = bob.lock("job", TTL);
    await cluster.clock.advance(1_000);
    const lastIndex = async () => (await (await cluster.leader()).status()).lastIndex;
    const before = await lastIndex();
    await cluster.clock.advance(120_000);
    // Twelve renewals, the opening of their session, and at most one sweep for a deadline that has just moved.
    expect((await lastIndex()) - before).toBeOneOf([13, 14]);
    expect(first.signal.aborted).toBe(false);
    await first.release();
    expect(first.signal.reason).toMatchObject({ code: "ERR_ABORTED" });
    {
      await using second = await waiting;
      expect(second.token).toBeGreaterThan(first.token);
    }
    expect(await ada.get("job")).toBeUndefined();
  });

  test("aborts before a waiter gets it if its holder is cut off, who then releases nothing", async () => {
    await using cluster = await simulateCluster({ machine });
    const [ada, bob] = [new KvClient(cluster, { name: "ada" }), new KvClient(cluster)];
    const first = await ada.lock("job", TTL);
    await cluster.faults.client("ada", []);
    await using second = await bob.lock("job", TTL);
    expect(first.signal.reason).toMatchObject({ code: "ERR_TIMEOUT" });
    await cluster.faults.heal();
    await first.release();
    expect(await bob.get("job")).toMatchObject({ version: second.token });
  });
});

test("the waiters of one client get a lock in order, at a constant cost, and one that gives up holds up nobody", async () => {
  await using cluster = await simulateCluster();
  const kv = new KvClient(cluster);
  const order: number[] = [];
  const first = await kv.lock("job", TTL);
  const leaving = new AbortController();
  const waiters = Array.from({ length: 30 }, async (_, at) => {
    await using _lock = await kv.lock("job", { ...TTL, ...(at % 10 === 0 && { signal: leaving.signal }) });
    order.push(at);
  });
  const settled = Promise.allSettled(waiters);
  await cluster.clock.advance(100);
  leaving.abort();
  await expect(waiters[20]).rejects.toMatchObject({ code: "ERR_ABORTED" });
  await first.release();
  await settled;
  expect(order).toEqual([...waiters.keys()].filter((at) => at % 10 !== 0));
  expect(kv.lastSeen).toBeLessThan(4 * 30);
});

test("a wait ends at its timeout, also one of hours", async () => {
  await using cluster = await simulateCluster();
  const kv = new KvClient(cluster);
  await kv.put("job", "no lock");
  await expect(kv.lock("job", { ...TTL, timeoutMs: 7_200_000 })).rejects.toThrow(
    'the lock "job" was not acquired within 7200000 ms',
  );
});

test("a wait that ends while its command is on its way has an unknown outcome", async () => {
  await using cluster = await simulateCluster();
  const kv = new KvClient(cluster);
  await kv.put("other", 1);
  await cluster.faults.all({ delayMs: 30 });
  const failure = { code: "ERR_TIMEOUT", outcome: "unknown" };
  await expect(kv.lock("job", { ...TTL, timeoutMs: 20 })).rejects.toMatchObject(failure);
  await cluster.clock.advance(TTL.ttlMs + 200);
  expect(await kv.get("job")).toBeUndefined();
});

test("a lock that is granted after an outage is still live", async () => {
  await using cluster = await simulateCluster();
  await cluster.faults.partition(...cluster.peers.map(({ id }) => [id]));
  const waiting = new KvClient(cluster).lock("job", TTL);
  await cluster.clock.advance(8_000);
  await cluster.faults.heal();
  await using lock = await waiting;
  await cluster.clock.advance(8_000);
  expect(lock.signal.aborted).toBe(false);
});

test("a lock aborts when its key was deleted, and at a stop, which also ends a wait", async () => {
  const cluster = await simulateCluster();
  const kv = new KvClient(cluster);
  const [deleted, held] = [await kv.lock("deleted", TTL), await kv.lock("held", TTL)];
  const waits = Promise.allSettled([kv.lock("held", TTL), kv.lock("held", TTL)]);
  await kv.delete("deleted");
  await cluster.clock.advance(1_500);
  expect(deleted.signal.reason).toMatchObject({ code: "ERR_ABORTED", message: expect.stringContaining("is lost") });
  await cluster.stop();
  expect(held.signal.reason).toMatchObject({ code: "ERR_STOPPED" });
  expect(await waits).toMatchObject([{ reason: { code: "ERR_STOPPED" } }, { reason: { code: "ERR_STOPPED" } }]);
  await held.release();
});

test.each([
  [undefined, "lock: ttlMs: expected milliseconds from 1 to 2147483647, such as 10_000, got undefined"],
  [{ ttlMs: 1.8e12 }, "got 1800000000000"],
  [{ ttl: 1_000 }, "did you mean ttlMs?"],
  [{ ttlMs: 1 }, "too slow for ttlMs: 1"],
  [{ ...TTL, signal: AbortSignal.abort() }, "aborted"],
])("a lock with %j is refused", async (options, message) => {
  await using cluster = await simulateCluster();
  await expect(new KvClient(cluster).lock("job", options as never)).rejects.toThrow(message);
});

test.each(seeds(12))(
  "under faults, tokens rise and no holder is overtaken with a live signal, with seed %i",
  async (seed) => {
    await using cluster = await simulateCluster({ seed, machine: seed % 2 === 0 ? undefined : durableKeyValueMap });
    const { clock, faults } = cluster;
    const random = seededRandom(seed);
    const pick = <Item>(items: readonly Item[]) => items[Math.floor(random() * items.length)] as Item;
    const names = ["ada", "bob", "cy"];
    const holders: KvLock[] = [];
    const overtaken: number[] = [];
    const ending = new AbortController();
    const contend = async (name: string) => {
      const kv = new KvClient(cluster, { name });
      while (!ending.signal.aborted) {
        const options = { ttlMs: pick([300, 1_000]), timeoutMs: pick([50, 5_000]), signal: ending.signal };
        const lock = await (random() < 0.3 ? kv.tryLock("job", options) : kv.lock("job", options)).catch(() => {});
        if (lock) overtaken.push(...holders.filter(({ signal }) => !signal.aborted).map(({ token }) => token));
        if (lock) holders.push(lock);
        await clock.advance(random() * 1_500);
        await lock?.release();
      }
    };
    const contenders = names.map(contend);
    for (let round = 0; round < 20; round++) {
      await pick([
        () => faults.client(pick(names), { drop: pick([0.3, 1]) }),
        () => faults.client(pick(names), { delayMs: [0, 800] }),
        () => faults.isolate(pick(cluster.peers)),
        () => pick(cluster.peers).crash(),
      ])();
      await clock.advance(random() * 2_000);
      await faults.heal();
      await clock.advance(random() * 500);
    }
    ending.abort();
    await Promise.all(contenders);
    const tokens = holders.map(({ token }) => token);
    expect(tokens.length).toBeGreaterThan(2);
    expect(tokens).toEqual([...new Set(tokens)].sort((one, other) => one - other));
    expect(overtaken).toEqual([]);
  },
);
