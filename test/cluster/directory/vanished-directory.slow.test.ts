import * as fs from "node:fs";
import { join } from "node:path";
import { expect, test, vi } from "vitest";
import { findHolder } from "../../../src/storage/lock/holder.ts";
import { newDirectory, share } from "../../actors/attach/shared.ts";
import { allUp, PATIENT, Recorder, raftError, startCluster } from "../../actors/fixtures/cluster.ts";
import { emptyDirectories, get, put, unmount } from "../../actors/fixtures/directories.ts";

const until = (check: () => void) => vi.waitFor(check, { timeout: 60_000, interval: 20 });
const GONE = { code: "ERR_STOPPED", cause: { code: "ERR_DIRECTORY_ABSENT" } };
const namesIn = (path: string) => (fs.existsSync(path) ? fs.readdirSync(path).sort() : undefined);

function replaceByCopy(path: string): void {
  fs.cpSync(path, `${path}.copy`, { recursive: true, filter: (file) => !/door|\.new$/.test(file) });
  fs.renameSync(path, `${path}.away`);
  fs.renameSync(`${path}.copy`, path);
}

test.each([
  ["deleted", (path: string) => fs.rmSync(path, { recursive: true, maxRetries: 5 })],
  ["unmounted", unmount],
])("a cluster whose directory is %s ends, says why, and leaves the path alone", async (_what, remove) => {
  const directory = await newDirectory();
  const error = vi.fn();
  const cluster = await startCluster({ directory, peers: 1, logger: { debug() {}, info() {}, warn() {}, error } });
  await put(cluster, "first");
  const events = new Recorder(cluster);
  remove(directory);
  const left = namesIn(directory);
  await events.ended;
  expect(await raftError(put(cluster, "second"))).toMatchObject(GONE);
  expect(await raftError(get(cluster))).toMatchObject(GONE);
  expect(error.mock.calls.join()).toContain(`${directory} was deleted, moved, unmounted or replaced`);
  await cluster.stop();
  expect(namesIn(directory)).toEqual(left);
});

test("neither the owner nor an attached process goes on with a copy that has replaced the directory", async () => {
  const directory = await newDirectory();
  const all = [await share(directory, { peers: 1 }), await share(directory, { peers: 1 })];
  const never = { ...PATIENT, consistency: "local", minIndex: 1e6 } as const;
  await all[1]?.propose({ op: "put", key: "k", value: 1 }, PATIENT);
  const calls = all.map((cluster) => raftError(cluster.query({ op: "size" }, never)));
  replaceByCopy(directory);
  expect(await Promise.all(calls)).toMatchObject([GONE, GONE]);
});

test("a file that is lost alone is written again", async () => {
  const directory = await newDirectory();
  const cluster = await startCluster({ directory, peers: 1 });
  await put(cluster, "first");
  const file = join(directory, "cluster.json");
  const { owner, door = "" } = findHolder(directory) ?? {};
  for (const damage of [() => fs.rmSync(file), () => fs.writeFileSync(file, "{")]) {
    damage();
    await until(() => expect(JSON.parse(fs.readFileSync(file, "utf8")).cluster).toBe(cluster.cluster));
  }
  fs.rmSync(join(directory, door));
  await until(() => expect(fs.statSync(join(directory, door)).isSocket()).toBe(true));
  fs.rmSync(join(directory, "lock"));
  await until(() => expect(findHolder(directory)?.owner).toBe(owner));
  await put(cluster, "second");
  await cluster.stop();
  expect(namesIn(directory)).toEqual(["cluster.json", "p1"]);
});

test("without its directories a cluster acknowledges nothing, and its calls name them", async () => {
  const directories = emptyDirectories();
  const cluster = await startCluster({ directories });
  await allUp(cluster);
  const events = new Recorder(cluster);
  const mounts = directories.map(unmount);
  for (const { id } of cluster.peers) await events.wait("directory-absent", ({ peer }) => peer === id);
  const { message } = await raftError(cluster.propose({ op: "put", key: "k", value: 1 }, { timeoutMs: 50 }));
  expect(message).toContain("the disk of p1, p2, p3 is absent");
  for (const mount of mounts) mount();
  await put(cluster, "back");
});
