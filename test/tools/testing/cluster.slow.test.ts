import { existsSync } from "node:fs";
import { runInNewContext } from "node:vm";
import { afterEach, describe, expect, test } from "vitest";
import { type Cluster, type ClusterOptions, LabError, spawnCluster } from "../../../src/tools/testing/index.ts";

const FRAGILE = new URL("./fixtures/fragile-machine.ts", import.meta.url);

let spawned: Cluster[] = [];

async function spawn(options: ClusterOptions = {}): Promise<Cluster> {
  const cluster = await spawnCluster({ machine: FRAGILE, durability: "process", ...options });
  spawned.push(cluster);
  return cluster;
}

afterEach(async () => {
  const clusters = spawned;
  spawned = [];
  await Promise.allSettled(clusters.map((cluster) => cluster.stop()));
});

describe("A cluster for tests", () => {
  test("waits until as many peers as requested have applied a command", async () => {
    const cluster = await spawn();
    const index = await cluster.one("x", 3);
    expect(await cluster.committed(index)).toEqual({ count: 3, command: "x", term: expect.any(Number) });
    expect(await cluster.appliedBy("x")).toEqual(expect.arrayContaining(["p1", "p2", "p3"]));
    expect(await cluster.appliedBy("y")).toEqual([]);
  });

  test("recognises a command from another realm, as all are under Jest", async () => {
    const cluster = await spawn();
    const command = runInNewContext("[{ a: 1 }]");
    await cluster.one(command, 3);
    expect(await cluster.appliedBy(command)).toHaveLength(3);
  });

  test("sends a command to one peer only, which accepts it if it is the leader", async () => {
    const cluster = await spawn();
    const leader = await cluster.checkOneLeader();
    const term = await cluster.checkTerms();
    for (const { id } of cluster.peers) {
      const began = await cluster.begin(id, "x");
      if (id === leader.id) expect(began).toEqual({ index: expect.any(Number), term });
      else expect(began).toBeUndefined();
    }
  });

  test("returns from a begun command before it is committed", async () => {
    const cluster = await spawn();
    const leader = await cluster.checkOneLeader();
    await cluster.disconnect(leader.id);
    expect(await cluster.begin(leader.id, "x")).toBeDefined();
    expect(await cluster.appliedBy("x")).toEqual([]);
  });

  test("elects another leader when one is disconnected, and knows who is connected", async () => {
    const cluster = await spawn();
    const old = await cluster.checkOneLeader();
    await cluster.disconnect(old.id);
    expect([...cluster.connected]).not.toContain(old.id);
    expect((await cluster.checkOneLeader()).id).not.toBe(old.id);
    await cluster.connect(old.id);
    expect(cluster.connected.size).toBe(3);
    await cluster.one("x", 3, { retry: true });
  });

  test("reports a leader when there should be none", async () => {
    const cluster = await spawn();
    const leader = await cluster.checkOneLeader();
    await expect(cluster.checkNoLeader()).rejects.toThrow(`${leader.id} claims to be the leader of term`);
    await cluster.disconnect(leader.id);
    await cluster.disconnect((await cluster.checkOneLeader()).id);
    await expect(cluster.checkNoLeader()).resolves.toBeUndefined();
  });

  test("keeps a crashed peer down until it is started, and off the network until it is connected", async () => {
    const cluster = await spawn();
    const { id } = await cluster.checkOneLeader();
    await cluster.crash(id);
    expect((await cluster.peer(id).status()).state).toBe("down");
    expect(await cluster.begin(id, "lost")).toBeUndefined();
    const index = await cluster.one("x", 2, { retry: true });
    await cluster.restart(id);
    expect((await cluster.peer(id).status()).state).toBe("up");
    expect(cluster.connected.has(id)).toBe(false);
    await cluster.connect(id);
    expect(await cluster.wait(index, 3)).toEqual({ count: 3, command: "x", term: expect.any(Number) });
  });

  test("stops waiting for an index when its term is over", async () => {
    const cluster = await spawn();
    const leader = await cluster.checkOneLeader();
    const term = await cluster.checkTerms();
    await cluster.disconnect(leader.id);
    const began = await cluster.begin(leader.id, "lost");
    expect(began).toBeDefined();
    expect(await cluster.wait(1_000, 3, term)).toBeUndefined();
  });

  test("abandons a command that is not applied in time", async () => {
    const cluster = await spawn();
    const leader = await cluster.checkOneLeader();
    for (const { id } of cluster.peers) if (id !== leader.id) await cluster.disconnect(id);
    await expect(cluster.one("x", 3)).rejects.toThrow(
      /The command 'x' should have been applied by 3 peers .* by nobody/,
    );
  });

  test("counts requests, bytes and commands", async () => {
    const cluster = await spawn();
    await cluster.one("x", 3);
    await cluster.one("y", 3);
    const { rpcs, bytes, commands } = await cluster.totals();
    expect(rpcs).toBeGreaterThan(0);
    expect(bytes).toBeGreaterThan(rpcs);
    expect(commands).toBe(2);
    expect(await cluster.rpcCount("p1")).toBeLessThan(await cluster.rpcCount());
  });

  test("fails when a thread dies by itself, and reports that in stop() too", async () => {
    const cluster = await spawn();
    await expect(cluster.one("die", 3)).rejects.toThrow(LabError);
    await expect(cluster.checkOneLeader()).rejects.toThrow(/crashed unexpectedly/);
    await expect(cluster.stop()).rejects.toThrow(/crashed unexpectedly/);
    expect(existsSync(cluster.directory)).toBe(false);
  });

  test("removes its directory when it stops", async () => {
    const cluster = await spawn();
    await cluster.stop();
    await cluster.stop();
    expect(existsSync(cluster.directory)).toBe(false);
  });
});
