import { expect, onTestFinished, test } from "vitest";
import { simulateCluster } from "../../../../src/tools/testing/index.ts";

const PUT = { op: "put", key: "k", value: "v" } as const;
const GET = { op: "get", key: "k" } as const;
const HEARTBEAT_MS = 1_000;
/** Raft's `majorityFirstMs`. */
const DELAY_MS = HEARTBEAT_MS / 10;

/** A cluster that gets a command every 20 ms, once its spare follower lags by three times the usual delay. */
async function busyCluster() {
  const cluster = await simulateCluster({ peers: 3, seed: 1, heartbeatMs: HEARTBEAT_MS, electionMs: [3_000, 6_000] });
  onTestFinished(() => cluster.stop());
  const write = async () => {
    const { index } = await cluster.propose(PUT);
    await cluster.clock.advance(20);
    return index;
  };
  /** Writes until the promise resolves. @returns how many milliseconds that took. */
  const writeUntil = async (promise: Promise<unknown>) => {
    const began = cluster.clock.now();
    let ended: number | undefined;
    void promise.then(() => (ended = cluster.clock.now()));
    while (ended === undefined) await write();
    return ended - began;
  };
  for (let count = 0; count < 100; count++) {
    const index = await write();
    for (const spare of ["p1", "p2", "p3"].map((id) => cluster.peer(id)))
      if (index - (await spare.status()).lastIndex >= 15) return { cluster, spare, index, writeUntil };
  }
  throw new Error("no follower lags");
}

test("a query that waits at a spare follower does not wait for the heartbeat", async () => {
  const { spare, index, writeUntil } = await busyCluster();
  const read = (minIndex: number) => writeUntil(spare.query(GET, { consistency: "local", minIndex }));
  expect(await read(index)).toBeLessThan(DELAY_MS / 4);
  expect(await read(index + 3)).toBeLessThan(2 * DELAY_MS);
});

test("nor does a snapshot", async () => {
  const { cluster, writeUntil } = await busyCluster();
  expect(await writeUntil(cluster.snapshot())).toBeLessThan(DELAY_MS);
});

test("the snapshot of a spare follower covers what was deferred", async () => {
  const { spare, index } = await busyCluster();
  expect(await spare.snapshot()).toBeGreaterThanOrEqual(index);
});
