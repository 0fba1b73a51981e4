import * as fs from "node:fs";
import { join } from "node:path";
import { expect, onTestFinished, test } from "vitest";
import { DiskSet } from "../../../src/cluster/directory/disks/disk-set.ts";
import { storedPeersOf } from "../../../src/cluster/directory/stored-cluster.ts";
import { allUp, raftError, startCluster } from "../../actors/fixtures/cluster.ts";
import { emptyDirectories, get, put } from "../../actors/fixtures/directories.ts";
import { SmallDisk, whyNoSmallDisk } from "../../actors/fixtures/small-disk.ts";
import { until } from "../../soak/load.ts";

test.skipIf(whyNoSmallDisk() !== undefined)("a full disk is called full, and removing its peer frees it", async () => {
  const directories = emptyDirectories();
  const disk = new SmallDisk(directories[2], 24);
  const cluster = await startCluster({ directories });
  await allUp(cluster);
  await put(cluster, "kept");
  disk.fill();
  expect(await raftError(cluster.replacePeer("p3"))).toMatchObject({
    code: "ERR_STORAGE_FULL",
    message: expect.stringContaining("Free some space"),
  });
  await cluster.removePeer("p3");
  expect(fs.readdirSync(directories[2]).filter((name) => name.startsWith("p3"))).toEqual([]);
  expect(await get(cluster)).toBe("kept");
});

test.skipIf(whyNoSmallDisk() !== undefined)("so is one that had no room for its lock at the start", async () => {
  const directories = emptyDirectories();
  const disk = new SmallDisk(directories[2], 24);
  const first = await startCluster({ directories });
  await allUp(first);
  await first.stop();
  disk.fill();
  const disks = new DiskSet("disk");
  onTestFinished(async () => void (await disks.close()));
  await disks.open(directories, undefined);
  const full = { code: "ERR_STORAGE_FULL" };
  await until(
    "the disk is known to be full",
    async () => storedPeersOf(await disks.stored())[2]?.absence?.code === full.code,
  );
  await disks.retire("p3", true);
  expect(fs.readdirSync(directories[2])).toContain("p3@removed");
  await expect(disks.deleteLeftovers()).rejects.toMatchObject(full);
  fs.rmSync(join(directories[2], "p3@removed"), { recursive: true });
  await disks.deleteLeftovers();
});

test("while a peer waits for a write, the thread of its directory tests the disk with one too", async () => {
  const directories = emptyDirectories();
  const cluster = await startCluster({
    directories,
    machine: new URL("../../actors/fixtures/slow-disk.ts", import.meta.url),
    reuseThreads: false,
  });
  await allUp(cluster);
  const writtenAt = () => fs.statSync(join(directories[2], "lock")).mtimeMs;
  const [before, lock] = [writtenAt(), fs.readFileSync(join(directories[2], "lock"), "utf8")];
  await cluster.peer("p3").query({ flushMs: 3_000 }, { consistency: "local", timeoutMs: 60_000 });
  await until("the lock is written", async () => {
    await put(cluster, "next");
    return writtenAt() > before;
  });
  expect(fs.readFileSync(join(directories[2], "lock"), "utf8")).toBe(lock);
});
