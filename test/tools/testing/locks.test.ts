import { expect, onTestFailed, test } from "vitest";
import { simulateCluster } from "../../../src/tools/testing/index.ts";
import Locks from "./fixtures/locks.ts";

async function start() {
  const cluster = await simulateCluster({ machine: Locks, peers: 5 });
  onTestFailed(() => console.error(`Repeat this run with FLOTILLA_SEED=${cluster.seed}`));
  return cluster;
}

const acquire = { op: "acquire", name: "a", forMs: 60_000 } as const;

test("a lock is held until it expires", async () => {
  await using cluster = await start();
  await cluster.propose(acquire);
  expect((await cluster.propose(acquire)).result).toBeNull();
  await cluster.clock.advance(60_000);
  expect((await cluster.propose(acquire)).result).not.toBeNull();
});

test("a lock survives the crash of the leader", async () => {
  await using cluster = await start();
  const { result: token } = await cluster.propose(acquire);
  await (await cluster.checkOneLeader()).crash();
  expect(await cluster.query("a")).toBe(token);
});

test("a snapshot contains the locks", async () => {
  await using cluster = await start();
  const token = await cluster.one(acquire, 5);
  const peer = cluster.peer("p1");
  await peer.snapshot();
  await peer.crash();
  await peer.start();
  expect(await peer.query("a", { consistency: "local" })).toBe(token);
});
