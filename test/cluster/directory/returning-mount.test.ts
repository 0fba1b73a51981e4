import { mkdirSync, renameSync, rmSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";
import { findDamage } from "../../../src/actors/supervision/healing/find-damage.ts";
import { allUp, PATIENT, Recorder, startCluster } from "../../actors/fixtures/cluster.ts";
import { emptyDirectories, put } from "../../actors/fixtures/directories.ts";

test("a disk that hides or reveals a directory in its mount point does not end the cluster", async () => {
  const directories = emptyDirectories();
  const [, directory] = directories;
  const cluster = await startCluster({ directories });
  await allUp(cluster);
  const events = new Recorder(cluster);
  renameSync(directory, `${directory}.p2`);
  mkdirSync(directory);
  await events.wait("directory-absent");
  await cluster.replacePeer("p1", { directory }, PATIENT);

  for (const [hidden, revealed] of [
    ["p4", "p2"],
    ["p2", "p4"],
  ] as const) {
    const next = new Recorder(cluster);
    renameSync(directory, `${directory}.${hidden}`);
    renameSync(`${directory}.${revealed}`, directory);
    await Promise.race([next.wait("up", ({ peer }) => peer === revealed), next.ended]);
    await put(cluster, revealed);
  }
  for (const { error } of events.all("directory-absent")) expect(error.message).not.toContain("in use");
});

test("a scrub does not call a store damaged whose path leads into another directory of the cluster", async () => {
  const directories = emptyDirectories();
  const cluster = await startCluster({ directories });
  await allUp(cluster);
  await cluster.stop();
  const check = (peer: string) => findDamage(peer, join(directories[0], peer), new AbortController().signal);
  await expect(check("p2")).rejects.toMatchObject({ code: "ERR_DIRECTORY_ABSENT" });
  rmSync(join(directories[0], "p1", "data.mdb"));
  expect(await check("p1")).toMatchObject({ code: "ERR_STORAGE_CORRUPT" });
});
