import { join } from "node:path";
import { expect, test } from "vitest";
import { all, DamagedFile } from "../../../src/cluster/archive/files.ts";
import { numberIn, segmentFile } from "../../../src/cluster/archive/format.ts";
import { withFiles } from "../../../src/cluster/archive/open-files.ts";
import { settledVoters } from "../../../src/cluster/directory/intents.ts";
import { restore, type Supervisor } from "../../../src/index.ts";
import { configurationIn } from "../../../src/raft/entry.ts";
import { PATIENT, startCluster, temporaryFolder } from "../../actors/fixtures/cluster.ts";
import { append, moment, newDirectory, newPlace, ON_REQUEST, textOf } from "./fixtures/clusters.ts";

function logOf(url: string) {
  return withFiles(url, undefined, async (files) => {
    const segments = await all(files.segments(1, (await all(files.list("log", numberIn))).length));
    return segments.flatMap((segment) => (segment instanceof DamagedFile || segment.kind !== "log" ? [] : [segment]));
  });
}

/** The batches after which the log has another number of voters. */
async function changesFrom(count: number, url: string) {
  const batches = (await logOf(url)).flatMap((segment) => segment.batches);
  return batches.filter((batch) => (configurationIn(batch)?.configuration.voters.length ?? count) !== count);
}

/** Rewrites the log as an earlier version wrote it. */
async function removeNotes(url: string): Promise<void> {
  await withFiles(url, undefined, async (files) => {
    let previous = 0;
    for (const { number, batches, checksum: _checksum, settled: _settled, ...header } of await logOf(url)) {
      await files.delete([segmentFile(number)]);
      previous = (
        await files.create(
          segmentFile(number),
          { ...header, previous },
          batches.map(({ bytes }) => bytes),
        )
      ).checksum;
    }
  });
}

const CHANGES = {
  purge: (cluster: Supervisor) => cluster.purge(),
  "two replacements": async (cluster: Supervisor) => {
    for (const id of ["p1", "p2"]) await cluster.replacePeer(id);
  },
  "replacing a dead peer": async (cluster: Supervisor) => {
    await cluster.peer("p2").stop();
    await cluster.replacePeer("p2");
  },
  "growing and shrinking": async (cluster: Supervisor) => {
    await cluster.addPeer();
    await moment();
    await cluster.removePeer("p2");
  },
};

test.each([
  ["purge", 3, [3, 3, 3]],
  ["two replacements", 1, [1, 1]],
  ["replacing a dead peer", 3, [3]],
  ["growing and shrinking", 1, [2]],
] as const)("restores within %s of %i peers have %j voters, also without notes", async (change, peers, expected) => {
  const { directory, url } = newPlace();
  const cluster = await startCluster({ directory, peers, archive: { url, ...ON_REQUEST } });
  await cluster.archived(PATIENT);
  await CHANGES[change](cluster);
  await cluster.stop();
  const restoredAt = async ({ time }: { time: number }) =>
    (await restore(url, newDirectory(), { at: new Date(Math.ceil(time)) })).peers.length;
  const changes = await changesFrom(peers, url);
  expect(await Promise.all(changes.map(restoredAt))).toEqual(expected);
  await removeNotes(url);
  expect(await Promise.all(changes.map(restoredAt))).toEqual(expected);
});

test("a backup and a takeover have one voter while a peer and its successor vote", async () => {
  const { directory, url } = newPlace();
  const cluster = await startCluster({ directory, peers: 1, archive: url, electionMs: [2_000, 4_000] });
  await append(cluster, "a");
  // The hand-over takes several of these delays, and is cut off.
  await cluster.faults.all({ delayMs: [200, 200] });
  const events = cluster.events();
  cluster.replacePeer("p1").catch(() => {});
  for await (const event of events) if (event.type === "membership" && event.change === "promoted") break;
  await cluster.faults.isolate("p2");
  await cluster.archived(PATIENT);
  const file = join(temporaryFolder(), "backup");
  await cluster.backup(file);
  await cluster.stop();
  expect(cluster.configuration.voters).toEqual(["p1", "p2"]);
  expect((await restore(file, newDirectory())).peers).toEqual(["p1"]);
  const restored = newDirectory();
  await restore(url, restored, { takeOver: true });
  const successor = await startCluster({ directory: restored, peers: 1, archive: url });
  expect([successor.configuration.voters, await textOf(successor)]).toEqual([["p1"], "a"]);
});

test("a start finishes an interrupted replacement, but only with the archive that needs the old peer's log", async () => {
  const { directory, url } = newPlace();
  const first = await startCluster({ directory, peers: 1, archive: url });
  await append(first, "a");
  // The leader is removed only after it has handed over.
  await first.faults.hold({ type: "TimeoutNow" });
  await first.faults.hold({ type: "RequestVote", from: (await first.addPeer({ learner: true })).id });
  first.replacePeer("p1").catch(() => {});
  await expect.poll(() => first.configuration.voters).toEqual(["p1", "p2"]);
  await first.stop();

  const unarchived = await startCluster({ directory, peers: 1 });
  // Every change first finishes what can be finished.
  await unarchived.promotePeer("p2");
  const { problems } = await unarchived.health(PATIENT);
  expect(problems.map(({ code }) => code)).toContain("replacement-unfinished");
  await unarchived.stop();

  const last = await startCluster({ directory, peers: 1, archive: url });
  await expect.poll(() => last.peers.map(({ id }) => id)).toEqual(["p2"]);
  expect([(await last.replacePeer("p1")).id, await textOf(last)]).toEqual(["p2", "a"]);
});

test("a failed successor does not count, and one does after a resize", () => {
  const successions = [{ peer: "p1", successor: "p2", isVoter: true, voters: 1 }];
  expect(settledVoters({ voters: ["p1", "p2"] }, { discarded: ["p2"] })).toEqual(["p1"]);
  expect(settledVoters({ voters: ["p1", "p2", "p3"] }, { successions })).toHaveLength(3);
});
