import { describe, expect, inject, onTestFinished, test } from "vitest";
import {
  type SimulatedClusterOptions,
  simulateCluster,
  type TestCluster,
} from "../../../../src/tools/testing/index.ts";
import { PATIENT, startCluster, temporaryFolder } from "../../fixtures/cluster.ts";

/** Expects that no peer has an entry after its snapshot. */
async function expectCovered({ peers }: Pick<TestCluster, "peers">, index: number): Promise<void> {
  const statuses = await Promise.all(peers.map((peer) => peer.status()));
  expect(statuses).toMatchObject(peers.map(() => ({ snapshotIndex: index, lastIndex: index })));
}

test("right after a start, it covers the commands of the last run, so that changed code replays none", async () => {
  const directory = temporaryFolder();
  const module = new URL("../../fixtures/weighing.ts", import.meta.url);
  const start = (weight: number) =>
    startCluster({ directory, peers: 2, snapshotEvery: 0, machine: { module, options: { weight } } });
  const first = await start(1);
  await first.addPeer({ learner: true });
  await first.propose(7, PATIENT);
  await first.stop();

  const second = await start(1);
  await second.snapshot();
  await second.stop();

  const changed = await start(100);
  const { index: minIndex } = await changed.session().propose(0, PATIENT);
  const totals = changed.peers.map((peer) => peer.query(null, { consistency: "local", minIndex, ...PATIENT }));
  expect(await Promise.all(totals)).toEqual([7, 7, 7]);

  await changed.peer("p3").pause();
  await Promise.all([expect(changed.snapshot()).rejects.toMatchObject({ code: "ERR_STOPPED" }), changed.stop()]);
});

describe.each([
  ["in memory", undefined],
  ["durable", new URL("../../../../src/cluster/kv/map/durable-key-value.ts", import.meta.url)],
])("with a machine that is %s", (_kind, machine) => {
  const put = (value: number) => ({ op: "put", key: "a", value });
  const get = { op: "get", key: "a" };

  async function simulate(options: SimulatedClusterOptions = {}) {
    const cluster = await simulateCluster({ machine, seed: inject("seed"), ...options });
    onTestFinished(() => cluster.stop());
    return cluster;
  }

  async function withFollowers(options?: SimulatedClusterOptions) {
    const cluster = await simulate(options);
    await cluster.one(put(0), 3, { retry: true });
    const leader = await cluster.checkOneLeader();
    const [follower = leader, other = leader] = cluster.peers.filter((peer) => peer !== leader);
    return { cluster, leader, follower, other };
  }

  test.each([1, 3])("it needs no command and no leader yet, with %i peers", async (peers) => {
    const cluster = await simulate({ peers });
    const index = await cluster.snapshot();
    await expectCovered(cluster, index);
    expect(await cluster.snapshot()).toBe(index);
  });

  test("it works in a quiescent cluster", async () => {
    const { cluster } = await withFollowers({ quiesce: true });
    await cluster.clock.advance(60_000);
    await expectCovered(cluster, await cluster.snapshot());
  });

  test("it covers a command that is appended but not committed", async () => {
    const { cluster, leader } = await withFollowers();
    await cluster.faults.all({ delayMs: [40, 40] });
    await cluster.begin(leader.id, put(1));
    const { commitIndex, lastIndex } = await leader.status();
    expect(commitIndex).toBeLessThan(lastIndex);
    expect(await cluster.snapshot()).toBe(lastIndex);
    await expectCovered(cluster, lastIndex);
  });

  test("it covers a command that is still on its way to the leader", async () => {
    const { cluster, leader } = await withFollowers();
    const { lastIndex } = await leader.status();
    await leader.pause();
    await expect(leader.propose(put(1), { timeoutMs: 5 })).rejects.toMatchObject({ outcome: "unknown" });
    const [index] = await Promise.all([cluster.snapshot(), leader.resume()]);
    expect(index).toBe(lastIndex + 1);
    await expectCovered(cluster, index);
  });

  test("a deposed leader drops its uncommitted commands", async () => {
    const { cluster, leader } = await withFollowers();
    await cluster.disconnect(leader.id);
    for (const value of [1, 2, 3, 4]) expect(await cluster.begin(leader.id, put(value))).toBeDefined();
    const snapshot = cluster.snapshot();
    await cluster.clock.advance(5_000);
    await cluster.connect(leader.id);
    await expectCovered(cluster, await snapshot);
    expect(await cluster.query(get)).toBe(0);
  });

  test("it waits for a peer that is being restarted", async () => {
    const { cluster, follower } = await withFollowers({ restart: {} });
    await follower.crash();
    expect(await follower.status()).toMatchObject({ state: "down" });
    await expectCovered(cluster, await cluster.snapshot());
  });

  test("while commands continue it resolves, or gives up on a peer that is cut off", async () => {
    const { cluster, follower } = await withFollowers();
    let isBusy = true;
    let acknowledged = 0;
    const load = (async () => {
      while (isBusy) acknowledged = (await cluster.propose(put(1))).index;
    })();
    await cluster.faults.all({ delayMs: [50, 50] });
    await cluster.clock.advance(500);
    const before = acknowledged;
    expect(await cluster.snapshot()).toBeGreaterThanOrEqual(before);
    await cluster.disconnect(follower.id);
    await cluster.clock.advance(500);
    await expect(cluster.snapshot()).rejects.toThrow(`no progress for 30000 ms: it was waiting for ${follower.id} to`);
    isBusy = false;
    await load;
  });

  test("it names a paused peer, and all peers that are down", async () => {
    const { cluster, follower, other } = await withFollowers();
    await follower.pause();
    await expect(cluster.snapshot({ timeoutMs: 1_000 })).rejects.toThrow(`${follower.id} (paused)`);
    await Promise.all([follower.crash(), other.stop()]);
    await expect(cluster.snapshot()).rejects.toThrow(`${follower.id} is down and ${other.id} is down`);
  });

  test("stop ends it", async () => {
    const { cluster, follower } = await withFollowers();
    await follower.pause();
    const ended = expect(cluster.snapshot()).rejects.toMatchObject({ code: "ERR_STOPPED" });
    await cluster.clock.advance(100);
    await Promise.all([ended, cluster.stop()]);
  });
});
