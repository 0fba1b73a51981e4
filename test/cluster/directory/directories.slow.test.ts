import * as fs from "node:fs";
import { join } from "node:path";
import { expect, onTestFinished, test } from "vitest";
import { backup, restore } from "../../../src/actors/app/backups.ts";
import { ownsDirectory, Supervisor } from "../../../src/actors/app/supervisor.ts";
import { findStores } from "../../../src/cli/inspect/stores.ts";
import { rebuildPeers } from "../../../src/cluster/backup/rebuild.ts";
import { readIdentity, writeIdentity } from "../../../src/cluster/directory/identity-file.ts";
import { lockDirectory } from "../../../src/storage/lock/directory-lock.ts";
import { allUp, applied, Recorder, raftError, startCluster, temporaryFolder } from "../../actors/fixtures/cluster.ts";
import { emptyDirectories, get, hang, put, type Three, unmount } from "../../actors/fixtures/directories.ts";
import { until } from "../../soak/load.ts";

/** The directories of a stopped cluster in which "k" is "first". */
async function usedDirectories(): Promise<Three> {
  const directories = emptyDirectories();
  const cluster = await startCluster({ directories });
  await allUp(cluster);
  await put(cluster, "first");
  await cluster.stop();
  return directories;
}

test("creates one peer in each directory, and opens them in any order and at other paths", async () => {
  const directories = await usedDirectories();
  expect(directories.map((path) => fs.readdirSync(path).sort())).toEqual(
    ["p1", "p2", "p3"].map((peer) => ["cluster.json", peer]),
  );
  const moved = directories.map((path) => `${path}-moved`);
  for (const path of directories) fs.renameSync(path, `${path}-moved`);
  const cluster = await startCluster({ directories: moved.toReversed(), durability: "process", verify: false });
  await allUp(cluster);
  expect(await get(cluster)).toBe("first");
  await until("it owns all directories", async () => ownsDirectory(cluster));
  await cluster.stop();
  const stamps = () => moved.map((path) => fs.statSync(join(path, "cluster.json")).mtimeMs);
  const before = stamps();
  await (await startCluster({ directories: moved, verify: false })).stop();
  expect(stamps()).toEqual(before);
  expect(moved.flatMap((path) => fs.readdirSync(path))).toHaveLength(6);
});

test("creates a cluster only if all directories exist and are empty, and repeats an interrupted creation", async () => {
  const [a, b, c] = emptyDirectories();
  const missing = await raftError(Supervisor.start({ directories: [a, b, join(c, "data")] }));
  expect(missing).toMatchObject({ code: "ERR_DIRECTORY_ABSENT", message: expect.stringContaining("does not exist") });
  fs.writeFileSync(join(c, "notes"), "");
  expect((await raftError(Supervisor.start({ directories: [a, b, c] }))).message).toContain("contains notes");
  fs.rmSync(join(c, "notes"));
  expect([a, b, c].flatMap((path) => fs.readdirSync(path))).toEqual([]);
  writeIdentity(a, { format: 2, cluster: "x", initial: [], peers: {}, self: "y", isUnfinished: true });
  await allUp(await startCluster({ directories: [a, b, c] }));
  expect(readIdentity(a).isUnfinished).toBeUndefined();
});

test("refuses options that contradict each other", async () => {
  const [a, b, c] = emptyDirectories();
  for (const options of [
    { directories: [] },
    { directories: [a, a] },
    { directories: [a, join(a, "x")] },
    { directories: [a, b], directory: c },
    { directories: [a, b], peers: 3 },
  ]) {
    expect((await raftError(Supervisor.start(options))).code).toBe("ERR_INVALID_OPTION");
  }
});

test("refuses directories that are in use, duplicated, of another cluster, or passed as directory", async () => {
  const [a, b, c] = await usedDirectories();
  const refusal = async (options: object) => (await raftError(Supervisor.start(options))).message;
  expect(await refusal({ directory: a })).toContain("pass them as the option directories");
  fs.cpSync(a, `${a}2`, { recursive: true });
  expect(await refusal({ directories: [a, `${a}2`, c] })).toContain("copies of one directory");
  // A duplicate does not lead to the directories of the original.
  expect((await raftError(Supervisor.start({ directories: [`${a}2`] }))).code).toBe("ERR_DIRECTORY_ABSENT");
  writeIdentity(`${a}2`, { ...readIdentity(a), cluster: "other" });
  expect(await refusal({ directories: [`${a}2`, b, c] })).toContain("different clusters");
  const lock = await lockDirectory(c);
  expect((await raftError(Supervisor.start({ directories: [a, b, c] }))).code).toBe("ERR_DIRECTORY_IN_USE");
  await lock.release();
  expect(fs.existsSync(join(a, "lock"))).toBe(false);
});

test("starts without any one directory, whose peer returns with it, and not without two", async () => {
  const directories = await usedDirectories();
  for (const [at, path] of directories.entries()) {
    const mount = unmount(path);
    const cluster = await startCluster({ directories, verify: false });
    const peer = cluster.peer(`p${at + 1}`);
    const { index } = await put(cluster, path);
    expect((await raftError(peer.start())).code).toBe("ERR_DIRECTORY_ABSENT");
    expect(ownsDirectory(cluster)).toBe(false);
    mount();
    await applied(peer, index);
    await cluster.stop();
  }
  const mounts = directories.slice(1).map(unmount);
  expect((await raftError(Supervisor.start({ directories }))).code).toBe("ERR_DIRECTORY_ABSENT");
  for (const mount of mounts) mount();
});

test("a start that fails names every absent directory, and advises nothing that needs a running cluster", async () => {
  const directories = await usedDirectories();
  for (const missing of [directories.slice(1), directories]) {
    for (const path of missing) fs.rmSync(path, { recursive: true, force: true });
    const { code, message } = await raftError(Supervisor.start({ directories }));
    expect(code).toBe("ERR_DIRECTORY_ABSENT");
    for (const path of missing) expect(message).toContain(`the directory ${path} is absent`);
    expect(message).toContain("mount it");
    expect(message).not.toContain("replacePeer");
  }
});

test("tells a directory that disappears from a store that is lost", async () => {
  const directories = emptyDirectories();
  const cluster = await startCluster({ directories, repair: false });
  await allUp(cluster);
  const events = new Recorder(cluster);
  const mount = unmount(directories[0]);
  expect(await events.wait("directory-absent")).toMatchObject({ peer: "p1", error: { code: "ERR_DIRECTORY_ABSENT" } });
  const { index } = await put(cluster, "second");
  mount();
  await applied(cluster.peer("p1"), index);
  // The restart comes before the directory's thread has noticed anything.
  const mountAgain = unmount(directories[1]);
  await cluster.peer("p2").crash();
  await events.wait("directory-absent", ({ peer }) => peer === "p2");
  mountAgain();
  await allUp(cluster);
  expect(events.all("given-up")).toEqual([]);
  fs.rmSync(join(directories[2], "p3"), { recursive: true, maxRetries: 5 });
  await cluster.peer("p3").crash();
  expect(await events.wait("given-up")).toMatchObject({ peer: "p3", error: { code: "ERR_STORAGE_LOST" } });
});

test("losing one lock stops one peer, and losing those of a majority ends the cluster", async () => {
  const directories = emptyDirectories();
  const cluster = await startCluster({ directories });
  await allUp(cluster);
  const events = new Recorder(cluster);
  const take = async (path: string) => {
    fs.rmSync(join(path, "lock"));
    const lock = await lockDirectory(path);
    onTestFinished(() => lock.release());
  };
  await take(directories[0]);
  await events.wait("directory-absent", ({ peer }) => peer === "p1");
  await put(cluster, "second");
  await take(directories[1]);
  await events.ended;
  expect(await raftError(get(cluster))).toMatchObject({ code: "ERR_STOPPED", cause: { code: "ERR_DIRECTORY_IN_USE" } });
});

test.skipIf(process.platform === "win32")("starts, serves and stops while a directory hangs", async () => {
  const directories = await usedDirectories();
  const answer = hang(join(directories[0], "cluster.json"));
  const cluster = await startCluster({ directories });
  const { index } = await put(cluster, "second");
  answer();
  await applied(cluster.peer("p1"), index);
  const events = new Recorder(cluster);
  const answerAgain = hang(join(directories[1], "lock"));
  const { error } = await events.wait("directory-absent", ({ peer }) => peer === "p2");
  expect(error.message).toContain("does not answer");
  await put(cluster, "third");
  await cluster.backup(join(temporaryFolder(), "backup"));
  await cluster.stop();
  answerAgain();
  await until("the lock is released", async () => !fs.existsSync(join(directories[1], "lock")));
});

test("backup, restore, rebuild and inspect find the directories from one of them", async () => {
  const [a, b, c] = await usedDirectories();
  const file = join(temporaryFolder(), "backup");
  const mount = unmount(a);
  await backup(b, file);
  expect(findStores(c).stores.map(({ absence }) => absence !== undefined)).toEqual([true, false, false]);
  expect((await raftError(rebuildPeers(b, ["p1"]))).code).toBe("ERR_DIRECTORY_ABSENT");
  mount();
  const outdated = readIdentity(a);
  fs.rmSync(join(c, "p3"), { recursive: true });
  await rebuildPeers(a, ["p3"]);
  writeIdentity(a, outdated);
  const rebuilt = await startCluster({ directories: [a, b, c] });
  await allUp(rebuilt);
  await rebuilt.stop();
  const directories = emptyDirectories();
  expect((await raftError(restore(file, [directories[0], b]))).message).toContain("is not empty");
  expect(fs.readdirSync(directories[0])).toEqual([]);
  await restore(file, directories);
  const restored = await startCluster({ directories });
  await allUp(restored);
  expect(await get(restored)).toBe("first");
});

test("a stop does not end a backup", async () => {
  const directories = emptyDirectories();
  const cluster = await startCluster({ directories });
  const { index } = await put(cluster, "kept");
  const [result] = await Promise.all([cluster.backup(`${directories[0]}.during`), cluster.stop()]);
  expect(result.lastIndex).toBeGreaterThanOrEqual(index);
  expect((await cluster.backup(`${directories[0]}.after`)).lastIndex).toBeGreaterThanOrEqual(index);
});
