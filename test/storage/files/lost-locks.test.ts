import { spawn } from "node:child_process";
import { once } from "node:events";
import { mkdirSync, readdirSync, readFileSync, rmSync, statSync } from "node:fs";
import { join } from "node:path";
import { describe, expect, it, onTestFinished, vi } from "vitest";
import { readLibc } from "../../../src/base/system/platform.ts";
import { durableKeyValueMap, Supervisor } from "../../../src/index.ts";
import { KvClient } from "../../../src/kv.ts";
import { LmdbStore, noGate } from "../../../src/storage/index.ts";
import { openForReading } from "../../../src/storage/inspection/lmdb-reader.ts";
import { Environment } from "../../../src/storage/lmdb/environment.ts";
import { dataFile, lockFile, renewLockFile } from "../../../src/storage/lmdb/lmdb-file.ts";
import { openEnvironment } from "../../../src/storage/lmdb/lmdb-records.ts";
import { loadLmdb } from "../../../src/storage/lmdb/load-lmdb.ts";
import { metaWrite } from "../../../src/storage/tables/layout.ts";
import { Recorder } from "../../actors/fixtures/cluster.ts";
import { OPTIONS } from "../fixtures/options.ts";
import { temporaryFolder } from "../fixtures/stores.ts";

const ALL = { from: "", to: "\uffff", limit: 10 };
const LOCKS_LOST = expect.objectContaining({
  code: "ERR_STORAGE_FAILED",
  message: expect.stringContaining("another process reset the locks"),
});

function folder(): string {
  const { path, remove } = temporaryFolder();
  onTestFinished(remove);
  return path;
}

/** Reads every file, which releases this process's locks on it. */
function readAll(path: string): void {
  for (const name of readdirSync(path)) readFileSync(join(path, name));
}

/** Begins a read transaction in another process, which knows only LMDB. @returns a function that closes the store. */
async function otherReader(path: string): Promise<() => Promise<unknown>> {
  const program = `
    const root = require("lmdb").open(process.argv[1], { readOnly: true, noSubdir: false });
    const transaction = root.useReadTransaction();
    process.stdin.resume().on("end", () => { transaction.done(); root.close(); });
    console.log("reading");`;
  const child = spawn(process.execPath, ["-e", program, path]);
  const exit = once(child, "exit");
  const close = () => {
    child.stdin.end();
    return exit;
  };
  onTestFinished(async () => void (await close()));
  await once(child.stdout, "data");
  return close;
}

async function openAndClose(path: string): Promise<void> {
  await (await otherReader(path))();
}

async function writer() {
  const path = folder();
  const records = await openEnvironment({ path, durability: "process", gate: noGate });
  onTestFinished(() => {
    vi.restoreAllMocks();
    return records.close();
  });
  return { path, records, commit: () => records.commit([metaWrite("incarnation", 1)]) };
}

describe.runIf(readLibc() === "glibc")("after a process has read the files of its open store", () => {
  it.each(["marked", "unmarked, as on macOS"])("it recovers from destroyed mutexes that are %s", async (how) => {
    const { path, records, commit } = await writer();
    if (how !== "marked") vi.spyOn(Environment.prototype, "isDestroyed").mockReturnValue(false);
    const { ino } = statSync(lockFile(path));
    readAll(path);
    await openAndClose(path);
    commit();
    expect(records.get("meta", "incarnation")).toBeDefined();
    expect(statSync(lockFile(path)).ino).toBe(ino);
    // It has its locks again, so the next reader resets nothing.
    const frozen = records.freeze();
    await openAndClose(path);
    expect(frozen.page(ALL)).toEqual([]);
  });

  it("it does not reopen a store whose data file has gone", async () => {
    const { path, commit } = await writer();
    readAll(path);
    await openAndClose(path);
    rmSync(dataFile(path));
    expect(commit).toThrow("data.mdb was deleted");
    expect(readdirSync(path)).not.toContain("data.mdb");
  });

  it("it does not reopen after a mutex was destroyed during a transaction", async () => {
    const { commit } = await writer();
    vi.spyOn(Environment.prototype, "isDestroyed").mockReturnValueOnce(false).mockReturnValueOnce(true);
    expect(commit).toThrow(LOCKS_LOST);
    expect(commit).toThrow(LOCKS_LOST);
  });

  it("the next opener ends its frozen tables, and stays protected when they are released", async () => {
    const { path, records, commit } = await writer();
    const first = records.freeze();
    commit();
    const second = records.freeze();
    readAll(path);
    expect(records.hasReaders()).toBe(false);
    const close = await otherReader(path);
    expect(() => first.page(ALL)).toThrow(LOCKS_LOST);
    expect(records.hasReaders()).toBe(true);
    first.release();
    expect(records.hasReaders()).toBe(true);
    await close();
    commit();
    expect(() => second.page(ALL)).toThrow(LOCKS_LOST);
  });

  it.each([
    ["its slot is gone", openAndClose],
    ["the lock file was replaced", renewLockFile],
  ])("a reader notices that %s", async (_, disturb) => {
    const path = folder();
    await (await LmdbStore.open({ ...OPTIONS, path, durability: "process", gate: noGate })).close();
    const reader = await openForReading(path);
    onTestFinished(() => reader.close());
    readAll(path);
    reader.checkPinned();
    await disturb(path);
    expect(() => reader.checkPinned()).toThrow(LOCKS_LOST);
  });

  it("a snapshot in transit is abandoned after a backup, and its follower gets the right state", async () => {
    const directory = folder();
    await using supervisor = await Supervisor.start({
      directory,
      machine: durableKeyValueMap,
      durability: "process",
      snapshotEvery: 20,
      // An election would end the transfer.
      electionMs: [2_000, 3_000],
      scrub: false,
      // Lost locks are not the fault of the peer, so they do not count.
      restart: { intensity: 0 },
    });
    const recorder = new Recorder(supervisor);
    const kv = new KvClient(supervisor);
    const keys = Array.from({ length: 60 }, (_, number) => `key ${number}`);
    const value = "a".repeat(50_000);
    await supervisor.peer("p3").stop();
    await Promise.all(keys.map((key) => kv.put(key, value)));
    for (const id of ["p1", "p2"]) await supervisor.peer(id).snapshot();
    const chunks = await supervisor.faults.hold({ to: "p3", type: "InstallSnapshot" });
    await supervisor.peer("p3").start();
    await chunks.next();

    for (const id of ["p1", "p2"]) readFileSync(lockFile(join(directory, id)));
    await supervisor.backup(join(folder(), "backup"));
    await chunks.release();
    expect((await recorder.wait("crash")).error).toEqual(LOCKS_LOST);
    await recorder.wait("restart");

    await kv.put("last", 1);
    const read = (key: string) => supervisor.peer("p3").query({ op: "get", key }, { consistency: "local" });
    await expect.poll(() => read("last"), { timeout: 60_000 }).toBe(1);
    for (const key of keys) expect(await read(key)).toBe(value);
  });
});

describe("a directory that disappears while a store opens is not created again", () => {
  it.each(["before its folder is checked", "while lmdb is loaded"])("%s", async (when) => {
    const root = folder();
    const path = join(root, "disk", "a");
    const unmount = () => rmSync(join(root, "disk"), { recursive: true, force: true });
    mkdirSync(path, { recursive: true });
    if (when.startsWith("before")) unmount();
    const opening = LmdbStore.open({ ...OPTIONS, path, durability: "process", gate: noGate, mustExist: true });
    if (when.startsWith("while")) unmount();
    await expect(opening).rejects.toThrow("ENOENT");
    expect(readdirSync(root)).toEqual([]);
  });

  it("by lmdb itself", async () => {
    const root = folder();
    const lmdb = await loadLmdb();
    expect(() => Environment.open(lmdb, { path: join(root, "disk", "a") })).toThrow("ENOENT");
    expect(readdirSync(root)).toEqual([]);
  });
});
