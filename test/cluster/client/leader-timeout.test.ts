import { expect, test } from "vitest";
import { simulateCluster, spawnCluster } from "../../../src/tools/testing/index.ts";

test.each([
  ["on threads", () => spawnCluster({ peers: 2, durability: "process" })],
  ["in virtual time", () => simulateCluster({ peers: 2 })],
])("leader() gives up after timeoutMs, %s", async (_where, start) => {
  await using cluster = await start();
  await cluster.leader({ timeoutMs: 600_000 });
  await Promise.all(cluster.peers.map((peer) => peer.stop()));
  await expect(cluster.leader({ timeoutMs: 20 })).rejects.toMatchObject({
    code: "ERR_TIMEOUT",
    message: expect.stringContaining("no leader was found within 20 ms"),
  });
  const waiting = cluster.leader({ timeoutMs: 600_000 });
  await Promise.all(cluster.peers.map((peer) => peer.start()));
  expect(cluster.peers).toContain(await waiting);
});
