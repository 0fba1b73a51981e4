import * as fs from "node:fs";
import { constants } from "node:os";
import { join } from "node:path";
import { afterEach, beforeEach, describe, expect, it, onTestFinished, vi } from "vitest";
import { momentNow } from "../../../src/base/time/moment.ts";
import { EMPTY_SAVE } from "../../../src/raft/effects.ts";
import { BookmarkWriter, readBookmark } from "../../../src/storage/files/bookmark.ts";
import { markDivergedSync } from "../../../src/storage/files/divergence.ts";
import { HeldFiles } from "../../../src/storage/files/held-files.ts";
import { descriptorShortage } from "../../../src/storage/files/shortage.ts";
import { LmdbStore, noGate } from "../../../src/storage/index.ts";
import { openForReading } from "../../../src/storage/inspection/lmdb-reader.ts";
import { slotFile, withoutCommits } from "../../../src/storage/lmdb/commit-lock.ts";
import { holderHere, readHolder } from "../../../src/storage/lock/holder.ts";
import { becomeHolder, lockFile } from "../../../src/storage/lock/lock-chain.ts";
import { LockRenewer } from "../../../src/storage/lock/lock-renewer.ts";
import { performance, wallNow } from "../../../src/timers.ts";
import { batchAfter, lastBatch, saveBatches } from "../fixtures/batches.ts";
import { OPTIONS } from "../fixtures/options.ts";
import { temporaryFolder } from "../fixtures/stores.ts";

// A call of the system that fails says nothing about the data. It must pass neither for damage nor for success.

vi.mock("node:fs", async (original) => {
  const fs = await original<typeof import("node:fs")>();
  const names = ["openSync", "readFileSync", "statSync", "writeSync"] as const;
  return { ...fs, ...Object.fromEntries(names.map((name) => [name, vi.fn(fs[name])])) };
});
vi.mock("../../../src/timers.ts", async (original) => ({ ...(await original<object>()), wallNow: vi.fn(Date.now) }));

const actual = await vi.importActual<typeof fs>("node:fs");
const mocks = vi.mocked({ ...fs });
let path: string;
beforeEach(() => {
  const folder = temporaryFolder();
  path = folder.path;
  onTestFinished(folder.remove);
});
afterEach(() => void vi.resetAllMocks());

/** Lets the calls of a function fail whose arguments, joined by spaces, match. */
function fail(name: "openSync" | "readFileSync" | "statSync" | "writeSync", code: string | number, args = /^/): void {
  mocks[name].mockImplementation((...given: unknown[]) => {
    if (args.test(given.join(" "))) throw Object.assign(new Error(String(code)), { code });
    return Reflect.apply(actual[name], undefined, given);
  });
}

async function open(born = false): Promise<LmdbStore> {
  const store = await LmdbStore.open({ ...OPTIONS, path, durability: "disk", gate: noGate, born });
  onTestFinished(() => store.close());
  return store;
}

/** Saves entry 2 in a value file. */
function saveLong(store: LmdbStore): void {
  saveBatches(store, batchAfter(lastBatch(store, 1), { data: "x".repeat(20_000) }));
}

describe("a store", () => {
  it("does not create a value file anew that it cannot open", async () => {
    const store = await open();
    fail("openSync", "EIO", /values\.\d+ r\+$/);
    expect(() => saveLong(store)).toThrow("EIO");
  });

  it.each(["statSync", "openSync"] as const)("keeps saving if %s fails in the check of its files", async (name) => {
    const store = await open();
    using _ = vi.spyOn(performance, "now").mockReturnValue(performance.now() + 1_000);
    fail(name, "EIO", /data\.mdb /);
    store.save({ ...EMPTY_SAVE, hardState: { currentTerm: 5, votedFor: undefined } });
    expect(mocks[name].mock.results).toContainEqual(expect.objectContaining({ type: "throw" }));
  });

  it.each(["bookmark", "values.1"])("is not read without its file %s, if reading that fails", async (name) => {
    saveLong(await open());
    fail("readFileSync", "EIO", new RegExp(`${name}$`));
    await expect(openForReading(path)).rejects.toThrow("EIO");
  });

  it("is not reported as damaged if the length of a value file is unknown", async () => {
    const store = await open();
    saveLong(store);
    await store.close();
    fail("statSync", "EIO", /values\.\d+ /);
    await expect(openForReading(path)).rejects.toThrow("EIO");
  });

  it("reports a full disk also by the number that LMDB gives as the code", async () => {
    fail("openSync", constants.errno.ENOSPC);
    await expect(open()).rejects.toMatchObject({ code: "ERR_STORAGE_FULL" });
  });

  it.skipIf(process.platform === "win32")("is read to its end although its folder is deleted meanwhile", async () => {
    const store = await open();
    saveLong(store);
    await store.close();
    const records = await openForReading(path);
    onTestFinished(() => records.close());
    fs.rmSync(path, { recursive: true });
    expect(records.get("log", 2)?.byteLength).toBeGreaterThan(20_000);
  });

  it("is not opened while a commit of a live process does not end", async () => {
    fs.writeFileSync(slotFile(path), Float64Array.of(process.pid));
    let now = 0;
    vi.mocked(wallNow).mockImplementation(() => (now += 10_000));
    await expect(withoutCommits(path, expect.unreachable)).rejects.toThrow(`${process.pid} has been committing`);
  });
});

it("a file with the same inode on another device is another file", () => {
  const held = new HeldFiles();
  held.opened(path);
  const stamp = fs.statSync(path, { bigint: true });
  vi.mocked(fs.statSync).mockReturnValueOnce({ ...stamp, dev: stamp.dev + 1n });
  expect(() => held.check()).toThrow("was replaced");
});

it("a bookmark that cannot be written lags, and does not fail its commit", () => {
  const bookmark = new BookmarkWriter(path);
  onTestFinished(() => bookmark.close());
  bookmark.afterRecord(new Uint8Array(), 1, undefined);
  fail("writeSync", "ENOSPC");
  bookmark.afterRecord(new Uint8Array(), 2, undefined);
  expect(readBookmark(path).record).toBe(1);
});

it("a mark of divergence that cannot be written does not hide the damage behind its own error", () => {
  expect(() => markDivergedSync(join(path, "missing"), "damage")).not.toThrow();
});

it("only a lack of resources counts as a shortage of descriptors", () => {
  fail("openSync", "EMFILE");
  expect(descriptorShortage()).toMatchObject({ code: "EMFILE" });
  fail("openSync", "EACCES");
  expect(descriptorShortage()).toBeUndefined();
});

describe("the holder of a directory", () => {
  async function holding() {
    const names = { owner: "first", token: "a" };
    await becomeHolder(path, () => names);
    const events = { onConfirmed: vi.fn(), onLost: vi.fn(), onMissing: vi.fn() };
    const renewer = new LockRenewer({ directory: path, names, at: momentNow() }, events);
    onTestFinished(() => renewer.stop());
    return { renewer, ...events };
  }
  const contend = () => fs.writeFileSync(join(path, ".lock-b"), "");

  it("is not confirmed while it cannot see its lock", async () => {
    const { renewer, onConfirmed, onMissing } = await holding();
    fail("statSync", "EIO");
    await renewer.start();
    expect(onMissing).toHaveBeenCalledWith(expect.objectContaining({ code: "EIO" }));
    expect(onConfirmed).not.toHaveBeenCalled();
    expect(renewer.isInPlace()).toBe(false);
  });

  it("does not take a lack of descriptors for a missing lock", async () => {
    const { renewer } = await holding();
    fail("readFileSync", "EMFILE");
    expect(renewer.isInPlace()).toBe(true);
  });

  it.each([
    ["open its lock", () => fail("openSync", "EIO", /lock r\+$/)],
    ["write a heartbeat", () => fail("writeSync", "EIO", /^\d+ \S+ [1-9]\d*$/)],
  ])("that cannot %s for a contender is confirmed only by a new lock", async (_, breakDisk) => {
    const { renewer, onConfirmed } = await holding();
    contend();
    breakDisk();
    const tokens: unknown[] = [];
    onConfirmed.mockImplementation(() => tokens.push(readHolder(lockFile(path))?.token));
    await renewer.start();
    expect(tokens[0]).toEqual(expect.not.stringMatching(/^a$/));
    expect(onConfirmed).toHaveBeenCalled();
  });

  it("is neither confirmed nor replaced while it can write no lock", async () => {
    const { renewer, onConfirmed, onLost } = await holding();
    contend();
    fail("openSync", "EIO");
    await renewer.start();
    expect([onConfirmed.mock.calls, onLost.mock.calls, renewer.isLost]).toEqual([[], [], false]);
  });

  it("finds a takeover that happens just before it writes a new lock", async () => {
    const { renewer, onConfirmed, onLost } = await holding();
    const successor = JSON.stringify(holderHere(path, { owner: "second", token: "b" }));
    contend();
    vi.mocked(fs.writeSync).mockImplementationOnce(() => {
      fs.writeFileSync(lockFile(path), successor);
      throw new Error("a stale file handle");
    });
    await renewer.start();
    expect(onLost).toHaveBeenCalledExactlyOnceWith(expect.objectContaining({ code: "ERR_DIRECTORY_IN_USE" }));
    expect(onConfirmed).not.toHaveBeenCalled();
  });
});
