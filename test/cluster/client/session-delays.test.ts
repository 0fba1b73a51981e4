import { describe, expect, it, onTestFinished } from "vitest";
import type { LinkRule } from "../../../src/actors/transport/faults.ts";
import { seededRandom } from "../../../src/base/random.ts";
import { spawnCluster } from "../../../src/tools/testing/cluster.ts";
import { simulateCluster } from "../../../src/tools/testing/simulate-cluster.ts";
import { raftError } from "../../actors/fixtures/cluster.ts";
import { seeds } from "../../built/seed.ts";

const upTo = (length: number) => Array.from({ length }, (_, at) => at);
const append = (key: string, value: number) => ({ op: "append", key, value: `${value},` }) as const;
const appended = (count: number) => `${upTo(count).join(",")},`;

/** A cluster in virtual time, with a registered session of the client `app` for each key. */
async function setUp(keys: readonly string[], options: { seed: number; quiesce?: boolean }) {
  const cluster = await simulateCluster(options);
  onTestFinished(() => cluster.stop());
  const leader = await cluster.checkOneLeader();
  const writers = keys.map((key) => {
    const session = cluster.session({ client: "app" });
    const sent: Promise<unknown>[] = [];
    return { key, session, sent, write: () => sent.push(session.propose(append(key, sent.length))) };
  });
  for (const { key, session } of writers) await session.propose({ op: "put", key, value: "" });
  const before = await leader.status();
  /** Checks that all commands were applied in order, without an election. @returns the log's entries per command. */
  const finish = async () => {
    const { length } = await Promise.all(writers.flatMap(({ sent }) => sent));
    await cluster.clock.advance(2_000);
    for (const { key, sent } of writers) expect(await cluster.query({ op: "get", key })).toBe(appended(sent.length));
    const { currentTerm, lastIndex } = await leader.status();
    expect(currentTerm).toBe(before.currentTerm);
    return (lastIndex - before.lastIndex) / length;
  };
  return { cluster, writers, finish };
}

describe("a session whose messages are delayed", () => {
  it.each<LinkRule>([{ delayMs: [0, 20] }, { delayMs: [5, 5] }, { reorder: 0.1 }])(
    "appends each of 500 commands once, with %j",
    async (rule) => {
      const { cluster, writers, finish } = await setUp(["k"], { seed: 1 });
      await cluster.faults.client("app", rule);
      for (const _ of upTo(500)) writers[0]?.write();
      expect(await finish()).toBe(1);
    },
  );

  it.each(seeds(12))("appends each command once, with random delays, bursts and sleeps, seed %i", async (seed) => {
    const random = seededRandom(seed);
    const below = (limit: number) => Math.floor(random() * limit);
    const { cluster, writers, finish } = await setUp(upTo(1 + below(4)).map(String), { seed, quiesce: seed % 2 === 0 });
    const min = below(10);
    await cluster.faults.client("app", { delayMs: [min, min + 2 ** below(10)], reorder: below(3) / 4 });
    await cluster.faults.all({ delayMs: [0, below(10)] });
    for (const _ of upTo(4)) {
      await cluster.clock.advance(random() < 0.3 ? 10_000 : below(30));
      for (const { write } of writers) for (const _ of upTo(1 + below(40))) write();
    }
    expect(await finish()).toBe(1);
  });

  it("does not wait for a delayed command once the fault is healed", async () => {
    const { cluster, writers } = await setUp(["k"], { seed: 1 });
    const { session } = writers[0] as (typeof writers)[number];
    await cluster.faults.client("app", { delayMs: [60_000, 60_000] });
    await raftError(session.propose(append("k", 0), { timeoutMs: 100 }));
    await cluster.faults.heal();
    await session.propose(append("k", 1));
    expect(await cluster.query({ op: "get", key: "k" })).toBe("1,");
  });

  it("keeps its order when the leader crashes while commands wait for earlier ones", async () => {
    const { cluster, writers } = await setUp(["k"], { seed: 1 });
    const { write, sent } = writers[0] as (typeof writers)[number];
    const leader = await cluster.checkOneLeader();
    await cluster.faults.client("app", { delayMs: [0, 20] });
    for (const _ of upTo(200)) write();
    await cluster.clock.advance(10);
    await leader.crash();
    await Promise.all(sent);
    expect(await cluster.query({ op: "get", key: "k" })).toBe(appended(200));
    expect((await (await cluster.checkOneLeader()).status()).lastIndex).toBeLessThan(2 * 200);
  });

  it("appends each of 500 commands once on threads", async () => {
    // A single peer has no election that would resend them.
    await using cluster = await spawnCluster({ peers: 1 });
    const session = cluster.session({ client: "app" });
    const put = (value: number) => session.propose({ op: "put", key: "k", value }, { timeoutMs: 60_000 });
    const { index } = await put(0);
    await cluster.faults.client("app", { delayMs: [0, 20] });
    const results = await Promise.all(upTo(500).map(put));
    expect(results.map((result) => result.index - index - 1)).toEqual(upTo(500));
  });
});
