import { rmSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";
import { backup, restore } from "../../../src/actors/app/backups.ts";
import { inText } from "../../../src/cli/inspect/report.ts";
import { restoreInto } from "../../../src/cluster/backup/make-cluster.ts";
import { rebuildPeers } from "../../../src/cluster/backup/rebuild.ts";
import { openCluster } from "../../../src/cluster/directory/open-cluster.ts";
import { EMPTY_SAVE } from "../../../src/raft/effects.ts";
import {
  type Configuration,
  EntryKind,
  packConfiguration,
  packEntries,
  stampBatch,
  stampPosition,
} from "../../../src/raft/entry.ts";
import { INITIAL_STATE } from "../../../src/storage/backup/backup-format.ts";
import { noGate } from "../../../src/storage/gate.ts";
import { inspectStore } from "../../../src/storage/inspection/inspect-store.ts";
import { openJournaled } from "../../../src/storage/journal/journaled.ts";
import { LmdbStore } from "../../../src/storage/lmdb.ts";
import { metaWrite } from "../../../src/storage/tables/layout.ts";
import { applied, raftError, startCluster, temporaryFolder } from "../../actors/fixtures/cluster.ts";
import { directoriesIn } from "../../actors/fixtures/cluster-directories.ts";

const ABC = ["a", "b", "c"];
const LEARNER: Configuration = { voters: ABC, learners: ["d"] };
const PROMOTED: Configuration = { voters: [...ABC, "d"] };

/** A stopped cluster that began with `first`, in which each peer's log has the given changes as entries 2 and up. */
async function clusterWith(first: string[], logs: Record<string, Configuration[]>, leaving?: string): Promise<string> {
  const directory = temporaryFolder();
  const opened = await openCluster({ directory, peers: first, durability: "disk" });
  for (const [peer, changes] of Object.entries(logs)) {
    const { path, store: id } = await directoriesIn(opened).record(peer);
    const identity = { cluster: opened.cluster, peer, store: id };
    const options = { path, identity, configuration: { voters: first }, born: false, gate: noGate };
    const store = await LmdbStore.open({ ...options, durability: "disk" });
    let position = store.state.endPosition;
    const batches = changes.map((change, at) => {
      const batch = stampBatch(packConfiguration(change), { firstIndex: at + 2, term: 1, time: 1 });
      stampPosition(batch, position);
      position += batch.bytes.byteLength;
      return batch;
    });
    store.save({ ...EMPTY_SAVE, hardState: { currentTerm: 1, votedFor: undefined }, batches });
    await store.close();
    await directoriesIn(opened).markInitialized(peer);
  }
  if (leaving !== undefined) await directoriesIn(opened).recordIntent({ type: "leave", peer: leaving });
  await opened.release();
  return directory;
}

function lose(directory: string, ...peers: string[]): void {
  for (const peer of peers) rmSync(join(directory, peer), { recursive: true });
}

const newFile = () => join(temporaryFolder(), "backup");

test("learners count for no majority", async () => {
  const log = [LEARNER, { voters: ABC, learners: ["d", "e"] }];
  const many = await clusterWith(ABC, { a: log, b: log, c: log, d: log, e: log });
  lose(many, "a", "b");
  expect((await raftError(backup(many, newFile()))).message).toContain("A majority of a, b, c is needed");
  expect((await raftError(rebuildPeers(many, ["a", "b"]))).message).toContain("2 of 3 peers cannot be rebuilt");
  const few = await clusterWith(ABC, { a: log, b: log, c: log, d: log, e: log });
  lose(few, "a", "d", "e");
  expect(await backup(few, newFile())).toMatchObject({ lastIndex: 3 });
  expect(await rebuildPeers(few, ["a", "d"])).toMatchObject([{ peer: "a" }, { peer: "d" }]);
});

test("in the middle of a change, the configuration of the most up-to-date log counts", async () => {
  const directory = await clusterWith(ABC, { a: [LEARNER, PROMOTED], b: [LEARNER], c: [LEARNER], d: [LEARNER] });
  lose(directory, "c");
  expect(await backup(directory, newFile())).toMatchObject({ peer: "a", lastIndex: 3 });
  lose(directory, "d");
  expect((await raftError(backup(directory, newFile()))).message).toContain("A majority of a, b, c, d is needed");
});

test("half of the voters are not rebuilt if they may have removed another one", async () => {
  const four = [...ABC, "d"];
  const logs = { a: [], b: [], c: [], d: [] };
  expect(await rebuildPeers(await clusterWith(four, logs), ["a", "b"])).toHaveLength(2);
  const refusal = await raftError(rebuildPeers(await clusterWith(four, logs, "d"), ["a", "b"]));
  expect(refusal.message).toContain("2 of 4 peers cannot be rebuilt");
});

test("a survivor that has missed a removal does not make the lost stores a minority", async () => {
  const four = [...ABC, "d"];
  const without = [{ voters: ABC, removed: ["d"] }];
  const directory = await clusterWith(four, { a: without, b: without, c: [], d: [] });
  const opened = await openCluster({ directory, peers: four, durability: "disk" });
  await directoriesIn(opened).retire("d", false);
  await opened.release();
  expect((await raftError(rebuildPeers(directory, ["a", "b"]))).message).toContain("cannot be rebuilt");
});

test("a restored cluster has its own peers, whatever the log of the backup says", async () => {
  const log = [LEARNER, PROMOTED];
  const file = newFile();
  await backup(await clusterWith(ABC, { a: log, b: log, c: log, d: log }), file);
  const [alone, same] = [temporaryFolder(), temporaryFolder()];
  await restore(file, alone, { peers: ["x"] });
  expect(await inspectStore(join(alone, "x"))).toMatchObject({
    configuration: { voters: ["x"] },
    changes: [],
    log: { lastIndex: 3 },
    problems: [],
  });
  await (await startCluster({ directory: alone, peers: ["x"] })).propose({ op: "put", key: "k", value: 1 });
  expect((await restore(file, same)).peers).toEqual(PROMOTED.voters);
  const opened = await openCluster({ directory: same, peers: ABC, durability: "disk" });
  await opened.release();
  expect(opened.initial).toEqual(PROMOTED.voters);
});

test("inspection shows the changes, and finds an index of configurations that disagrees with the log", async () => {
  const path = join(await clusterWith(ABC, { a: [LEARNER, { voters: ABC, removed: ["d"] }] }), "a");
  const report = await inspectStore(path);
  const text = inText({ directory: "", cluster: undefined, problems: [] }, [{ peer: "a", path, report, entries: [] }]);
  expect(text).toMatch(/a: sound.*configuration +a, b, c; removed d\n +change +entry 2: a, b, c; learners d\n/s);
  const records = await openJournaled({ path, durability: "disk", gate: noGate });
  records.commit([metaWrite("configurations", [{ index: 2, configuration: LEARNER }])]);
  await records.close();
  expect((await inspectStore(path)).problems).toEqual([
    expect.stringContaining("[2], disagrees with those in the log"),
  ]);
});

test("a peer can join a restored cluster whose entry 1 is no configuration, as after a move from etcd", async () => {
  const first = stampBatch(packEntries(EntryKind.noop, [new Uint8Array()]), { firstIndex: 1, term: 1, time: 1 });
  const header = {
    flotilla: "0",
    time: "",
    cluster: "old",
    peers: ["a"],
    currentTerm: 1,
    state: INITIAL_STATE,
    lastIndex: 1,
  };
  async function* parts() {
    yield { kind: "log", batches: [first] } as const;
  }
  const directory = temporaryFolder();
  await restoreInto(directory, { header, parts: parts() }, undefined, undefined);
  const cluster = await startCluster({ directory, peers: ["a"], restart: false });
  const added = await cluster.addPeer({ id: "b" });
  await added.stop();
  await added.start();
  await applied(added, (await cluster.propose({ op: "put", key: "k", value: 1 })).index);
  // A store that is written to while it is read can seem damaged.
  await cluster.stop();
  expect(await inspectStore(join(directory, "b"))).toMatchObject({
    problems: [],
    configuration: { voters: ["a", "b"] },
  });
});
