import assert from "node:assert/strict";
import { test } from "node:test";
import { simulateCluster } from "flotilla/testing";
import ExpiringMap from "./expiring-map.ts";

test("a key is gone at its deadline, and the alarm removes it", async () => {
  await using cluster = await simulateCluster({ machine: ExpiringMap });
  await cluster.propose({ op: "put", key: "code", value: "1234", ttlMs: 60_000 });
  await cluster.clock.advance(59_000);
  assert.equal(await cluster.query({ get: "code" }), "1234");
  await cluster.clock.advance(1_000);
  assert.equal(await cluster.query({ get: "code" }), undefined);

  await cluster.alarm("nextDeadline", { op: "expire" });
  await cluster.clock.advance(100);
  assert.equal(await cluster.query("nextDeadline"), Number.POSITIVE_INFINITY);
});

test("a key that a command has found expired stays absent when the clock is set back", async () => {
  await using cluster = await simulateCluster({ machine: ExpiringMap });
  await cluster.propose({ op: "put", key: "code", value: "1234", ttlMs: 10_000 });
  await cluster.clock.advance(60_000);
  assert.equal((await cluster.propose({ op: "delete", key: "code" })).result, false);
  await cluster.faults.clock({ offsetMs: -300_000 });
  assert.equal(await cluster.query({ get: "code" }), undefined);
});

test("a counter starts again after its window", async () => {
  await using cluster = await simulateCluster({ machine: ExpiringMap });
  const hit = async () => (await cluster.propose({ op: "increment", key: "hits", ttlMs: 1_000 })).result;
  assert.deepEqual([await hit(), await hit()], [1, 2]);
  await cluster.clock.advance(1_000);
  assert.equal(await hit(), 1);
});

test("a lock that has expired goes to a holder with a higher token", async () => {
  await using cluster = await simulateCluster({ machine: ExpiringMap });
  const lock = async () => (await cluster.propose({ op: "lock", key: "job", ttlMs: 10_000 })).result;
  const first = Number(await lock());
  await (await cluster.checkOneLeader()).crash();
  assert.equal(await lock(), null);
  await cluster.clock.advance(10_000);
  assert.ok(Number(await lock()) > first);
  assert.equal((await cluster.propose({ op: "unlock", key: "job", token: first })).result, false);
});
