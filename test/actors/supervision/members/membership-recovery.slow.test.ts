import { execFile } from "node:child_process";
import { cpSync, mkdirSync, readdirSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { promisify } from "node:util";
import { expect, it } from "vitest";
import { Supervisor } from "../../../../src/actors/app/supervisor.ts";
import { SPARE_FILE } from "../../../../src/cluster/directory/identity-file.ts";
import { openCluster } from "../../../../src/cluster/directory/open-cluster.ts";
import { doomedName, keptName } from "../../../../src/cluster/directory/peer-folders.ts";
import { published } from "../../../built/compiled.ts";
import { expectEverywhere } from "../../fixtures/appends.ts";
import { allFollow, raftError, startCluster, temporaryFolder } from "../../fixtures/cluster.ts";
import { directoriesIn } from "../../fixtures/cluster-directories.ts";

const foldersOf = (directory: string) =>
  readdirSync(directory)
    .filter((name) => /p\d/.test(name))
    .sort();

/** Puts back a `cluster.json` and other files from before a removal, as a crash before the retirement leaves them. */
async function undoRetirement(directory: string, aside: string, peers: readonly string[]): Promise<void> {
  cpSync(aside, directory, { recursive: true });
  for (const peer of peers) rmSync(join(directory, peer, SPARE_FILE), { force: true });
  const opened = await openCluster({ directory, peers, durability: "disk" });
  await directoriesIn(opened).recordIntent({ type: "leave", peer: peers.at(-1) ?? "" });
  await opened.release();
}

it("loses nothing when the process is killed at each step of a replacement", async () => {
  const directory = temporaryFolder();
  const app = published("test/fixtures/changing-app.ts");
  const acknowledged = new Map<string, string>();
  for (const step of ["up", "added", "promoted", "transfer", "down", "removed"]) {
    const end = await promisify(execFile)(process.execPath, [app, directory, step, step]).catch((error) => error);
    expect(end, end.stderr).toMatchObject({ signal: "SIGKILL" });
    acknowledged.set(step, end.stdout);
  }
  const supervisor = await startCluster({ directory });
  await supervisor.resize(3);
  const { voters, learners, removed } = supervisor.configuration;
  expect(learners).toEqual([]);
  // A kill between a peer's retirement and the deletion of its folder makes the next start keep that folder.
  const kept = removed.map(keptName);
  expect(foldersOf(directory).filter((name) => !kept.includes(name))).toEqual(voters.toSorted());
  await allFollow(supervisor);
  for (const [key, prefix] of acknowledged) {
    const value = await supervisor.query<string | undefined>({ op: "get", key });
    const numbers = (value ?? "").split(",").slice(0, -1).map(Number);
    expect(value?.slice(0, prefix.length) ?? "").toBe(prefix);
    expect(numbers).toEqual(numbers.map((_, at) => at));
    await expectEverywhere(supervisor, key, value);
  }
}, 180_000);

it("retires recorded peers that the log never got, and needs none of them to start", async () => {
  const directory = temporaryFolder();
  await (await startCluster({ peers: 1, directory })).stop();
  const opened = await openCluster({ directory, peers: ["p1"], durability: "disk" });
  for (const id of ["p2", "p3"]) {
    const { path } = await directoriesIn(opened).record(id);
    // Its store cannot be created.
    mkdirSync(join(path, "data.mdb"));
  }
  await opened.release();
  const supervisor = await startCluster({ peers: 1, directory });
  expect(supervisor.peers.map(({ id }) => id)).toEqual(["p1"]);
  expect(foldersOf(directory)).toEqual(["p1"]);
  expect((await supervisor.addPeer()).id).toBe("p4");
});

it.each(["sound", "damaged"])("retires a %s peer whose removal was committed just before a crash", async (store) => {
  const [directory, aside] = [temporaryFolder(), temporaryFolder()];
  const first = await startCluster({ directory });
  await allFollow(first);
  await first.peer("p3").stop();
  for (const name of ["cluster.json", "p3"]) cpSync(join(directory, name), join(aside, name), { recursive: true });
  await first.removePeer("p3");
  await first.stop();
  await undoRetirement(directory, aside, ["p1", "p2", "p3"]);
  if (store === "damaged") writeFileSync(join(directory, "p3", "data.mdb"), "damaged".repeat(10_000));
  const supervisor = await startCluster({ directory });
  expect(supervisor.configuration).toEqual({ voters: ["p1", "p2"], learners: [], removed: ["p3"] });
  expect(supervisor.peers.map(({ id }) => id)).toEqual(["p1", "p2"]);
  expect(foldersOf(directory)).not.toContain("p3");
  expect(foldersOf(directory)).toHaveLength(store === "damaged" ? 3 : 2);
});

it("finishes deleting a folder after a crash, instead of keeping it as a damaged one", async () => {
  const [directory, aside] = [temporaryFolder(), temporaryFolder()];
  const first = await startCluster({ peers: 2, directory });
  await allFollow(first);
  cpSync(join(directory, "cluster.json"), join(aside, "cluster.json"));
  await first.removePeer("p2");
  await first.stop();
  await undoRetirement(directory, aside, ["p1", "p2"]);
  mkdirSync(join(directory, doomedName("p2"), "rest"), { recursive: true });
  await startCluster({ peers: 2, directory });
  expect(foldersOf(directory)).toEqual(["p1"]);
});

it("knows the former members after a start, even if the voters are the first ones again", async () => {
  const directory = temporaryFolder();
  const first = await startCluster({ peers: 1, directory });
  await first.removePeer((await first.addPeer()).id);
  await first.stop();
  const supervisor = await startCluster({ peers: 1, directory });
  expect(supervisor.configuration).toEqual({ voters: ["p1"], learners: [], removed: ["p2"] });
});

it("starts with a majority of the voters, whatever has become of the learners, and not without one", async () => {
  const directory = temporaryFolder();
  const first = await startCluster({ directory });
  await allFollow(first);
  await Promise.all([first.addPeer({ learner: true }), first.addPeer({ learner: true })]);
  await first.stop();
  for (const id of ["p1", "p4", "p5"]) rmSync(join(directory, id), { recursive: true });
  const supervisor = await startCluster({ directory, repair: false });
  expect(supervisor.configuration).toMatchObject({ voters: ["p1", "p2", "p3"], learners: ["p4", "p5"] });
  await supervisor.propose({ op: "put", key: "k", value: 1 });
  await supervisor.stop();
  rmSync(join(directory, "p2"), { recursive: true });
  expect(await raftError(Supervisor.start({ directory }))).toMatchObject({ code: "ERR_STORAGE_LOST" });
});
