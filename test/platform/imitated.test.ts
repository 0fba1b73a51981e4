import { EventEmitter } from "node:events";
import {
  existsSync,
  mkdirSync,
  mkdtempSync,
  readFileSync,
  realpathSync,
  rmSync,
  statSync,
  writeFileSync,
} from "node:fs";
import net from "node:net";
import { tmpdir, uptime } from "node:os";
import { join } from "node:path";
import { afterEach, beforeEach, describe, expect, onTestFinished, test, vi } from "vitest";
import { removeFile, removeTree, removeTreeSync } from "../../src/base/system/busy-files.ts";
import { realPathOf } from "../../src/base/system/real-path.ts";
import { momentNow } from "../../src/base/time/moment.ts";
import { shellWord } from "../../src/cluster/directory/etcd-directory.ts";
import { openCluster } from "../../src/cluster/directory/open-cluster.ts";
import { checkPeerName } from "../../src/cluster/directory/peer-names.ts";
import { countsAsEmpty } from "../../src/cluster/directory/unfinished-restore.ts";
import { parseOptions } from "../../src/cluster/options/supervisor-options.ts";
import { BookmarkWriter, readBookmark } from "../../src/storage/files/bookmark.ts";
import { makeDirectorySynced, replaceSynced, syncNames } from "../../src/storage/files/durable-files.ts";
import { isPermanent } from "../../src/storage/files/permanent-errors.ts";
import { isShortage } from "../../src/storage/files/shortage.ts";
import { noGate } from "../../src/storage/gate.ts";
import { dataFile, lockFile, prepareFolder, renewLockFile } from "../../src/storage/lmdb/lmdb-file.ts";
import { openEnvironment } from "../../src/storage/lmdb/lmdb-records.ts";
import { adoptLock, lockDirectory } from "../../src/storage/lock/directory-lock.ts";
import { holderHere, silenceTimeoutOf } from "../../src/storage/lock/holder.ts";
import { openLivenessSocket, probe } from "../../src/storage/lock/liveness-socket.ts";
import { becomeHolder } from "../../src/storage/lock/lock-chain.ts";
import { metaWrite } from "../../src/storage/tables/layout.ts";
import { imitate, system, systemError } from "./fixtures/imitation.ts";

vi.mock("node:fs", async (original) => (await import("./fixtures/imitation.ts")).imitatingFs(await original()));
vi.mock("node:fs/promises", async (original) => {
  const fs = await original<typeof import("node:fs/promises")>();
  const { checkClosed } = await import("./fixtures/imitation.ts");
  const rm: typeof fs.rm = async (path, options) => {
    checkClosed(path, "EBUSY");
    await fs.rm(path, options);
  };
  return { ...fs, rm };
});
vi.mock("node:os", async (original) => {
  const os = await original<typeof import("node:os")>();
  return { ...os, uptime: vi.fn(os.uptime) };
});

let root: string;
beforeEach(() => {
  root = realpathSync(mkdtempSync(join(tmpdir(), "flotilla-platform-")));
});
afterEach(() => {
  vi.restoreAllMocks();
  vi.mocked(uptime).mockReset();
  system.open.clear();
  rmSync(root, { recursive: true, force: true });
});

/** Makes each connection to a socket fail with this code. */
function failConnections(code: string) {
  return vi.spyOn(net, "connect").mockImplementation(() => {
    const socket = new EventEmitter();
    queueMicrotask(() => socket.emit("error", systemError(code)));
    return socket as net.Socket;
  });
}

/** A holder in another process, which is alive. */
function otherHolder() {
  const holder = holderHere(root, { token: "theirs", owner: "theirs", door: "socket" });
  return { ...holder, pid: process.ppid, processStart: undefined };
}

describe.runIf(process.platform === "linux")("imitated macOS", () => {
  beforeEach(() => imitate("darwin"));

  test('with durability "process", a reboot after an unclean stop is noticed, and a restart is accepted', async () => {
    const open = () => openCluster({ directory: root, peers: ["a"], durability: "process" });
    const marker = join(root, ".boot-id");
    const first = await open();
    const stamp = readFileSync(marker, "utf8");
    expect(stamp).toMatch(/^uptime \d+ at \d+\n$/);
    await first.release();
    expect(existsSync(marker)).toBe(false);

    writeFileSync(marker, stamp);
    await (await open()).release();

    writeFileSync(marker, stamp);
    vi.mocked(uptime).mockReturnValue(1);
    await expect(open()).rejects.toMatchObject({ code: "ERR_STORAGE_LOST", message: expect.stringContaining(marker) });
    rmSync(marker);
    await (await open()).release();
  });

  test.each([
    ["disk", 1],
    ["process", 0],
  ] as const)(
    'with durability "%s", a commit is followed by %i flushes before its bookmark',
    async (durability, count) => {
      prepareFolder(root);
      const bookmark = new BookmarkWriter(root);
      onTestFinished(() => bookmark.close());
      const records = await openEnvironment({ path: root, durability, gate: noGate, bookmark });
      onTestFinished(() => records.close());
      const metaPages = () => readFileSync(dataFile(root)).subarray(0, 2 << 14);
      const flushes: { path: string; metaPages: Buffer; bookmark: number }[] = [];
      system.onFlush = (path) =>
        flushes.push({ path, metaPages: metaPages(), bookmark: readBookmark(root).transaction });
      records.commit([metaWrite("incarnation", 1)]);
      expect(readBookmark(root).transaction).toBeGreaterThan(0);
      expect(flushes).toEqual(Array(count).fill({ path: dataFile(root), metaPages: metaPages(), bookmark: 0 }));
    },
  );

  test("a refused connection does not prove that a holder is dead, since its backlog may be full", async () => {
    failConnections("ECONNREFUSED");
    expect(await silenceTimeoutOf(root, otherHolder())).toBe(6_000);
    expect(await silenceTimeoutOf(root, { ...otherHolder(), pid: process.pid })).toBe(0);
  });

  test("a socket with a long path is reached through a short link, which is removed", async () => {
    const folder = join(root, "long".repeat(40));
    mkdirSync(folder);
    const socket = openLivenessSocket(folder, "socket");
    onTestFinished(() => socket?.close());
    expect(statSync(join(folder, "socket")).isSocket()).toBe(true);
    const connect = vi.spyOn(net, "connect");
    expect(await probe(folder, "socket")).toBe("open");
    expect(connect).toHaveBeenCalledWith({ path: expect.stringMatching(/^\/tmp\/.{1,98}$/) });
    const [[{ path }]] = connect.mock.calls as unknown as [[{ path: string }]];
    expect(existsSync(path)).toBe(false);

    system.denied = /^\/tmp\/flotilla-link-/;
    expect(await probe(folder, "socket")).toBe("missing");
  });

  test.each([
    ["/data/A", "/data/a"],
    ["/data/a", "/DATA/a/b"],
    ["/data/\u00e9", "/data/e\u0301"],
  ])("the directories %s and %s overlap, unlike on Linux", async (...directories) => {
    expect(() => parseOptions({ directories })).toThrow("paths that differ");
    await imitate("linux");
    expect(parseOptions({ directories }).directories).toEqual(directories);
  });

  test("a directory has one real path, in whichever case it is written", () => {
    const before = realPathOf(join(root, "Data"));
    mkdirSync(join(root, "Data"));
    expect(realPathOf(join(root, "data"))).toBe(before);
  });
});

describe.runIf(process.platform === "linux")("imitated Windows", () => {
  beforeEach(() => imitate("win32"));

  test("new folders are created and flushed, although mkdir reports them in another notation", () => {
    makeDirectorySynced(join(root, "a/b"));
    expect(system.flushed).toEqual([join(root, "a/b"), join(root, "a"), root]);
  });

  test("a file is replaced, and its folder flushed, once a virus scanner has closed it", () => {
    const file = join(root, "cluster.json");
    system.open.set(file, 3);
    replaceSynced(file, "new");
    expect(readFileSync(file, "utf8")).toBe("new");
    expect(system.flushed.at(-1)).toBe(root);
  });

  test.each([removeFile, removeTree, removeTreeSync])("%o waits for an open file, unlike on Linux", async (remove) => {
    const file = join(root, "file");
    writeFileSync(file, "");
    system.open.set(file, 3);
    await remove(file);
    expect(existsSync(file)).toBe(false);
    await imitate("linux");
    system.open.set(file, 1);
    await expect(async () => remove(file)).rejects.toMatchObject({ code: "EBUSY" });
  });

  test("a file that stays open is reported, and keeps its content", () => {
    vi.spyOn(Atomics, "wait").mockReturnValue("timed-out");
    const file = join(root, "cluster.json");
    writeFileSync(file, "old");
    system.open.set(file, Number.POSITIVE_INFINITY);
    expect(() => replaceSynced(file, "new")).toThrow(expect.objectContaining({ code: "EPERM" }));
    expect(readFileSync(file, "utf8")).toBe("old");
  });

  test("LMDB's lock file stays, since another process may have it open", () => {
    writeFileSync(lockFile(root), "locks");
    system.open.set(lockFile(root), Number.POSITIVE_INFINITY);
    renewLockFile(root);
    expect(readFileSync(lockFile(root), "utf8")).toBe("locks");
  });

  test("a lock that a contender is reading is taken over, found in place by its inode, and released", async () => {
    const file = join(root, "lock");
    failConnections("ENOENT");
    writeFileSync(file, JSON.stringify(otherHolder()));
    system.open.set(file, 2);
    const names = { token: "mine", owner: "mine" };
    expect(await becomeHolder(root, () => names)).toMatchObject({ isFormerSilent: false });
    const lock = adoptLock({ directory: root, names, at: momentNow() }, {});
    await lock.takeBack();
    expect(lock.isInPlace()).toBe(true);
    system.open.set(file, 2);
    await lock.release();
    expect(existsSync(file)).toBe(false);
  });

  test("a holder whose pipe is busy keeps the directory", async () => {
    const connect = failConnections("ETIMEDOUT");
    expect(await silenceTimeoutOf(root, otherHolder())).toBe(Number.POSITIVE_INFINITY);
    expect(connect).toHaveBeenCalledWith({ path: "\\\\.\\pipe\\flotilla-socket" });
    writeFileSync(join(root, "lock"), JSON.stringify(otherHolder()));
    await expect(lockDirectory(root)).rejects.toMatchObject({ code: "ERR_DIRECTORY_IN_USE" });
  });

  test.each(["nul", "CON", "aux.1", "com1", "a."])("a peer cannot be named %s, unlike on Linux", async (name) => {
    expect(() => checkPeerName(name)).toThrow("a name that Windows allows");
    expect(() => parseOptions({ peers: [name] })).toThrow("a name that Windows allows");
    await imitate("linux");
    expect(parseOptions({ peers: [name] }).peers).toEqual([name]);
  });

  test("names that only resemble devices are accepted", () => {
    const peers = ["console", "com10", "a.nul"];
    expect(parseOptions({ peers }).peers).toEqual(peers);
  });

  test("LMDB's codes are not read as errno, and a denial may be transient", async () => {
    // ERROR_NOT_READY has the number of EISDIR, and ERROR_CRC that of ENFILE.
    const verdicts = () => [
      isPermanent(systemError(21)),
      isShortage(systemError(23)),
      isPermanent(systemError("EPERM")),
    ];
    expect(verdicts()).toEqual([false, false, false]);
    await imitate("linux");
    expect(verdicts()).toEqual([true, true, true]);
  });

  test("attach is refused, and paths are quoted for its shell", () => {
    expect(() => parseOptions({ directory: root, attach: true })).toThrow("false on Windows");
    expect(["C:\\data", "C:\\my data"].map(shellWord)).toEqual(["C:\\data", '"C:\\my data"']);
  });

  test.each(["System Volume Information", ".Trashes", ".DS_Store"])("%s is ignored, and never listed", (name) => {
    mkdirSync(join(root, name));
    system.denied = new RegExp(name);
    expect(countsAsEmpty(name)).toBe(true);
    syncNames(root);
    expect(system.flushed).toEqual([root]);
  });
});
