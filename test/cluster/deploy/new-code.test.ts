import { expect, test } from "vitest";
import { PATIENT, startCluster, temporaryFolder } from "../../actors/fixtures/cluster.ts";

test("a peer that is added after the code has changed does not replay what the snapshot covers", async () => {
  const module = new URL("../../actors/fixtures/weighing.ts", import.meta.url);
  const options = { directory: temporaryFolder(), peers: 1 };
  const before = await startCluster({ ...options, machine: { module, options: { weight: 1 } } });
  await before.propose(7);
  await before.peer("p1").snapshot();
  await before.stop();

  const after = await startCluster({ ...options, machine: { module, options: { weight: 100 } } });
  const added = await after.addPeer();
  expect([await after.peer("p1").query(null), await added.query(null, PATIENT)]).toEqual([7, 7]);
});
