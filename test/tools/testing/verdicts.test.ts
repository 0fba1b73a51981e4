import { afterEach, describe, expect, onTestFinished, test, vi } from "vitest";
import {
  type ClusterOptions,
  checkConformance,
  drawNemesis,
  type NemesisFault,
  readRecords,
  replay,
  runNemesis,
  simulateCluster,
  spawnCluster,
  timeline,
} from "../../../src/tools/testing/index.ts";
import { temporaryFolder } from "../../actors/fixtures/cluster.ts";

const CALM = { heartbeatMs: 250, electionMs: [2_000, 3_000] } as const;
const PUT = { op: "put", key: "k", value: 1 };
const RETRY = { retry: true };

/** Each instance returns its own result, since the loaded module or its thread differs. */
const TICKETS = `import { threadId } from "node:worker_threads";
let tickets = 0;
export default class {
  apply() { return [threadId, ++tickets]; }
  query() {}
  snapshot() { return new Uint8Array(); }
  restore() {}
}`;

async function spawn(options: ClusterOptions) {
  const cluster = await spawnCluster({ ...CALM, durability: "process", ...options });
  onTestFinished(() => cluster.stop().catch(() => {}));
  return cluster;
}

function spyOnWarnings() {
  const emitted = vi.spyOn(process, "emitWarning").mockImplementation(() => {});
  return () => emitted.mock.calls.map(([message]) => message);
}

afterEach(() => void vi.restoreAllMocks());

describe("The verdict covers the last command", () => {
  describe.each([false, true])("with quiesce: %s", (quiesce) => {
    test.each(["stop", Symbol.asyncDispose] as const)("on threads, at %s", async (end) => {
      vi.spyOn(console, "error").mockImplementation(() => {});
      const cluster = await spawn({ machine: new URL(`data:text/javascript,${encodeURIComponent(TICKETS)}`), quiesce });
      await cluster.session().propose("ticket");
      await expect(cluster[end]()).rejects.toThrow(/The command 'ticket' .* but returned/);
    });

    test("in virtual time, where it has another result from its fourth application on", async () => {
      let applies = 0;
      class Late {
        apply = () => ++applies >= 4;
        query() {}
        snapshot = () => new Uint8Array();
        restore() {}
      }
      const cluster = await simulateCluster({ machine: Late, peers: 5, quiesce });
      await cluster.propose("ticket");
      await expect(cluster.stop()).rejects.toThrow("ticket");
    });

    test("in virtual time, where every follower applies it", async () => {
      for (let seed = 1; seed <= 10; seed++) {
        const cluster = await simulateCluster({ peers: 5, seed, quiesce });
        const { index } = await cluster.propose(PUT);
        await cluster.stop();
        for (const peer of cluster.peers) expect(await peer.status()).toMatchObject({ lastApplied: index });
      }
    });
  });
});

test("The helpers, the timeline and the nemesis follow the membership", async () => {
  const cluster = await spawn({ trace: true });
  const { connected } = cluster;
  const lines: string[] = [];
  const written = timeline(cluster, (line) => lines.push(line));
  const index = await cluster.one(PUT, 3, RETRY);
  const { id } = await cluster.addPeer();
  await cluster.transferLeadership(id);
  expect(await cluster.checkOneLeader()).toBe(cluster.peer(id));
  // The old leader has stepped down once it has applied an entry of the new one.
  await cluster.one(PUT, 4, RETRY);
  await expect(cluster.checkNoLeader()).rejects.toThrow(`${id} claims to be the leader`);

  const ofSurvivors = async () =>
    Object.values((await cluster.counters()).byPeer).reduce((sum, one) => sum + one.received, 0);
  const ofRemoved = await cluster.rpcCount("p1");
  await cluster.removePeer("p1");
  const least = (await ofSurvivors()) + ofRemoved;
  expect(await cluster.rpcCount()).toBeGreaterThanOrEqual(least);
  expect(connected).toEqual(new Set(["p2", "p3", id]));
  expect(await cluster.committed(index)).toMatchObject({ count: 3 });
  expect(await cluster.appliedBy(PUT)).not.toContain("p1");

  const faults: NemesisFault[] = [
    { kind: "partition", shape: "one", groups: [["p1", "p2"]] },
    { kind: "one-way", from: ["p1"], to: ["p1", "p2"] },
    { kind: "client", client: "shop", reach: ["p1"] },
    { kind: "crash", peers: ["p1"] },
  ];
  await runNemesis(
    cluster,
    faults.map((fault) => ({ atMs: 0, fault })),
  );
  const misspelt = runNemesis(cluster, [{ atMs: 0, fault: { kind: "crash", peers: ["q1"] } }]);
  await expect(misspelt).rejects.toMatchObject({ code: "ERR_UNKNOWN_PEER" });
  await cluster.stop();
  await written;

  const headings = lines.filter((line) => line.startsWith("seconds"));
  expect(headings).toHaveLength(2);
  expect(lines.find((line) => line.includes("** promoted"))?.indexOf("**")).toBe(headings[1]?.indexOf(id));
  expect(lines.filter((line) => line.endsWith("-- reaches all"))).toHaveLength(3);
});

test("Two clusters that record into one folder are checked separately, with a warning", async () => {
  const record = temporaryFolder();
  for (const id of ["a", "b"]) {
    const cluster = await spawn({ peers: [id], record });
    await cluster.one({ ...PUT, value: id }, 1, RETRY);
    await cluster.stop();
  }
  const records = readRecords(record);
  for (const one of records) replay(one);
  const warnings = spyOnWarnings();
  expect(checkConformance(records)).toMatchObject({ accepted: true, lives: 2 });
  expect(warnings()).toEqual([expect.stringContaining("give each cluster its own folder")]);
});

test.each(["in virtual time", "on threads"])("labrpc refuses anything but a profile, %s", async (kind) => {
  await using cluster = await (kind === "on threads" ? spawnCluster({ peers: 1 }) : simulateCluster({ peers: 1 }));
  await cluster.faults.labrpc({});
  await cluster.faults.labrpc(undefined);
  for (const profile of [true, 1, "", null])
    await expect(cluster.faults.labrpc(profile as never)).rejects.toThrow("expected an object with unreliable");
});

test.each([undefined, null, Number.NaN, -1, "5s"])("drawNemesis refuses forMs: %s", (forMs) => {
  expect(() => drawNemesis({ seed: 1, peers: ["a"], forMs: forMs as never })).toThrow("drawNemesis: forMs: expected");
});

test("Without records there is no verdict", () => {
  expect(() => checkConformance([])).toThrow("checkConformance: got no records");
  expect(() => readRecords(temporaryFolder())).toThrow("readRecords: there are no records in");
});

test("A schedule without an end is refused", () => {
  expect(() => drawNemesis({ seed: 1, peers: ["a"], forMs: Number.POSITIVE_INFINITY })).toThrow("got Infinity");
  expect(() => drawNemesis({ seed: 1, peers: ["a"], forMs: 1, gapMs: [0, 0] })).toThrow("gapMs");
});
