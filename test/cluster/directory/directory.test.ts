import { spawn } from "node:child_process";
import { once } from "node:events";
import { existsSync } from "node:fs";
import { mkdir, mkdtemp, readdir, readFile, rm, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { dirname, join } from "node:path";
import { pathToFileURL } from "node:url";
import { afterEach, beforeEach, describe, expect, test } from "vitest";
import type { DirectoryOptions } from "../../../src/cluster/directory/locked-cluster.ts";
import { type OpenedCluster, openCluster } from "../../../src/cluster/directory/open-cluster.ts";
import { directoriesIn } from "../../actors/fixtures/cluster-directories.ts";
import { published } from "../../built/compiled.ts";
import { watchHandles } from "../../storage/fixtures/failing-flush.ts";

const hasBoots = existsSync("/proc/sys/kernel/random/boot_id");
const PEERS = ["a", "b", "c"];

let root: string;
const opened: OpenedCluster[] = [];
beforeEach(async () => {
  root = await mkdtemp(join(tmpdir(), "flotilla-directory-"));
});
afterEach(async () => {
  for (const directory of opened.splice(0)) await directory.release({ remove: true });
  await rm(root, { recursive: true, force: true });
});

async function open(options: Partial<DirectoryOptions> = {}): Promise<OpenedCluster> {
  const directory = await openCluster({
    directory: join(root, "x/data"),
    peers: PEERS,
    durability: "disk",
    ...options,
  });
  opened.push(directory);
  return directory;
}

async function identityOf(directory: OpenedCluster): Promise<{ bootId?: string }> {
  const {
    checksum: _,
    revision: __,
    ...identity
  } = JSON.parse(await readFile(join(directory.path, "cluster.json"), "utf8"));
  return identity;
}

/** Opens the directory, releases it, and lets `change` modify the files in it. */
async function used(
  change: (path: string) => Promise<void> | void,
  options: Partial<DirectoryOptions> = {},
): Promise<void> {
  const directory = await open(options);
  await directory.release({ remove: false });
  await change(directory.path);
}

async function expectRefusal(
  code: string,
  message: string | RegExp,
  options: Partial<DirectoryOptions> = {},
): Promise<void> {
  await expect(open(options)).rejects.toMatchObject({
    name: "RaftError",
    code,
    message: expect.stringMatching(message),
  });
  // The directory is not left locked.
  expect(existsSync(join(root, "x/data/lock"))).toBe(false);
}

describe("openCluster", () => {
  test("creates the folders and cluster.json, with a store for each peer in the given order", async () => {
    const directory = await open({ peers: ["b", "a"] });
    expect(directory).toMatchObject({ path: join(root, "x/data"), temporary: false });
    expect(directory.peers.map(({ id }) => id)).toEqual(["b", "a"]);
    const [b, a] = directory.peers;
    expect(b).toEqual({ id: "b", path: join(root, "x/data/b"), store: expect.any(String), born: false });
    expect(new Set([directory.cluster, b?.store, a?.store]).size).toBe(3);
    const names = (await readdir(directory.path)).filter((name) => !name.startsWith("."));
    expect(names.sort()).toEqual(["a", "b", "cluster.json", "lock"]);
    expect(await identityOf(directory)).toEqual({
      format: 1,
      cluster: directory.cluster,
      peers: { a: { store: a?.store, born: false }, b: { store: b?.store, born: false } },
    });
  });

  test("reads cluster.json again, including which stores were initialized", async () => {
    const first = await open();
    await directoriesIn(first).markInitialized("b");
    await directoriesIn(first).markInitialized("b");
    await first.release();
    const second = await open({ peers: ["c", "b", "a"] });
    expect(second.cluster).toBe(first.cluster);
    expect(second.peers.map(({ id, born }) => [id, born])).toEqual([
      ["c", false],
      ["b", true],
      ["a", false],
    ]);
    for (const { id, store } of first.peers) expect(second.peers.find((peer) => peer.id === id)?.store).toBe(store);
  });

  test("refuses a directory that is open already, until it is released", async () => {
    const first = await open();
    await expect(open()).rejects.toMatchObject({
      code: "ERR_DIRECTORY_IN_USE",
      message: expect.stringContaining(`process ${process.pid}`),
    });
    await first.release();
    await open();
  });

  test("creates a temporary folder if none is given, and removes it on release", async () => {
    const directory = await open({ directory: undefined });
    expect(directory.temporary).toBe(true);
    expect(dirname(directory.path)).toBe(tmpdir());
    await writeFile(join(directory.path, "a/data"), "x");
    await directory.release();
    expect(existsSync(directory.path)).toBe(false);
  });

  test("keeps a temporary folder on release on request", async () => {
    const directory = await open({ directory: undefined });
    try {
      await directory.release({ remove: false });
      expect((await readdir(directory.path)).sort()).toEqual(["a", "b", "c", "cluster.json"]);
    } finally {
      await rm(directory.path, { recursive: true });
    }
  });

  test("removes the cluster from a folder, and leaves other files", async () => {
    const directory = await open();
    await writeFile(join(directory.path, "a/data"), "x");
    await writeFile(join(directory.path, "notes.txt"), "mine");
    await directory.release({ remove: true });
    await directory.release({ remove: true });
    expect(await readdir(directory.path)).toEqual(["notes.txt"]);
  });

  test("refuses peers other than the stored ones, naming both", async () => {
    await used(() => undefined);
    const message = /peers: expected \[ 'a', 'b', 'c' \], as .* has, got \[ 'a', 'b' \]/;
    await expectRefusal("ERR_INVALID_OPTION", message, { peers: ["b", "a"] });
    await expectRefusal("ERR_INVALID_OPTION", /got \[ 'a', 'b', 'd' \]/, { peers: ["a", "b", "d"] });
  });

  test("refuses a directory that a newer version wrote", async () => {
    await used((path) => writeFile(join(path, "cluster.json"), '{"format": 3, "members": []}'));
    await expectRefusal("ERR_STORAGE_LOST", /cluster\.json is of format 3, written by a newer flotilla; .* up to 2/);
  });

  test.each([
    "",
    "{",
    "null",
    "{}",
    '{"format": 1, "cluster": "x"}',
    '{"format": 1, "cluster": "x", "peers": {"a": 1}}',
  ])("refuses a cluster.json of %o", async (content) => {
    await used((path) => writeFile(join(path, "cluster.json"), content));
    await expectRefusal("ERR_STORAGE_CORRUPT", "cluster.json cannot be parsed");
  });

  test("refuses stores without a cluster.json, but accepts empty folders", async () => {
    await used((path) => rm(join(path, "cluster.json")));
    await (await open()).release();
    await used(async (path) => {
      await writeFile(join(path, "b/data"), "x");
      await rm(join(path, "cluster.json"));
    });
    await expectRefusal("ERR_STORAGE_LOST", "has a folder b with data in it, but no cluster.json");
  });

  test("opens a directory whose process died while it wrote cluster.json", async () => {
    await used((path) => writeFile(join(path, ".cluster.json.new"), '{"for'));
    const directory = await open();
    expect(await readdir(directory.path)).not.toContain(".cluster.json.new");
  });

  test("reports a folder that cannot be created, with the cause", async () => {
    await mkdir(join(root, "x"));
    await writeFile(join(root, "x/data"), "a file");
    await expect(open()).rejects.toMatchObject({
      code: "ERR_STORAGE_FAILED",
      message: expect.stringContaining("cannot open the directory"),
      cause: { code: "EEXIST" },
    });
  });

  test("can open a directory again after its process was killed", async () => {
    const module = pathToFileURL(published("src/cluster/directory/open-cluster.ts")).href;
    const options = { directory: join(root, "x/data"), peers: PEERS, durability: "disk" };
    const code = `const { openCluster } = await import(${JSON.stringify(module)});
      await openCluster(${JSON.stringify(options)}); console.log("open"); setInterval(() => {}, 1e6);`;
    const args = ["--input-type=module", "-e", code];
    const child = spawn(process.execPath, args, { stdio: ["ignore", "pipe", "inherit"] });
    try {
      await once(child.stdout, "data");
      await expect(open()).rejects.toMatchObject({
        code: "ERR_DIRECTORY_IN_USE",
        message: expect.stringContaining(`process ${child.pid}`),
      });
    } finally {
      child.kill("SIGKILL");
      await once(child, "exit");
    }
    await open();
  });
});

describe("markInitialized", () => {
  test("has marked that peer alone on disk when it returns", async () => {
    const directory = await open();
    await directoriesIn(directory).markInitialized("c");
    expect(await identityOf(directory)).toMatchObject({
      peers: { a: { born: false }, b: { born: false }, c: { born: true } },
    });
  });

  test("writes the file again after an attempt that has failed", async () => {
    const directory = await open();
    const obstacle = join(directory.path, ".cluster.json.new");
    await mkdir(join(obstacle, "taken"), { recursive: true });
    await expect(directoriesIn(directory).markInitialized("c")).rejects.toMatchObject({ code: "ERR_STORAGE_FAILED" });
    await rm(obstacle, { recursive: true });
    await directoriesIn(directory).markInitialized("c");
    expect(await identityOf(directory)).toMatchObject({ peers: { c: { born: true } } });
  });

  test("refuses names that are no peers of the cluster", async () => {
    const directory = await open();
    for (const name of ["d", "toString"]) {
      await expect(directoriesIn(directory).markInitialized(name)).rejects.toThrow(
        expect.objectContaining({ code: "ERR_UNKNOWN_PEER" }),
      );
    }
  });

  test("writes a missing cluster.json again", async () => {
    const directory = await open();
    await rm(join(directory.path, "cluster.json"));
    await directoriesIn(directory).markInitialized("b");
    expect(await identityOf(directory)).toMatchObject({ cluster: directory.cluster, peers: { b: { born: true } } });
  });
});

describe.runIf(hasBoots)('with durability "process"', () => {
  const process_ = { durability: "process" } as const;

  const markerOf = ({ path }: OpenedCluster) => join(path, ".boot-id");
  const thisBoot = () => readFile("/proc/sys/kernel/random/boot_id", "utf8");

  /** Makes it look as if the process had died, and the computer had been restarted if `reboot`. */
  async function abandon(directory: OpenedCluster, reboot: boolean): Promise<void> {
    await directory.release();
    await writeFile(markerOf(directory), reboot ? "another boot" : await thisBoot());
  }

  test("a marker holds the id of the boot while the directory is open, but not after a clean stop", async () => {
    const directory = await open(process_);
    await directoriesIn(directory).markInitialized("a");
    expect(await readFile(markerOf(directory), "utf8")).toBe(await thisBoot());
    await directory.release();
    expect(existsSync(markerOf(directory))).toBe(false);
    expect(await identityOf(directory)).toMatchObject({ peers: { a: { born: true } } });
  });

  test("the boot id that an earlier version left in cluster.json is checked, and moves to the marker", async () => {
    const first = await open();
    await first.release();
    const identity = await identityOf(first);
    const leave = (bootId: string) =>
      writeFile(join(first.path, "cluster.json"), JSON.stringify({ ...identity, bootId }));
    await leave("another boot");
    await expectRefusal("ERR_STORAGE_LOST", "the machine went down");
    await leave((await thisBoot()).trim());
    expect(await identityOf(await open(process_))).toEqual(identity);
    expect(existsSync(markerOf(first))).toBe(true);
  });

  test("a new cluster ignores the marker of a deleted one", async () => {
    const first = await open(process_);
    await abandon(first, true);
    await rm(join(first.path, "cluster.json"));
    expect(existsSync(markerOf(await open()))).toBe(false);
  });

  test.each(["disk", "process"] as const)(
    "a reboot after an unclean stop counts as data loss, also when opened with %o",
    async (durability) => {
      await abandon(await open(process_), true);
      await expectRefusal("ERR_STORAGE_LOST", /written with durability "process", and the machine went down/, {
        durability,
      });
    },
  );

  test("an unclean stop without a reboot loses nothing", async () => {
    const first = await open(process_);
    await abandon(first, false);
    const second = await open(process_);
    expect(second.cluster).toBe(first.cluster);
    expect(existsSync(markerOf(second))).toBe(true);
  });

  test('"disk" flushes the existing files after an unclean stop without a reboot', async () => {
    const first = await open(process_);
    await writeFile(join(first.path, "a/data.mdb"), "unsynced");
    await rm(join(first.path, "b"), { recursive: true });
    await abandon(first, false);
    expect(existsSync(markerOf(await open({ durability: "disk" })))).toBe(false);
  });

  test.each(["disk", "process"] as const)(
    "a failed flush at the stop is reported, and the next start with %o writes all files again",
    async (durability) => {
      const handles = await watchHandles();
      const first = await openCluster({ directory: join(root, "x/data"), peers: PEERS, ...process_ });
      await writeFile(join(first.path, "a/data.mdb"), "unsynced");
      handles.failNextFlush();
      await expect(first.release()).rejects.toMatchObject({ code: "ERR_STORAGE_FAILED", cause: { code: "EIO" } });
      expect(existsSync(markerOf(first))).toBe(true);
      await (await open({ durability })).release();
      expect(existsSync(markerOf(first))).toBe(false);
      expect(handles.takeWritten()).toBe("unsynced".length);
    },
  );

  test('"disk" stores no id of the boot', async () => {
    expect(existsSync(markerOf(await open()))).toBe(false);
  });
});
