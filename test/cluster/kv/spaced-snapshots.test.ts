import { expect, test } from "vitest";
import { simulateCluster } from "../../../src/tools/testing/index.ts";

test.each([
  ["are spaced by their size", undefined, 0],
  ["follow a given snapshotEvery", 10_000, 1],
])("the snapshots of a simulated map %s", async (_title, snapshotEvery, further) => {
  await using cluster = await simulateCluster({ peers: 1, seed: 1, ...(snapshotEvery && { snapshotEvery }) });
  for (const key of ["a", "b"]) await cluster.propose({ op: "put", key, value: "x".repeat(500_000) });
  const peer = cluster.peer("p1");
  const first = await peer.snapshot();
  await Promise.all(Array.from({ length: 10_100 }, () => cluster.propose({ op: "delete", key: "c" })));
  await cluster.clock.advance(1_000);
  expect(Math.sign((await peer.status()).snapshotIndex - first)).toBe(further);
});
