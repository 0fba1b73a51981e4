import { expect, it } from "vitest";
import { spawnCluster } from "../../../../src/tools/testing/index.ts";

it("a removal that loses its majority after it was appended has an unknown outcome, and names the new voters", async () => {
  await using cluster = await spawnCluster({ electionMs: [2_000, 3_000] });
  await cluster.one({ op: "put", key: "a", value: 1 }, 3, { retry: true });
  const leader = await cluster.checkOneLeader();
  const [needed, leaving] = cluster.peers.filter((peer) => peer !== leader) as [typeof leader, typeof leader];
  const { lastIndex } = await leader.status();
  await cluster.faults.link(leader, needed, { blocked: true });
  const removal = cluster.removePeer(leaving).catch((error) => error);
  await expect.poll(async () => (await leader.status()).lastIndex, { timeout: 30_000 }).toBeGreaterThan(lastIndex);
  await needed.crash();

  const error = await removal;
  expect(error).toMatchObject({ code: "ERR_MEMBERSHIP", outcome: "unknown" });
  expect(error.message).toContain("may still take effect");
  expect(error.message).toContain(`these are not running: ${needed.id}.`);
  expect(error.message).not.toContain("refused");
  await expect(cluster.removePeer(leaving)).rejects.toMatchObject({ outcome: "unknown", message: error.message });
});

it("a change that was never appended is refused", async () => {
  await using cluster = await spawnCluster();
  await cluster.checkOneLeader();
  await cluster.peer("p1").crash();
  await expect(cluster.removePeer("p2")).rejects.toMatchObject({ code: "ERR_MEMBERSHIP", outcome: "not-applied" });
});
