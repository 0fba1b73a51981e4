import { describe, expect, it } from "vitest";
import { KvClient } from "../../../src/kv.ts";
import { type Cluster, simulateCluster, spawnCluster } from "../../../src/tools/testing/index.ts";
import { startCluster } from "../../actors/fixtures/cluster.ts";

const SOON = { timeoutMs: 100 };
const PUT = { op: "put", key: "a", value: 1 } as const;

const CALLS: Record<string, (cluster: Cluster) => Promise<unknown>> = {
  propose: (cluster) => cluster.propose(PUT, SOON),
  query: (cluster) => cluster.query({ op: "size" }, SOON),
  session: (cluster) => cluster.session().propose(PUT, SOON),
  read: (cluster) => cluster.session().read({ op: "size" }, SOON),
  put: (cluster) => new KvClient(cluster).put("a", 1, SOON),
  get: (cluster) => new KvClient(cluster).get("a", SOON),
  delete: (cluster) => new KvClient(cluster).delete("a", SOON),
};

async function bodyOfTheTest(call: () => Promise<unknown>): Promise<Error> {
  try {
    await call();
  } catch (error) {
    return error as Error;
  }
  throw new Error("the call has succeeded");
}

describe.each([spawnCluster, simulateCluster] as (typeof spawnCluster)[])("on %o", (start) => {
  it("a call that times out has the caller's stack, and names the missing peers and the seed", async () => {
    await using cluster = await start({ peers: 5, seed: 77 });
    await cluster.checkOneLeader();
    await cluster.peer("p2").crash();
    await cluster.peer("p3").pause();
    await cluster.faults.partition(["p1"], ["p4", "p5"]);
    for (const [name, call] of Object.entries(CALLS)) {
      const { message, stack } = await bodyOfTheTest(() => call(cluster));
      expect(message, name).toMatch(
        /within 100 ms.*\. Down: p2\. Paused: p3\. Cut off from a majority: p1, p4, p5\. The seed is 77\.$/,
      );
      expect(stack, name).toContain("bodyOfTheTest");
    }
    await cluster.peer("p3").resume();
  });

  it("it names the other faults in force, until they end", async () => {
    await using cluster = await start({ seed: 77 });
    await cluster.faults.client("shop", []);
    await cluster.faults.all({ drop: 1 });
    await cluster.faults.link("p1", "p2", { delayMs: [5, 9] });
    await cluster.faults.disk("p3", { delayMs: 5 });
    await cluster.faults.hold({ type: "PreVote" });
    const messageOfCall = async () =>
      (await bodyOfTheTest(() => cluster.propose(PUT, { ...SOON, client: "shop" }))).message;
    expect(await messageOfCall()).toContain(
      ". Faults in force: hold({ type: [ 'PreVote' ] }), disk('p3', { delayMs: 5 }), client('shop', []), " +
        "all({ drop: 1 }), link('p1', 'p2', { delayMs: [ 5, 9 ] }). The seed is 77.",
    );
    await cluster.faults.heal();
    await cluster.faults.disk("p3", {});
    await cluster.faults.client("shop", { drop: 1 });
    expect(await messageOfCall()).toContain(". Faults in force: client('shop', { drop: 1 }). The seed");
  });

  it("so does a command whose outcome is unknown", async () => {
    await using cluster = await start({ electionMs: [1_000, 1_500] });
    await cluster.one(PUT, 3, { retry: true });
    const leader = await cluster.checkOneLeader();
    await cluster.disconnect(leader);
    const error = await bodyOfTheTest(() => leader.propose(PUT, SOON));
    expect(error).toMatchObject({ code: "ERR_UNKNOWN_OUTCOME", outcome: "unknown", cause: { code: "ERR_TIMEOUT" } });
    expect(error.message).toContain(`may or may not be applied. Cut off from a majority: ${leader.id}. The seed`);
    expect(error.stack).toContain("bodyOfTheTest");
  });

  it("restart: true restarts a crashed peer", async () => {
    await using cluster = await start({ restart: true });
    await cluster.peer("p1").crash();
    await cluster.one(PUT, 3, { retry: true });
    expect(await cluster.peer("p1").status()).toMatchObject({ state: "up", incarnation: 2 });
  });

  it("a machine's http: URL is blamed on the test's environment", async () => {
    await expect(start({ machine: new URL("http://localhost:3000/machine.ts") })).rejects.toThrow("jsdom");
  });
});

it("checkOneLeader names the peers that are down", async () => {
  await using cluster = await simulateCluster();
  await Promise.all([cluster.peer("p1").crash(), cluster.peer("p2").crash()]);
  await expect(cluster.checkOneLeader()).rejects.toThrow("among p1, p2, p3. Down: p1, p2.");
});

it("the error of another cluster has neither", async () => {
  const supervisor = await startCluster({ restart: false });
  await Promise.all(supervisor.peers.map((peer) => peer.crash()));
  const { message, stack } = await bodyOfTheTest(() => supervisor.propose(PUT, SOON));
  expect(message).toMatch(/within 100 ms$/);
  expect(stack).not.toContain("bodyOfTheTest");
});
