import assert from "node:assert/strict";
import { test } from "node:test";
import { KvClient } from "flotilla/kv";
import { spawnCluster } from "flotilla/testing";

test("no write is lost in a crash or a partition", async () => {
  await using cluster = await spawnCluster({ peers: 5 });
  const kv = new KvClient(cluster);
  await kv.append("log", "a");

  await (await cluster.checkOneLeader()).crash();
  await kv.append("log", "b");

  const leader = await cluster.checkOneLeader();
  await cluster.disconnect(leader); // the crashed peer stays down, so the other three elect a leader
  await kv.append("log", "c");

  assert.equal((await kv.get("log"))?.value, "abc");
});
