import { expect, test } from "vitest";
import { durableKeyValueMap, Supervisor } from "../../../../src/index.ts";
import { PATIENT, startCluster, temporaryFolder } from "../../fixtures/cluster.ts";

test("the owner's snapshots of a durable machine cover what was acknowledged to an attached cluster", async () => {
  const options = { directory: temporaryFolder(), machine: durableKeyValueMap, attach: true } as const;
  await using owner = await Supervisor.start(options);
  await using attached = await Supervisor.start(options);
  const supervisor = owner.supervisor as Supervisor;
  await supervisor.faults.all({ delayMs: [20, 30] });
  const { index } = await attached.session().propose({ op: "put", key: "a", value: 1 }, PATIENT);
  expect(await supervisor.snapshot()).toBeGreaterThanOrEqual(index);
  for (const peer of supervisor.peers) expect((await peer.status()).snapshotIndex).toBeGreaterThanOrEqual(index);
});

test("it names a peer that was given up, and succeeds once that is removed", async () => {
  const supervisor = await startCluster({ restart: { intensity: 0 } });
  const peer = supervisor.peer("p3");
  await peer.start();
  await peer.crash();
  const error = { code: "ERR_PEER_DOWN", message: expect.stringContaining("p3 is given-up") };
  await expect(supervisor.snapshot()).rejects.toMatchObject(error);
  await supervisor.removePeer("p3");
  expect(await supervisor.snapshot()).toBeGreaterThan(0);
});
