import { expect, onTestFinished, test, vi } from "vitest";
import { FolderBucket } from "../../../src/cluster/archive/buckets/folder-bucket.ts";
import { openArchiver } from "../../../src/cluster/archive/writing/open-archiver.ts";
import { openWriters } from "../../../src/cluster/archive/writing/open-writers.ts";
import { readCluster } from "../../../src/cluster/directory/stored-cluster.ts";
import { lockDirectory } from "../../../src/storage/lock/directory-lock.ts";
import { delay } from "../../../src/timers.ts";
import { startCluster } from "../../actors/fixtures/cluster.ts";
import { newPlace } from "./fixtures/clusters.ts";

test("the first base of a user's state machine that is slow to be listed does not cause a second one", async () => {
  const { directory, url } = newPlace();
  const machine = new URL("../../actors/fixtures/draws.ts", import.meta.url);
  const cluster = await startCluster({ directory, peers: 1, machine });
  const { index } = await cluster.propose("draw");
  await cluster.stop();
  const { create } = FolderBucket.prototype;
  using created = vi.spyOn(FolderBucket.prototype, "create").mockImplementation(async function (
    this: FolderBucket,
    name,
    ...rest
  ) {
    // Upkeep looks once a second whether a base is due.
    if (name.startsWith("bases/")) await delay(1_100);
    return create.call(this, name, ...rest);
  });
  const lock = await lockDirectory(directory);
  onTestFinished(() => lock.release());
  const identity = readCluster(directory);
  const stored = async () => ({ identity, present: { [identity.cluster]: directory } });
  const archiver = await openArchiver({
    settings: { url, everyMs: 1_000, retainMs: Infinity, restore: false, maxLogBytes: 0 },
    log: { committed: index, required: index, hasProposals: false, read: async () => undefined, hold() {} },
    machine: machine.href,
    stored,
    writers: await openWriters(stored),
    report() {},
    onTakeover() {},
  });
  await archiver.begin();
  await archiver.archived();
  await archiver.stop(false);
  const manifests = created.mock.calls.filter(([name]) => /^data\/.*\.0$/.test(name));
  expect(manifests).toHaveLength(1);
});
