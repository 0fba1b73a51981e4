import { existsSync, mkdirSync, mkdtempSync, readFileSync, renameSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { afterEach, beforeEach, expect, test } from "vitest";
import { withoutPeer } from "../../../src/cluster/directory/identity.ts";
import { readIdentity, writeIdentity } from "../../../src/cluster/directory/identity-file.ts";
import { type OpenedCluster, openCluster } from "../../../src/cluster/directory/open-cluster.ts";
import { directoriesIn } from "../../actors/fixtures/cluster-directories.ts";

let path: string;
let opened: OpenedCluster;
beforeEach(async () => {
  path = mkdtempSync(join(tmpdir(), "flotilla-records-"));
  opened = await openCluster({ directory: path, peers: ["a", "b"], durability: "disk" });
});
afterEach(async () => {
  await opened.release();
  rmSync(path, { recursive: true, force: true });
});

async function reopen(peers = ["a", "b"]): Promise<string[]> {
  await opened.release();
  opened = await openCluster({ directory: path, peers, durability: "disk" });
  return opened.peers.map(({ id }) => id);
}

test("the first change moves cluster.json to format 2, and recording again changes nothing", async () => {
  expect(readIdentity(path).format).toBe(1);
  const peer = await directoriesIn(opened).record("c");
  expect(peer).toEqual({ id: "c", path: join(path, "c"), store: expect.any(String), born: false });
  expect(existsSync(peer.path)).toBe(true);
  await directoriesIn(opened).markInitialized("c");
  expect(await directoriesIn(opened).record("c")).toEqual({ ...peer, born: true });
  expect(readIdentity(path)).toMatchObject({ format: 2, initial: ["a", "b"] });
});

test("after a change, peers may name the first members, the present ones or the default", async () => {
  await directoriesIn(opened).record("c");
  await directoriesIn(opened).retire("a", false);
  expect(await reopen(["b", "a"])).toEqual(["b", "c"]);
  expect(await reopen(["c", "b"])).toEqual(["b", "c"]);
  expect(await reopen(["p1", "p2", "p3"])).toEqual(["b", "c"]);
  expect(opened).toMatchObject({ initial: ["a", "b"], retired: ["a"] });
  expect(existsSync(join(path, "a"))).toBe(false);
  await expect(reopen(["x"])).rejects.toThrow(
    /expected \[ 'b', 'c' \].* or \[ 'a', 'b' \], as it began, got \[ 'x' \]/,
  );
});

test("refuses invalid ids, used ids in any case, and folders that hold something else", async () => {
  await directoriesIn(opened).retire("a", false);
  mkdirSync(join(path, "notes/old"), { recursive: true });
  const before = readIdentity(path);
  for (const id of ["../x", ".x", "", "LOCK", "__proto__"]) {
    await expect(directoriesIn(opened).record(id)).rejects.toMatchObject({ code: "ERR_INVALID_OPTION" });
  }
  for (const id of ["a", "A", "B", "notes"]) {
    await expect(directoriesIn(opened).record(id)).rejects.toMatchObject({ code: "ERR_MEMBERSHIP" });
  }
  await expect(directoriesIn(opened).retire("notes", false)).rejects.toMatchObject({
    code: "ERR_UNKNOWN_PEER",
  });
  expect(readIdentity(path)).toEqual(before);
});

test("keeps a folder on request, also if a crash interrupted the first attempt", async () => {
  writeFileSync(join(path, "a/data"), "evidence");
  const kept = join(path, "a@removed");
  renameSync(join(path, "a"), kept);
  await reopen();
  expect(await directoriesIn(opened).retire("a", true)).toBe(kept);
  expect(await directoriesIn(opened).retire("a", true)).toBe(kept);
  expect(readFileSync(join(kept, "data"), "utf8")).toBe("evidence");
});

test("a peer keeps its folder for as long as it is recorded", async () => {
  writeFileSync(join(path, "a/data"), "");
  // This makes writing cluster.json fail.
  mkdirSync(join(path, ".cluster.json.new/taken"), { recursive: true });
  await expect(directoriesIn(opened).retire("a", false)).rejects.toThrow("cannot retire");
  expect(existsSync(join(path, "a/data"))).toBe(true);
});

test("the folder that a crash has left of a retired peer is set aside by the next start", async () => {
  writeFileSync(join(path, "a/data"), "");
  writeIdentity(path, withoutPeer(readIdentity(path), "a"));
  expect(await reopen()).toEqual(["b"]);
  expect(["a", "a@removed/data"].map((name) => existsSync(join(path, name)))).toEqual([false, true]);
});

test("the folder of a retired peer that comes back with an older copy is set aside, not deleted", async () => {
  await directoriesIn(opened).retire("a", false);
  mkdirSync(join(path, "a"));
  writeFileSync(join(path, "a/data"), "");
  await reopen();
  expect(existsSync(join(path, "a@removed/data"))).toBe(true);
});

test("removing the directory removes added peers and kept folders", async () => {
  await directoriesIn(opened).record("c");
  writeFileSync(join(path, "a/data"), "");
  await directoriesIn(opened).retire("a", true);
  await opened.release({ remove: true });
  expect(existsSync(path)).toBe(false);
});
