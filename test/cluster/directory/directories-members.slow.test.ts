import * as fs from "node:fs";
import { join } from "node:path";
import { expect, test, vi } from "vitest";
import { Supervisor } from "../../../src/actors/app/supervisor.ts";
import { readIdentity } from "../../../src/cluster/directory/identity-file.ts";
import { open } from "../../../src/index.ts";
import { allUp, applied, Recorder, raftError, startCluster } from "../../actors/fixtures/cluster.ts";
import { emptyDirectories, get, put, unmount } from "../../actors/fixtures/directories.ts";

const foldersIn = (path: string) => fs.readdirSync(path).filter((name) => /^p\d/.test(name));

test("a cluster moves from one directory to three, and then does without the first", async () => {
  const [a, b, c] = emptyDirectories();
  const single = await startCluster({ directory: a });
  await put(single, "first");
  expect((await raftError(single.addPeer({ directory: b }))).message).toContain("the option directories");
  await single.stop();
  const moving = await startCluster({ directories: [a] });
  expect((await raftError(moving.addPeer({ directory: join(b, "missing") }))).code).toBe("ERR_INVALID_OPTION");
  await allUp(moving);
  await moving.replacePeer("p2", { directory: b });
  await moving.replacePeer("p3", { directory: c });
  await moving.stop();
  expect([a, b, c].map(foldersIn)).toEqual([["p1"], ["p4"], ["p5"]]);
  expect((await raftError(Supervisor.start({ directory: a }))).code).toBe("ERR_INVALID_OPTION");
  // The added directories are found where they were.
  const unchanged = await startCluster({ directories: [a] });
  await allUp(unchanged);
  await unchanged.stop();
  unmount(a);
  expect(await get(await startCluster({ directories: [a, b, c] }))).toBe("first");
});

test("a replacement stays in its directory, a new disk must be named, and an absent one learns what it missed", async () => {
  const directories = emptyDirectories();
  const [a, b, c] = directories;
  const first = await startCluster({ directories });
  await allUp(first);
  await first.stop();
  const mount = unmount(a);
  const second = await startCluster({ directories });
  expect((await raftError(second.replacePeer("p1"))).code).toBe("ERR_DIRECTORY_ABSENT");
  await second.replacePeer("p3");
  await second.stop();
  expect(foldersIn(c)).toEqual(["p4"]);
  mount();
  const third = await startCluster({ directories });
  await allUp(third);
  expect(readIdentity(a).retired).toEqual(["p3"]);
  unmount(b);
  const successor = await third.replacePeer("p2", { directory: b });
  await applied(successor, (await put(third, "last")).index);
  expect(directories.map(foldersIn)).toEqual([["p1"], ["p5"], ["p4"]]);
});

test("the folder of a peer that was removed while its directory was absent is set aside on its return", async () => {
  const directories = emptyDirectories();
  const first = await startCluster({ directories });
  await allUp(first);
  await first.stop();
  const mount = unmount(directories[0]);
  await (await startCluster({ directories })).removePeer("p1");
  mount();
  await vi.waitFor(() => expect(foldersIn(directories[0])).toEqual(["p1@removed"]), 60_000);
});

test("objects outlive a directory", async () => {
  class Counter {
    count = 0;
    add(): number {
      return ++this.count;
    }
  }
  const directories = emptyDirectories();
  for (const expected of [1, 2]) {
    const objects = await open({ Counter }, { directories });
    expect(await objects.Counter.get("one").add()).toBe(expected);
    await objects.stop();
    if (expected === 1) unmount(directories[0]);
  }
});

test("shrinking removes the voter whose directory is absent, and no healthy one", async () => {
  const directories = emptyDirectories();
  const cluster = await startCluster({ directories });
  const recorder = new Recorder(cluster);
  await allUp(cluster);
  await cluster.transferLeadership("p2");
  unmount(directories[0]);
  await recorder.wait("directory-absent");
  await cluster.resize(2);
  expect(cluster.configuration.voters).toEqual(["p2", "p3"]);
});

test("shrinking leaves a voter in each directory, also if the newest one leads", async () => {
  const directories = emptyDirectories();
  const cluster = await startCluster({ directories });
  await allUp(cluster);
  await cluster.addPeer({ directory: directories[0] });
  await cluster.transferLeadership("p4");
  await cluster.resize(3);
  expect(directories.map((path) => foldersIn(path).length)).toEqual([1, 1, 1]);
});

test("a new directory must not lie inside one of the cluster, or contain one", async () => {
  const directories = emptyDirectories();
  const cluster = await startCluster({ directories });
  await allUp(cluster);
  const [inner, sibling] = [join(directories[1], "p2", "new"), `${directories[1]}2`];
  for (const path of [inner, sibling]) fs.mkdirSync(path);
  for (const directory of [inner, join(directories[1], "..")]) {
    const { code, message } = await raftError(cluster.replacePeer("p2", { directory }));
    expect([code, message]).toEqual([
      "ERR_INVALID_OPTION",
      expect.stringContaining("neither lies inside nor contains"),
    ]);
  }
  expect(fs.readdirSync(inner)).toEqual([]);
  await cluster.replacePeer("p2", { directory: sibling });
  expect(foldersIn(sibling)).toEqual(["p4"]);
});
