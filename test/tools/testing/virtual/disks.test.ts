import { describe, expect, inject, it } from "vitest";
import { durableKeyValueMap } from "../../../../src/index.ts";
import { simulateCluster } from "../../../../src/tools/testing/index.ts";

// The timing of `faults.disk`. test/tools/testing/scripted has the cases that also run on threads.

const put = (value: unknown) => ({ op: "put", key: "k", value });
const GET = { op: "get", key: "k" };
const HOUR_MS = 3_600_000;

async function start(peers: number, options = {}) {
  const cluster = await simulateCluster({ peers, seed: inject("seed"), ...options });
  await cluster.one(put("old"), peers, { retry: true });
  return cluster;
}

/** A single peer that has begun to write "new" 100 ms ago. Later writes have no fault. */
async function startInWrite(fault: { delayMs: number; fail?: "full" }) {
  const cluster = await start(1);
  await cluster.faults.disk("p1", fault);
  cluster.propose(put("new")).catch(() => {});
  await cluster.clock.advance(100);
  await cluster.faults.disk("p1", {});
  return cluster;
}

describe("a slow write", () => {
  it.for([
    ["in memory", {}],
    ["durable", { machine: durableKeyValueMap, snapshotEvery: 3 }],
  ] as const)("keeps the order of a peer's reports when the delay ends (%s)", async ([, options]) => {
    await using cluster = await start(3, options);
    for (let round = 0; round < 9; round++) {
      const id = `p${1 + (round % 3)}`;
      await cluster.faults.disk(id, { delayMs: 50 });
      for (let value = 0; value < 8; value++) {
        await cluster.session().propose(put(value));
        await cluster.clock.advance(10);
      }
      await cluster.faults.disk(id, {});
      await cluster.one(put(`round ${round}`), 3, { retry: true });
    }
    expect(await cluster.query(GET)).toBe("round 8");
  });

  it("is not affected by a fault that is set after it has begun", async () => {
    await using cluster = await startInWrite({ delayMs: 1_000 });
    await cluster.faults.disk("p1", { fail: "error" });
    await cluster.clock.advance(1_000);
    expect(await cluster.query(GET)).toBe("new");
  });

  it("fails at its end", async () => {
    await using cluster = await startInWrite({ delayMs: 1_000, fail: "full" });
    expect((await cluster.peer("p1").status()).state).toBe("up");
    await cluster.clock.advance(1_000);
    expect((await cluster.peer("p1").status()).state).not.toBe("up");
  });

  it.for([
    ["crash", 1_000, "old"],
    ["pause", 1_000, "new"],
    ["stop", 1_000, "new"],
    ["stop", 30_000, "old"],
  ] as const)("that meets a %s and takes %i ms leaves the %s value", async ([action, delayMs, value]) => {
    await using cluster = await startInWrite({ delayMs });
    const peer = cluster.peer("p1");
    await peer[action]();
    await peer.crash();
    await peer.start();
    expect(await cluster.query(GET)).toBe(value);
  });

  it.for([
    ["start", "up"],
    ["crash", "down"],
    ["stop", "down"],
  ] as const)("lets a %s follow a stop that waits for it", async ([action, state]) => {
    await using cluster = await startInWrite({ delayMs: 3_000 });
    const peer = cluster.peer("p1");
    await Promise.all([peer.stop(), cluster.clock.advance(1_000).then(() => peer[action]())]);
    await cluster.clock.advance(6_000);
    expect((await peer.status()).state).toBe(state);
  });

  it("may outlast a pause of its leader", async () => {
    await using cluster = await start(3);
    const leader = await cluster.checkOneLeader();
    await cluster.faults.disk(leader.id, { delayMs: 8_000 });
    const proposed = cluster.session().propose(put("new"), { timeoutMs: HOUR_MS });
    await cluster.clock.advance(10);
    await cluster.faults.disk(leader.id, {});
    await leader.pause();
    await cluster.clock.advance(5_000);
    await leader.resume();
    await proposed;
    expect(await leader.query(GET)).toBe("new");
  });

  it("ends before time is skipped", async () => {
    await using cluster = await startInWrite({ delayMs: 60_000 });
    await cluster.clock.advance(HOUR_MS);
    expect(await cluster.query(GET, { timeoutMs: 100 })).toBe("new");
  });

  it.for([HOUR_MS, Number.POSITIVE_INFINITY])("is awaited by a call with a timeout of %d ms", async (timeoutMs) => {
    await using cluster = await start(1);
    await cluster.faults.disk("p1", { delayMs: 60_000 });
    const began = cluster.clock.now();
    await cluster.propose(put("new"), { timeoutMs });
    expect(Math.round((cluster.clock.now() - began) / 1_000)).toBe(60);
  });
});

it.for(["full", "error"] as const)("what a leader has sent commits although its disk fails with %s", async (fail) => {
  await using cluster = await start(3);
  await cluster.faults.disk((await cluster.checkOneLeader()).id, { fail });
  await expect(cluster.propose(put("new"))).rejects.toMatchObject({ outcome: "unknown" });
  expect(await cluster.query(GET)).toBe("new");
});
