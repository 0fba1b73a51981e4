import { expect, test, vi } from "vitest";
import { RaftError } from "../../../../src/index.ts";
import { COMMIT, type Commit } from "../../../../src/services/object/store/protocol.ts";
import { Account } from "../fixtures/classes.ts";
import { MemoryCluster } from "../memory-cluster.ts";

test("the turn of a dead executor ends while the log's time stands still", async () => {
  const cluster = new MemoryCluster();
  const app = await cluster.openMany({ Account });
  await cluster.store.propose([COMMIT, "dead", "dead.1", 20, "a stale version", cluster.time, []] satisfies Commit);
  expect(await app.Account.get("a").add(1)).toBe(1);
  await cluster.store.stop();
});

test("a call that times out behind another executor's commit lease names it", async () => {
  const cluster = new MemoryCluster();
  const app = await cluster.openMany({ Account });
  await cluster.store.propose([COMMIT, "slow", "slow.1", 60_000, "a stale version", cluster.time, []] satisfies Commit);
  const account = app.Account.get("a", { timeoutMs: 50 });
  await expect.poll(() => account.add(1).catch(String)).toMatch(/within 50 ms: another process holds the commit lease/);
  await cluster.store.stop();
});

test("a call waits while a peer is overloaded by other processes", async () => {
  const cluster = new MemoryCluster();
  const app = await cluster.openMany({ Account }, { runTimers: false });
  vi.spyOn(cluster.store, "read").mockRejectedValueOnce(new RaftError("ERR_OVERLOADED", "p1 is busy"));
  expect(await app.Account.get("a").add(1)).toBe(1);
  await cluster.store.stop();
});

test("a read that is made while a query is in flight sees what was committed after that query", async () => {
  const cluster = new MemoryCluster();
  await using reader = await cluster.openMany({ Account }, { runTimers: false });
  await using writer = await cluster.openMany({ Account }, { runTimers: false });
  await reader.Account.get("a").add(1);
  let later: Promise<number> | undefined;
  cluster.beforeAnswer = async () => {
    await writer.Account.get("a").add(1);
    later = reader.Account.get("a").total();
  };
  await reader.Account.get("a").total();
  expect(await later).toBe(2);
});
