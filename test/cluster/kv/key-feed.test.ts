import { getEventListeners } from "node:events";
import { describe, expect, inject, it, onTestFinished, vi } from "vitest";
import { below, seededRandom } from "../../../src/base/random.ts";
import { Session } from "../../../src/cluster/client/session.ts";
import { type KvChange, KvClient, type KvWatchOptions } from "../../../src/kv.ts";
import { simulateCluster } from "../../../src/tools/testing/index.ts";
import { raftError } from "../../actors/fixtures/cluster.ts";
import { seeds } from "../../built/seed.ts";

type Simulated = Awaited<ReturnType<typeof simulateCluster>>;

function spyOn(method: "read" | "peek") {
  const read = vi.spyOn(Session.prototype, method);
  onTestFinished(() => read.mockRestore());
  return read;
}

describe("idle watches", () => {
  it("of many clients cost one query for each put, which carries no large values", async () => {
    await using cluster = await simulateCluster({ peers: 3, seed: 1 });
    const kv = new KvClient(cluster);
    const end = new AbortController();
    const { signal } = end;
    const firsts = Array.from({ length: 50 }, (_, at) =>
      new KvClient(cluster).watch({ prefix: `${at}/`, signal }).next(),
    );
    for (const value of [1, 2]) {
      await cluster.clock.advance(2_000);
      await kv.put("other", value);
    }
    await cluster.clock.advance(100);
    const [own, read] = [spyOn("read"), spyOn("peek")];
    for (let at = 0; at < 10; at++) await kv.put("other", "unwatched".repeat(1_000));
    await cluster.clock.advance(100);
    expect(own.mock.calls.length + read.mock.calls.length).toBeLessThanOrEqual(10);
    const answers = JSON.stringify(read.mock.settledResults);
    expect([answers.includes("other"), answers.includes("unwatched")]).toEqual([true, false]);
    await kv.put("7/a", "watched");
    expect((await firsts[7])?.value).toMatchObject({ key: "7/a", value: "watched" });
    end.abort();
    expect((await Promise.all(firsts)).filter(({ done }) => done)).toHaveLength(49);
    expect(getEventListeners(signal, "abort")).toEqual([]);
    read.mockClear();
    own.mockClear();
    await kv.put("other", 3);
    await cluster.clock.advance(5_000);
    expect(read).not.toHaveBeenCalled();
    expect(own).not.toHaveBeenCalled();
  });

  /** Starts watches, and returns the first result of each once all of them sleep. */
  async function asleep(cluster: Simulated, watches: readonly ReturnType<KvClient["watch"]>[]) {
    const firsts = watches.map((watch) => watch.next());
    for (const first of firsts) first.catch(() => {});
    for (const value of [1, 2]) {
      await cluster.clock.advance(100);
      await new KvClient(cluster).put("other", value);
    }
    await cluster.clock.advance(100);
    return firsts;
  }

  it("get a change without a query that could come too late, each with a value of its own", async () => {
    await using cluster = await simulateCluster({ peers: 1, seed: 1 });
    const kv = new KvClient(cluster);
    const firsts = await asleep(cluster, [kv.watch({ key: "k" }), kv.watch({ prefix: "k" })]);
    const value = { bytes: Uint8Array.of(1), list: [1n, new Date(0)] };
    const own = spyOn("read");
    await kv.put("k", value);
    const [one, other] = (await Promise.all(firsts)).map((first) => first.value?.value);
    expect(own).not.toHaveBeenCalled();
    expect([one, other]).toStrictEqual([value, value]);
    expect(one).not.toBe(other);
  });

  it("advance their own clients, and none whose watches have ended", async () => {
    await using cluster = await simulateCluster({ peers: 3, seed: 1 });
    const clients = Array.from({ length: 4 }, () => new KvClient(cluster));
    const watches = clients.map((kv) => kv.watch({ key: "idle" }));
    await asleep(cluster, watches);
    // The second watch has started the feed.
    for (const watch of watches.slice(0, 2)) await watch.return();
    const before = clients.slice(0, 2).map(({ lastSeen }) => lastSeen);
    const writer = new KvClient(cluster);
    await writer.put("other", 3);
    await cluster.clock.advance(100);
    expect(clients.map(({ lastSeen }) => lastSeen)).toEqual([...before, writer.lastSeen, writer.lastSeen]);
  });

  it("keep up with large values of other keys", async () => {
    await using cluster = await simulateCluster({ peers: 1, seed: 1 });
    const kv = new KvClient(cluster);
    const firsts = await asleep(cluster, [kv.watch({ key: "k" }), kv.watch({ key: "k" })]);
    const large = "x".repeat(300_000);
    const read = spyOn("peek");
    await Promise.all(Array.from({ length: 12 }, () => kv.put("other", large)));
    await kv.put("k", large);
    for (const first of firsts) expect((await first).value?.value === large).toBe(true);
    const cut = read.mock.settledResults.filter(({ value }) => value.answer?.upTo !== undefined);
    expect(cut).toHaveLength(0);
  });

  it("do not depend on the faults of another client", async () => {
    await using cluster = await simulateCluster({ peers: 3, seed: 1 });
    const [cut, kv] = [new KvClient(cluster, { name: "cut" }), new KvClient(cluster)];
    await cluster.faults.client("cut", { drop: 1 });
    const watches = [cut, cut, kv, kv].map((client) => client.watch({ after: 0 }));
    const told: number[] = [];
    for (const [at, watch] of watches.entries()) void watch.next().then(({ done }) => done || told.push(at));
    await kv.put("k", 1);
    await cluster.clock.advance(5_000);
    expect(told.sort()).toEqual([2, 3]);
    for (const watch of watches) await watch.return();
  });

  it("get the errors that concern them, and no others", async () => {
    await using cluster = await simulateCluster({ peers: 1, seed: 1 });
    const kv = new KvClient(cluster);
    await kv.put("k", 1);
    await cluster.peers[0]?.snapshot();
    await cluster.peers[0]?.stop();
    await cluster.peers[0]?.start();
    await kv.put("k", 2);
    const after = kv.position;
    const codeOf = async (options: KvWatchOptions) => (await raftError(kv.watch(options).next())).code;
    // The second watch starts the feed, at changes that the peer lacks.
    const codes = [
      { key: "idle", after },
      { after: 0 },
      { key: "idle", after },
      { prefix: "\ud800", after },
      { key: "\ud800", after },
    ].map(codeOf);
    const next = kv.watch({ after }).next();
    expect([await codes[1], await codes[3], await codes[4]]).toEqual([
      "ERR_COMPACTED",
      "ERR_INVALID_COMMAND",
      "ERR_INVALID_COMMAND",
    ]);
    await kv.put("k", 3);
    expect((await next).value?.value).toBe(3);
    await cluster.clock.advance(100);
    await cluster.stop();
    expect([await codes[0], await codes[2]]).toEqual(["ERR_STOPPED", "ERR_STOPPED"]);
  });

  it.for(seeds(3, inject("seed")))("return what a watch of all keys does, through faults (seed %i)", async (seed) => {
    await using cluster = await simulateCluster({ peers: 3, seed });
    const random = seededRandom(seed);
    const pick = <Item>(items: readonly Item[]) => items[below(random, items.length)] as Item;
    const keys = ["a", "ab", "abc", "b", "ba", "c", "unwatched", "unwatched too"];
    const writer = new KvClient(cluster);
    await cluster.faults.client("reader", { delayMs: [0, 30], drop: 0.05 });
    const end = new AbortController();
    const follow = (kv: KvClient, options: KvWatchOptions & { after: number }) => {
      const told: KvChange[] = [];
      const ended = (async () => {
        for await (const change of kv.watch({ ...options, signal: end.signal })) told.push(change);
      })();
      return { options, told, ended };
    };
    const all = follow(new KvClient(cluster, { name: "alone" }), { after: 0 });
    const watches = [];
    const indices = [0];
    for (let round = 0; round < 80; round++) {
      const wanted = { [pick(["key", "prefix"])]: pick(keys.slice(0, -2)) };
      const after = pick([writer.lastSeen, pick(indices)]);
      if (round % 3 === 0) watches.push(follow(new KvClient(cluster, { name: "reader" }), { ...wanted, after }));
      const commands = keys
        .slice(0, pick([1, 1, 3]))
        .map(() => ({ op: "put", key: pick(keys), value: pick([round, [round], "x".repeat(5_000)]) }) as const);
      await writer.txn(commands, { timeoutMs: 60_000 });
      indices.push(writer.lastSeen);
      await cluster.clock.advance(pick([0, 0, 20, 200]));
      const peer = pick(cluster.peers);
      if (round % 20 === 10) await peer.crash().then(() => peer.start());
    }
    await cluster.clock.advance(20_000);
    end.abort();
    await Promise.all([all, ...watches].map(({ ended }) => ended));
    expect(all.told.at(-1)?.index).toBe(writer.lastSeen);
    // A watch that is alone on its route uses no feed.
    for (const [at, { options, told }] of watches.entries()) {
      const alone = new KvClient(cluster, { name: `alone ${at}` }).watch(options);
      for (const { position } of told) expect((await alone.next()).value?.position).toBe(position);
      await alone.return();
    }
    const plain = ({ position: _, ...change }: KvChange) => change;
    for (const { options, told } of watches) {
      const fits = (key: string) =>
        options.prefix === undefined ? key === options.key : key.startsWith(options.prefix);
      expect(told.map(plain)).toEqual(
        all.told.filter(({ key, index }) => index > options.after && fits(key)).map(plain),
      );
    }
  });
});
