import { describe, expect, onTestFinished, test, vi } from "vitest";
import { KvClient } from "../../../src/cluster/kv/client.ts";
import { createWriteCounters, sharedHashOf, WriteCounters } from "../../../src/cluster/kv/map/write-counters.ts";
import { type Read, ReadCache, type Stamp } from "../../../src/cluster/kv/read-cache.ts";
import { durableKeyValueMap, type Supervisor } from "../../../src/index.ts";
import { decode, pack } from "../../../src/machine/codec/codec.ts";
import { checkLinearizable, History, type KeyValueInput, keyValueModel } from "../../../src/tools/testing/index.ts";
import { allFollow, PATIENT, raftError, STEADY, startCluster } from "../../actors/fixtures/cluster.ts";
import { bufferBytes } from "../../machine/fixtures/buffer-bytes.ts";
import { inSession } from "../../soak/chaos-clients.ts";

describe("the cache", () => {
  function cacheWith(answer: { value: unknown; expiresAt?: number }) {
    const map = { counters: new WriteCounters(createWriteCounters()), time: 0, applied: 9 as number | undefined };
    const cache = new ReadCache({ counters: map.counters, wall: () => map.time, appliedIfHealthy: () => map.applied });
    const keep = (key: string, stamp = cache.find(key) as Stamp) =>
      cache.keep(key, stamp, { answer: { key, version: 1, ...answer }, index: 5 });
    return { map, cache, keep, isHit: (key: string) => "answer" in cache.find(key) };
  }

  test("forgets an answer that a write may have overtaken, and has none while the cluster is not healthy", () => {
    const { map, cache, keep, isHit } = cacheWith({ value: 1 });
    const stamp = cache.find("k") as Stamp;
    map.counters.addWrite(sharedHashOf("k"));
    keep("k", stamp);
    expect(isHit("k")).toBe(false);
    keep("k");
    expect(cache.find("k")).toEqual({ answer: { key: "k", value: 1, version: 1 }, index: 9 });
    map.applied = undefined;
    expect(isHit("k")).toBe(false);
  });

  test("ends an entry at its deadline, and when a command has hidden keys that were due", () => {
    const { map, keep, isHit } = cacheWith({ value: 1, expiresAt: 100 });
    keep("k");
    const isHitAt = (time: number) => Object.assign(map, { time }) && isHit("k");
    expect([isHitAt(99), isHitAt(100)]).toEqual([true, false]);
    map.counters.addExpiry();
    expect(isHitAt(0)).toBe(false);
  });

  test("gives each hit its own copy of any value", () => {
    const create = () => ({ b: [{ at: new Date(1) }, null, undefined], 7: Uint8Array.of(1), a: [1n, 0.5, "\ufeffé"] });
    const value = create();
    const { cache, keep } = cacheWith({ value });
    const hit = () => (cache.find("k") as Read).answer?.value as typeof value;
    keep("k");
    for (const modified of [value, hit()]) {
      modified.b[0]?.at.setTime(2);
      modified[7].fill(2);
      modified.a.pop();
    }
    expect(hit()).toStrictEqual(create());
  });

  test("is bounded, and stays full", () => {
    const { keep, isHit } = cacheWith({ value: "x".repeat(20_000) });
    const keys = Array.from({ length: 4_000 }, (_, at) => `k${at}`);
    for (const key of keys) keep(key);
    expect(keys.filter(isHit).length).toBeLessThan(1_700);
    expect(keys.filter(isHit).length).toBeGreaterThan(1_400);
  });

  const cutFromText = (at: number) => Buffer.alloc(50_000, `${at}/`).toString().slice(0, 40);
  const track = Array.from({ length: 500 }, (_, at) => [at % 100, at % 7]);
  const shortKey = (at: number) => `k${at}`;
  const recordWithOwnNames = (at: number) =>
    Object.fromEntries(Array.from({ length: 200 }, (_, field) => [`${at}/${field}`, field % 2 ? 0.5 : null]));

  test.each<[string, number, (at: number) => string, (at: number) => unknown]>([
    ["nested arrays", 1_200, shortKey, () => track],
    ["records with a number as a name", 6_000, shortKey, () => ({ 1000: true })],
    ["keys that were cut from a text", 1_500, cutFromText, () => true],
    ["absent keys that were cut from a text", 1_500, cutFromText, () => undefined],
    ["values that were cut from a text", 1_500, shortKey, cutFromText],
    ["records with names of their own", 2_000, shortKey, recordWithOwnNames],
    ["strings beyond Latin-1", 600, shortKey, () => "€".padEnd(50_000, "x")],
    ["byte arrays and dates", 2_500, shortKey, () => Array.from({ length: 50 }, () => [Uint8Array.of(1), new Date(1)])],
  ])("keeps at most 32 MiB of %s", (_, count, keyAt, valueAt) => {
    const usedBytes = () => bufferBytes() + process.memoryUsage().heapUsed;
    const before = usedBytes();
    const { cache, isHit } = cacheWith({ value: undefined });
    for (let at = 0; at < count; at++) {
      const [key, value] = [keyAt(at), valueAt(at)];
      const answer = decode(pack(value === undefined ? undefined : { key, value, version: 1 })) as Read["answer"];
      const read = { answer, index: 5 };
      const stamp = cache.find(key) as Stamp;
      cache.keep(key, stamp, read);
      // An absent key is kept when it is read again.
      if (value === undefined) cache.keep(key, stamp, read);
    }
    expect(usedBytes() - before).toBeLessThan(32 << 20);
    expect(isHit(keyAt(count - 1))).toBe(true);
  });
});

/** How many queries a call sends. */
async function queriesOf(supervisor: Supervisor, call: () => Promise<unknown>): Promise<number> {
  const count = async () => {
    const metric = (await supervisor.metrics()).find(({ name }) => name === "flotilla_queries_total");
    return metric?.kind === "counter" ? metric.values.reduce((sum, { value }) => sum + value, 0) : Number.NaN;
  };
  const before = await count();
  await call();
  return (await count()) - before;
}

test.each([
  ["in memory", undefined],
  ["durable", durableKeyValueMap],
])("all clients of the map %s share its hits, until the key changes or a fault is in force", async (_, machine) => {
  const supervisor = await startCluster({ machine, durability: "process", ...STEADY });
  const leader = await allFollow(supervisor);
  const [kv, other] = [new KvClient(supervisor), new KvClient(supervisor)];
  const get = (key = "k", options = {}) => other.get<{ list: number[] }>(key, { ...PATIENT, ...options });
  // A follower that applies a write late adds to its counter once more.
  const untilHit = (key = "k") => expect.poll(() => queriesOf(supervisor, () => get(key))).toBe(0);
  await kv.put("k", { list: [1] }, PATIENT);
  await untilHit();
  (await get())?.value.list.push(2);
  expect((await get())?.value).toEqual({ list: [1] });

  await kv.put("elsewhere", 1, PATIENT);
  await expect.poll(() => get().then(() => other.lastSeen)).toBeGreaterThanOrEqual(kv.lastSeen);
  const writes = [
    () => kv.put("k", "text", PATIENT),
    () => kv.expire("k", 3_600_000, PATIENT),
    () => kv.txn([{ op: "append", key: "k", value: "!" }], PATIENT),
    () => kv.delete("k", PATIENT),
    () => kv.increment("k", 1, PATIENT),
  ];
  for (const write of writes) {
    await untilHit();
    await write();
    expect(await get()).toEqual(await supervisor.query({ op: "entry", key: "k" }, PATIENT));
  }

  const follower = supervisor.peers.find((peer) => peer !== leader) ?? leader;
  const faults = [
    [() => supervisor.faults.link(leader, follower, { delayMs: 1 }), () => supervisor.faults.heal()],
    [() => supervisor.faults.client("nobody", []), () => supervisor.faults.heal()],
    [() => supervisor.faults.disk(follower, { delayMs: 1 }), () => supervisor.faults.disk(follower, {})],
    [() => follower.pause(), () => follower.resume()],
  ] as const;
  for (const [inject, end] of faults) {
    await untilHit();
    await inject();
    expect(await queriesOf(supervisor, get)).toBe(1);
    await end();
  }
  await untilHit();
  for (const options of [{ minIndex: 1 }, { via: [leader] }]) {
    expect(await queriesOf(supervisor, () => get("k", options))).toBe(1);
  }

  // A loop that polls lets the write through.
  const written = kv.put("k", "last", PATIENT);
  while ((await other.get("k", PATIENT))?.value !== "last");
  await written;
  await untilHit();
  await supervisor.stop();
  expect((await raftError(get())).code).toBe("ERR_STOPPED");
});

test.each([
  ["ok", "as it is"],
  ["illegal", "if writes do not add to their counter"],
])("a history of mostly cached reads around a crash is %s %s", async (verdict) => {
  if (verdict === "illegal") {
    const planted = vi.spyOn(WriteCounters.prototype, "writesTo").mockReturnValue(0);
    onTestFinished(() => planted.mockRestore());
  }
  const supervisor = await startCluster({ durability: "process" });
  const history = new History<KeyValueInput, unknown>();
  const inputs: KeyValueInput[] = [
    { op: "increment", key: "n", by: 1, ttlMs: 20 },
    { op: "append", key: "t", value: "x" },
    ...["n", "t", "n", "t", "n", "t"].map((key) => ({ op: "get", key }) as const),
  ];
  const run = async (client: number) => {
    const perform = inSession(new KvClient(supervisor));
    for (let turn = client; turn < 200; turn++) {
      const input = inputs[turn % inputs.length] as KeyValueInput;
      await history.record(client, input, () => perform(input, PATIENT.timeoutMs, {}));
    }
  };
  await allFollow(supervisor);
  await Promise.all([0, 1, 2].map(run));
  await Promise.all([(await supervisor.leader(PATIENT)).crash(), ...[0, 1, 2].map(run)]);
  expect((await checkLinearizable(history, keyValueModel, { threads: 0 })).verdict).toBe(verdict);
});

test("a client on threads refuses a machine that is no map, and caches no answer of a subclass", async () => {
  const fixture = (name: string) => new URL(`../../actors/fixtures/${name}.ts`, import.meta.url);
  const own = await startCluster({ peers: 1, machine: fixture("diverging") });
  expect(() => new KvClient(own)).toThrow(expect.objectContaining({ code: "ERR_INVALID_OPTION" }));
  const subclass = await startCluster({ peers: 1, machine: fixture("reporting-map") });
  const kv = new KvClient(subclass);
  await kv.get("k", PATIENT);
  expect(await queriesOf(subclass, () => kv.get("k", PATIENT))).toBe(1);
});
