import {
  cpSync,
  createReadStream,
  existsSync,
  mkdirSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  renameSync,
  rmSync,
  writeFileSync,
} from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { PassThrough, Writable } from "node:stream";
import { buffer } from "node:stream/consumers";
import { createGunzip, createGzip } from "node:zlib";
import { afterAll, beforeAll, describe, expect, it } from "vitest";
import { backup, restore } from "../../src/actors/app/backups.ts";
import type { Supervisor } from "../../src/actors/app/supervisor.ts";
import { findIdentity } from "../../src/cluster/directory/identity-file.ts";
import { KvClient } from "../../src/cluster/kv/client.ts";
import { durableKeyValueMap } from "../../src/cluster/kv/map/durable-key-value.ts";
import { until } from "../soak/load.ts";
import { allUp, applied, PATIENT, raftError, startCluster, startPatient, temporaryFolder } from "./fixtures/cluster.ts";
import { SmallDisk, whyNoSmallDisk } from "./fixtures/small-disk.ts";

const COUNTER = new URL("../../examples/counter-machine.ts", import.meta.url);
/** The cheapest cluster. A verification would start a process for each restored one. */
const ONE = { peers: 1, verify: false } as const;

async function snapshots(supervisor: Supervisor): Promise<void> {
  const { index } = await supervisor
    .propose({ op: "put", key: "before the snapshot", value: 1 })
    .catch(() => ({ index: 0 }));
  for (const peer of supervisor.peers) {
    await applied(peer, index);
    await peer.snapshot();
  }
}

/** A stopped cluster, and an earlier backup of it. Both have ten numbers at "k". */
let root: string;
let stopped: string;
let saved: string;
beforeAll(async () => {
  root = mkdtempSync(join(tmpdir(), "flotilla-backup-test-"));
  stopped = join(root, "cluster");
  saved = join(root, "backup");
  const supervisor = await startPatient({ directory: stopped });
  await allUp(supervisor);
  for (let number = 0; number < 10; number++) await supervisor.propose({ op: "append", key: "k", value: `${number}` });
  await supervisor.backup(saved);
  await supervisor.stop();
});
afterAll(() => rmSync(root, { recursive: true, force: true }));

describe("a cluster that was restored from a backup", () => {
  it("has everything of the old one except its identity, and both can run at the same time", async () => {
    const folder = temporaryFolder();
    const old = await startCluster({ directory: join(folder, "old") });
    const kv = new KvClient(old);
    await kv.put("a", 1, PATIENT);
    await snapshots(old);
    await Promise.all(Array.from({ length: 50 }, (_, at) => kv.append("log", `${at} `, PATIENT)));
    const digest = await old.query({ op: "digest" });
    const { cluster, lastIndex, peer } = await old.backup(join(folder, "backup"));
    expect(old.peers.map(({ id }) => id)).toContain(peer);
    expect(findIdentity(old.directory)?.cluster).toBe(cluster);

    const clusters = new Set([cluster]);
    for (const [name, peers] of [
      ["one", ["x", "y"]],
      ["other", 5],
    ] as const) {
      const directory = join(folder, name);
      const restored = await restore(join(folder, "backup"), directory, { peers });
      expect(restored.backup).toMatchObject({ cluster, peers: ["p1", "p2", "p3"] });
      expect(restored.lastIndex).toBe(lastIndex);
      clusters.add(restored.cluster);
      const supervisor = await startCluster({ directory, peers, verify: false });
      expect(await supervisor.query({ op: "digest" })).toBe(digest);
      const client = new KvClient(supervisor);
      await client.append("log", name, PATIENT);
      await allUp(supervisor);
      const { commitIndex } = await (await supervisor.leader()).status();
      for (const peer of supervisor.peers) await applied(peer, commitIndex);
    }
    expect(clusters.size).toBe(3);
    await kv.append("log", "old", PATIENT);
    expect((await kv.get("log", PATIENT))?.value).toMatch(/49 old$/);
  });

  it("does not accept a store of another cluster from the same backup", async () => {
    const folder = temporaryFolder();
    for (const name of ["one", "other"]) await restore(saved, join(folder, name));
    rmSync(join(folder, "one", "p1"), { recursive: true });
    renameSync(join(folder, "other", "p1"), join(folder, "one", "p1"));
    const supervisor = await startCluster({ directory: join(folder, "one") });
    const error = await raftError(supervisor.peer("p1").start());
    expect(error.code).toBe("ERR_STORAGE_LOST");
    expect(await supervisor.query({ op: "get", key: "k" })).toBe("0123456789");
  });

  it.each([
    ["a durable map", { machine: durableKeyValueMap }],
    ["a map in memory", ONE],
  ])("has the state of %s, with long values", async (_, options) => {
    const folder = temporaryFolder();
    const old = await startCluster({ ...options, directory: join(folder, "old") });
    const put = (key: string) => old.propose({ op: "put", key, value: `${key}${"x".repeat(100_000)}` });
    await Promise.all(["a", "b", "c", "d"].map(put));
    await snapshots(old);
    await Promise.all(["b", "e"].map(put));
    await old.backup(join(folder, "backup"));
    await restore(join(folder, "backup"), join(folder, "new"));
    const supervisor = await startCluster({ ...options, directory: join(folder, "new") });
    expect(await supervisor.query({ op: "digest" })).toBe(await old.query({ op: "digest" }));
    expect(await supervisor.query({ op: "size" })).toBe(await old.query({ op: "size" }));
  });

  it("has the state of a custom state machine, whose module the backup names", async () => {
    const folder = temporaryFolder();
    const old = await startCluster({ ...ONE, machine: COUNTER, directory: join(folder, "old") });
    for (const add of [1, 20]) await old.propose({ add });
    for (const peer of old.peers) {
      await applied(peer, 3);
      await peer.snapshot();
    }
    await old.propose({ add: 300 });
    await old.backup(join(folder, "backup"));
    const { backup: header } = await restore(join(folder, "backup"), join(folder, "new"));
    expect(header).toMatchObject({ machine: COUNTER.href, state: { version: 1 } });
    const supervisor = await startCluster({ ...ONE, machine: COUNTER, directory: join(folder, "new") });
    expect(await supervisor.query("total")).toBe(321);
  });

  it("draws the random numbers again that clients received, and others than the old cluster from then on", async () => {
    const folder = temporaryFolder();
    const machine = new URL("./fixtures/draws.ts", import.meta.url);
    const start = (name: string) => startCluster({ ...ONE, machine, directory: join(folder, name), snapshotEvery: 0 });
    const draw = async (cluster: Supervisor) => (await cluster.propose<number>("draw", PATIENT)).result;
    const old = await start("old");
    const told = [await draw(old), await draw(old)];
    await old.backup(join(folder, "backup"));
    await restore(join(folder, "backup"), join(folder, "second"));
    const second = await start("second");
    told.push(await draw(second));
    expect(await draw(old)).not.toBe(told[2]);
    await second.backup(join(folder, "second-backup"));
    await restore(join(folder, "second-backup"), join(folder, "third"));
    expect(await (await start("third")).query("all", PATIENT)).toEqual(told);
  });
});

describe("a backup", () => {
  it("needs a majority of the stores, and copies the most up-to-date one", async () => {
    const folder = temporaryFolder();
    const directory = join(folder, "cluster");
    const supervisor = await startCluster({ directory, restart: false });
    await allUp(supervisor);
    await supervisor.propose({ op: "append", key: "k", value: "1" });
    await supervisor.peer("p1").stop();
    const { index } = await supervisor.propose({ op: "append", key: "k", value: "2" });
    const whole = await supervisor.backup(join(folder, "whole"));
    expect(whole.peer).not.toBe("p1");
    expect(whole.lastIndex).toBeGreaterThanOrEqual(index);
    await supervisor.stop();

    // Only one of the two stores that are left has the last command: p1 lacks it.
    const lost = whole.peer;
    renameSync(join(directory, lost), join(folder, "aside"));
    const { peer } = await backup(directory, join(folder, "one-lost"));
    expect(["p1", lost]).not.toContain(peer);
    await restore(join(folder, "one-lost"), join(folder, "new"), { peers: 1 });
    const restored = await startCluster({ ...ONE, directory: join(folder, "new") });
    expect(await restored.query({ op: "get", key: "k" })).toBe("12");

    writeFileSync(join(directory, peer, "data.mdb"), "something else");
    const error = await raftError(backup(directory, join(folder, "two-lost")));
    expect(error.code).toBe("ERR_STORAGE_CORRUPT");
    expect(error.message).toMatch(/^2 of 3 stores cannot be read: the store of .*no data file/);
    expect(readdirSync(folder).filter((name) => name.startsWith("two-lost"))).toEqual([]);
  });

  it("is refused for a directory with durability `process` after a reboot", async () => {
    const folder = temporaryFolder();
    const identity = findIdentity(stopped);
    writeFileSync(join(folder, "cluster.json"), JSON.stringify({ ...identity, bootId: "of another boot" }));
    expect((await raftError(backup(folder, join(folder, "backup")))).code).toBe("ERR_STORAGE_LOST");
  });

  it("is refused for a cluster that runs on another machine, where LMDB does not see the reader", async () => {
    const directory = join(temporaryFolder(), "shared");
    cpSync(stopped, directory, { recursive: true });
    const there = { pid: 1, thread: 0, token: "t", owner: "t", bootId: "another", host: "elsewhere", isLocal: false };
    const beat = () => writeFileSync(join(directory, "lock"), JSON.stringify({ ...there, beat: `${Date.now()}` }));
    beat();
    const beating = setInterval(beat, 500);
    const error = await raftError(backup(directory, join(directory, "backup"))).finally(() => clearInterval(beating));
    expect(error.code).toBe("ERR_DIRECTORY_IN_USE");
    expect(error.message).toContain("process 1 on the host elsewhere");
  });

  it("can be written to a stream, for example to compress it", async () => {
    const folder = temporaryFolder();
    const gzip = createGzip();
    const [packed, { bytes }] = await Promise.all([buffer(gzip), backup(stopped, gzip)]);
    expect(bytes).toBeGreaterThan(packed.byteLength);
    writeFileSync(join(folder, "packed"), packed);
    expect((await raftError(restore(join(folder, "packed"), join(folder, "new")))).message).toContain(
      "decompress it first",
    );
    await restore(createReadStream(join(folder, "packed")).pipe(createGunzip()), join(folder, "new"), { peers: 1 });
    const supervisor = await startCluster({ ...ONE, directory: join(folder, "new") });
    expect(await supervisor.query({ op: "get", key: "k" })).toBe("0123456789");
  });

  it("replaces a file only on request, and never anything else", async () => {
    const folder = temporaryFolder();
    const before = readFileSync(saved);
    const refused = await raftError(backup(stopped, saved));
    expect(refused).toMatchObject({
      code: "ERR_INVALID_OPTION",
      message: expect.stringContaining(`${saved} already exists; to replace it`),
    });
    expect(readFileSync(saved)).toEqual(before);
    await backup(stopped, saved, { overwrite: true });
    await restore(saved, join(folder, "new"));
    expect((await raftError(backup(stopped, folder, { overwrite: true }))).message).toContain("is not a regular file");
    expect((await raftError(backup(folder, join(folder, "none")))).message).toContain("is not a cluster's directory");
    expect(await raftError(backup(stopped, join(folder, "no", "such")))).toMatchObject({
      code: "ERR_STORAGE_FAILED",
      message: expect.stringMatching(/the folder .* does not exist: create it first/),
    });
    expect(readdirSync(folder)).toEqual(["new"]);
    expect(readdirSync(root).sort()).toEqual(["backup", "cluster"]);
  });

  it("fails with its stream or its signal, and leaves no file", async () => {
    const folder = temporaryFolder();
    const broken = new Writable({ write: (_chunk, _encoding, done) => done(new Error("the line is dead")) });
    expect((await raftError(backup(stopped, broken))).message).toContain("the line is dead");
    const abort = new AbortController();
    // This stream never accepts data.
    const stuck = new Writable({ highWaterMark: 1, write: () => abort.abort() });
    expect((await raftError(backup(stopped, stuck, { signal: abort.signal }))).code).toBe("ERR_ABORTED");
    expect(stuck.destroyed).toBe(true);
    const { signal } = abort;
    expect((await raftError(backup(stopped, join(folder, "late"), { signal }))).code).toBe("ERR_ABORTED");
    expect(readdirSync(folder)).toEqual([]);
  });
});

describe("a restore", () => {
  it("does not change a directory that is not empty, and leaves no files of a broken backup", async () => {
    const folder = temporaryFolder();
    const names = readdirSync(stopped);
    expect(await raftError(restore(saved, stopped))).toMatchObject({
      code: "ERR_INVALID_OPTION",
      message: expect.stringContaining("is not empty: it contains cluster.json"),
    });
    expect(readdirSync(stopped)).toEqual(names);
    const bytes = readFileSync(saved);
    const cut = join(folder, "cut");
    writeFileSync(cut, bytes.subarray(0, -5));
    mkdirSync(join(folder, "empty"));
    for (const name of ["new", "empty"]) {
      const error = await raftError(restore(cut, join(folder, name)));
      expect(error).toMatchObject({
        code: "ERR_STORAGE_CORRUPT",
        message: expect.stringContaining("before its end mark"),
      });
    }
    expect(existsSync(join(folder, "new"))).toBe(false);
    expect(readdirSync(join(folder, "empty"))).toEqual([]);
    expect((await raftError(restore(join(folder, "none"), join(folder, "new")))).message).toContain("ENOENT");
    expect((await raftError(restore(saved, join(folder, "new"), { peers: 0 }))).message).toContain("peers: expected");
  });

  it("keeps the stores of a committed restore whose cluster.json was lost later", async () => {
    const directory = temporaryFolder();
    const { cluster, peers } = await restore(saved, directory);
    writeFileSync(join(directory, ".restoring"), JSON.stringify({ peers, cluster, directory: cluster }));
    rmSync(join(directory, "cluster.json"));
    expect((await raftError(restore(saved, directory, { peers: 1 }))).message).toContain("is not empty");
    expect(await restore(saved, directory)).toMatchObject({ cluster, isResumed: true });
  });

  it("ends when its signal is aborted, even if its source sends nothing", async () => {
    const folder = temporaryFolder();
    const directory = join(folder, "new");
    const source = new PassThrough();
    source.write(readFileSync(saved).subarray(0, -5));
    const abort = new AbortController();
    const restoring = raftError(restore(source, directory, { signal: abort.signal }));
    await until("it has begun with a store", () => existsSync(join(directory, "p1", "data.mdb")));
    abort.abort();
    expect((await restoring).code).toBe("ERR_ABORTED");
    expect(existsSync(directory)).toBe(false);
  });
});

const why = whyNoSmallDisk();

describe.skipIf(why !== undefined)(`a full disk${why === undefined ? "" : ` (skipped: ${why})`}`, () => {
  it("makes a backup and a restore fail, without files left", async () => {
    const folder = temporaryFolder();
    const supervisor = await startCluster({ directory: join(folder, "cluster") });
    await supervisor.propose({ op: "put", key: "k", value: "x".repeat(900_000) });
    const small = join(folder, "small");
    const disk = new SmallDisk(small, 12);
    disk.fill(500_000);
    const backingUp = await raftError(supervisor.backup(join(small, "backup")));
    expect(backingUp).toMatchObject({ code: "ERR_STORAGE_FULL", message: expect.stringContaining("no space") });
    disk.free();
    await supervisor.backup(join(small, "backup"));
    disk.fill(3 << 20);
    const restoring = await raftError(restore(join(small, "backup"), join(small, "new")));
    expect(restoring).toMatchObject({ code: "ERR_STORAGE_FULL" });
    expect(readdirSync(small).sort()).toEqual(["backup", "ballast"]);
  });
});
