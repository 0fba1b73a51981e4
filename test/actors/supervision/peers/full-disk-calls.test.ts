import { join } from "node:path";
import { expect, it, vi } from "vitest";
import { allUp, raftError, startCluster, temporaryFolder } from "../../fixtures/cluster.ts";
import { SmallDisk, whyNoSmallDisk } from "../../fixtures/small-disk.ts";

it.skipIf(whyNoSmallDisk() !== undefined)("calls that time out name the full disks", async () => {
  const directory = join(temporaryFolder(), "cluster");
  const disks = ["p1", "p2", "p3"].map((id) => new SmallDisk(join(directory, id), 16));
  const supervisor = await startCluster({ directory, snapshotEvery: 0 });
  await allUp(supervisor);
  for (const disk of disks) disk.fill();
  const command = { op: "put", key: "k", value: "x".repeat(500_000) };
  const wait = { timeoutMs: 200 };
  const full = {
    message: expect.stringMatching(/within 200 ms: the disk of p.* is full/),
    cause: { code: "ERR_STORAGE_FULL" },
  };
  await vi.waitFor(async () => {
    expect(await raftError(supervisor.propose(command, wait))).toMatchObject({ code: "ERR_NOT_LEADER", ...full });
    expect(await raftError(supervisor.session().propose(command, wait))).toMatchObject(full);
    expect(await raftError(supervisor.query({ op: "size" }, wait))).toMatchObject(full);
  }, 30_000);
});
