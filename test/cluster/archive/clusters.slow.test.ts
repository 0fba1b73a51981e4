import { rmSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";
import { inspectArchive } from "../../../src/cluster/archive/inspect-archive.ts";
import { rebuildPeers } from "../../../src/cluster/backup/rebuild.ts";
import { durableKeyValueMap } from "../../../src/index.ts";
import { startEtcd } from "../../../src/services/etcd/index.ts";
import { readRecords } from "../../../src/tools/testing/read-records.ts";
import { replay } from "../../../src/tools/testing/replay.ts";
import { allUp, PATIENT, Recorder, raftError, startCluster, temporaryFolder } from "../../actors/fixtures/cluster.ts";
import { emptyDirectories, unmount } from "../../actors/fixtures/directories.ts";
import { startBlockedApp } from "./fixtures/blocked-app.ts";
import {
  append,
  filesIn,
  metricOf,
  moment,
  newPlace,
  ON_REQUEST,
  problemLog,
  restoredText,
  startCopy,
  textOf,
} from "./fixtures/clusters.ts";

test.each([
  ["the key-value map", undefined],
  ["the durable map", durableKeyValueMap],
])("%s is restored to any time, across a crash and a restart", async (_, machine) => {
  const { directory, url } = newPlace();
  const { logger, problems } = problemLog();
  const options = { directory, machine, verify: false, archive: { url, ...ON_REQUEST } } as const;
  const first = await startCluster(options);
  await append(first, "a");
  await first.archived(PATIENT);
  await append(first, "b");
  const at = await moment();
  await (await first.leader()).crash();
  await append(first, "c");
  await first.archived(PATIENT);
  expect(await restoredText(url, {}, { machine })).toBe("abc");
  expect(await metricOf(first, "flotilla_archive_lag_seconds")).toBeTypeOf("number");
  expect(await metricOf(first, "flotilla_archive_failures_total")).toBe(0);
  expect(await metricOf(first, "flotilla_archive_bytes_total")).toBeGreaterThan(0);
  await first.stop();
  expect(await raftError(first.archived())).toMatchObject({ code: "ERR_STOPPED" });

  const second = await startCluster({ ...options, logger });
  await append(second, "d");
  await second.stop();
  expect(await restoredText(url, {}, { machine })).toBe("abcd");
  expect(await restoredText(url, { at }, { machine })).toBe("ab");
  expect(await inspectArchive(url)).toMatchObject({ problems: [], bases: { length: 1 }, ranges: { length: 1 } });
  expect(problems).toEqual([]);
});

test("commands are sent without a request, concurrent calls share a file, and an idle cluster writes none", async () => {
  const { directory, url } = newPlace();
  const cluster = await startCluster({ directory, peers: 1, archive: { url, everyMs: 10 } });
  await cluster.archived(PATIENT);
  const segments = async () => (await inspectArchive(url)).segments;
  const before = await segments();
  await cluster.propose({ op: "put", key: "k", value: "a" });
  await expect.poll(segments).toBe(before + 1);
  await cluster.propose({ op: "put", key: "k", value: "b" });
  await Promise.all(Array.from({ length: 50 }, () => cluster.archived(PATIENT)));
  expect(await segments()).toBe(before + 2);
  const files = filesIn(url);
  await cluster.archived(PATIENT);
  await cluster.stop();
  expect(filesIn(url)).toEqual(files);
});

test("a user's state machine gets a base at each start, and its random numbers are restored", async () => {
  const { directory, url } = newPlace();
  const machine = new URL("../../actors/fixtures/draws.ts", import.meta.url);
  const drawn: unknown[] = [];
  for (const bases of [1, 2]) {
    await using cluster = await startCluster({ directory, peers: 1, machine, archive: url, snapshotEvery: 0 });
    await cluster.archived(PATIENT);
    expect((await inspectArchive(url)).bases).toHaveLength(bases);
    drawn.push((await cluster.propose("draw")).result);
  }
  expect(await (await startCopy(url, {}, { machine })).query("all")).toEqual(drawn);
});

test("a directory that has data begins an archive with all of it", async () => {
  const { directory, url } = newPlace();
  const plain = await startCluster({ directory, peers: 1 });
  await append(plain, "a");
  expect(await raftError(plain.archived())).toMatchObject({
    code: "ERR_INVALID_OPTION",
    message: "archived: the cluster was started without the option archive",
  });
  expect(await metricOf(plain, "flotilla_archive_lag_seconds")).toBeUndefined();
  await plain.stop();
  await (await startCluster({ directory, peers: 1, archive: url })).archived(PATIENT);
  expect(await restoredText(url)).toBe("a");
});

test("after a kill, the next start sends what was left, even if it is stopped before it has a leader", async () => {
  const { directory, url } = newPlace();
  const options = { directory, verify: false, archive: { url, ...ON_REQUEST } } as const;
  const first = await startCluster(options);
  await append(first, "a");
  await first.archived(PATIENT);
  await first.stop();
  await (await startBlockedApp(options, "b"))();
  await (await startCluster(options)).stop();
  expect(await restoredText(url)).toBe("ab");
  expect((await inspectArchive(url)).ranges).toHaveLength(1);
});

test("the archive continues after a repair and after a rebuild", async () => {
  const { directory, url } = newPlace();
  const first = await startCluster({ directory, archive: url, repair: true });
  await allUp(first);
  await append(first, "a");
  await first.archived(PATIENT);
  const recorder = new Recorder(first);
  rmSync(join(directory, "p1"), { recursive: true, maxRetries: 5 });
  await append(first, "b");
  await recorder.wait("repair", ({ stage }) => stage === "done");
  await append(first, "c");
  await first.stop();
  rmSync(join(directory, "p2"), { recursive: true });
  await rebuildPeers(directory, ["p2"]);
  const second = await startCluster({ directory, archive: url });
  await append(second, "d");
  await second.archived(PATIENT);
  expect(await restoredText(url)).toBe("abcd");
  expect(await inspectArchive(url)).toMatchObject({ problems: [], ranges: { length: 1 } });
});

test("with directories, the archive continues without any one of them, and restores into new ones", async () => {
  const { url } = newPlace();
  const directories = emptyDirectories();
  const first = await startCluster({ directories, archive: url });
  await allUp(first);
  await append(first, "a");
  await first.archived(PATIENT);
  await first.stop();
  for (const [at, directory] of directories.entries()) {
    const mount = unmount(directory);
    const cluster = await startCluster({ directories, verify: false, archive: url });
    await append(cluster, String(at));
    await cluster.archived(PATIENT);
    await cluster.stop();
    mount();
  }
  const empty = emptyDirectories();
  expect(await raftError(startCluster({ directories: empty, archive: url }))).toMatchObject({
    code: "ERR_ARCHIVE_MISMATCH",
  });
  const successor = await startCluster({ directories: empty, archive: { url, restore: true } });
  expect(await textOf(successor)).toBe("a012");
  await append(successor, "b");
  await successor.archived(PATIENT);
  expect(await restoredText(url)).toBe("a012b");
});

test("a recording in which the archive holds the log replays", async () => {
  const { directory, url, unplug } = newPlace();
  const record = temporaryFolder();
  const { logger } = problemLog();
  const cluster = await startCluster({ directory, peers: 1, record, logger, archive: { url, ...ON_REQUEST } });
  await cluster.archived(PATIENT);
  const plugIn = unplug();
  await append(cluster, "a", "b");
  await cluster.peer("p1").snapshot();
  plugIn();
  await cluster.stop();
  const records = readRecords(record);
  const calls = records.flatMap(({ steps }) => steps.map(({ call }) => call));
  expect(calls).toContainEqual(expect.objectContaining({ kind: "completeSnapshot", hold: expect.any(Object) }));
  for (const life of records) replay(life);
});

test("etcd's state is archived, and is not both imported and restored", async () => {
  const { directory, url } = newPlace();
  const post = async (host: string | undefined, path: string, body: object) =>
    (await fetch(`${host}/v3/kv/${path}`, { method: "POST", body: JSON.stringify(body) })).json();
  const options = { peers: 1, archive: { url, restore: true } };
  {
    await using etcd = await startEtcd({ ...options, directory });
    await post(etcd.hosts[0], "put", { key: "aw==", value: "dg==" });
  }
  const other = newPlace().directory;
  await expect(startEtcd({ ...options, directory: other, snapshot: "any.db" })).rejects.toThrow("archive.restore");
  await using etcd = await startEtcd({ ...options, directory: other });
  expect(await post(etcd.hosts[0], "range", { key: "aw==" })).toMatchObject({ kvs: [{ value: "dg==" }] });
});
