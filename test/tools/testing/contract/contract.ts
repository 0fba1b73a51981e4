import { afterAll, beforeAll, describe, expect, onTestFinished, test } from "vitest";
import type { TestCluster } from "../../../../src/tools/testing/index.ts";
import { type Cases, expectEvents, type Fixture, LOCAL, PROBE, RETRY, record, rejects } from "./cases.ts";
import { CLUSTER } from "./cluster-cases.ts";
import { FAULTS } from "./fault-cases.ts";
import { PEER } from "./peer-cases.ts";

const TICKETS = new URL("../fixtures/forgetful-tickets.ts", import.meta.url);

/** The leader must change only when a case causes that, even on a busy machine. */
const TIMING = { heartbeatMs: 250, electionMs: [1_000, 1_500] } as const;

/**
 * Defines the tests that every kind of `TestCluster` must pass. Most share one cluster.
 * @param onlyPeers leaves out the members of the cluster and of its faults.
 */
export function describeContract(startCluster: Fixture["start"], { onlyPeers = false } = {}): void {
  let shared: TestCluster;
  beforeAll(async () => {
    shared = await startCluster({ machine: PROBE, ...TIMING });
  });
  afterAll(() => shared.stop());

  const start: Fixture["start"] = async (options) => {
    const cluster = await startCluster(options);
    onTestFinished(async () => await cluster[Symbol.asyncDispose]());
    return cluster;
  };

  function describeMembers<Subject>(name: string, cases: Cases<Subject>): void {
    describe(name, () => {
      for (const member of Reflect.ownKeys(cases) as (keyof Subject)[]) {
        test(String(member), async () => cases[member]({ ...(await reset(shared)), start }));
      }
    });
  }

  if (!onlyPeers) describeMembers("cluster", CLUSTER);
  describeMembers("peer", PEER);
  if (!onlyPeers) describeMembers("faults", FAULTS);

  test("a durable machine has its state after stop and start, which exposes a field that it has not stored", async () => {
    const cluster = await start({ machine: TICKETS, peers: 2 });
    const peer = cluster.peer("p1");
    const { index } = await cluster.session().propose("a");
    await cluster.wait(index, 2);
    await cluster.disconnect(peer.id);
    await peer.stop();
    await peer.start();
    expect(await peer.query("a", LOCAL)).toBe(1);
    await cluster.connect(peer.id);
    await expect(cluster.one("b", 2, RETRY)).rejects.toThrow(/cause is the snapshot/);
    await cluster[Symbol.asyncDispose]();
  });

  test("a crashed peer is restarted, unless its restore throws, and the others go on", async () => {
    const cluster = await start({ machine: PROBE, restart: {}, compareResults: false });
    const { follower: peer, events } = await reset(cluster);
    expect(await peer.query("prepared", LOCAL)).toBe(true);
    await peer.crash();
    await cluster.one("no restore", 3, RETRY);
    await peer.snapshot();
    await peer.crash();
    const error = { code: "ERR_MACHINE_THREW", cause: { message: "cannot read" } };
    const crash = [
      { type: "crash", requested: true },
      { type: "restart", error: undefined },
    ];
    await expectEvents({ cluster, events }, peer, [
      ...[...crash, { type: "up", incarnation: 2 }, { type: "snapshot" }],
      ...[...crash, { type: "crash", requested: false, incarnation: 3, error }, { type: "given-up", error }],
    ]);
    await peer.stop();
    expect(await peer.status()).toMatchObject({ state: "given-up", incarnation: 2 });
    await rejects(peer.start(), error.code, error);
    await cluster.one("more", 2, RETRY);
    await cluster.stop();
  });
}

/** Undoes what an earlier case has done to a cluster. */
async function reset(cluster: TestCluster): Promise<Omit<Fixture, "start">> {
  await cluster.faults.heal();
  for (const peer of cluster.peers) await Promise.all([cluster.connect(peer.id), peer.resume(), peer.start()]);
  await cluster.one("reset", 3, RETRY);
  const leader = await cluster.checkOneLeader();
  const reading = new AbortController();
  onTestFinished(() => reading.abort());
  const events = record(cluster, { signal: reading.signal });
  return { cluster, leader, follower: cluster.peer(leader.id === "p1" ? "p2" : "p1"), events };
}
