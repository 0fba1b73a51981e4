import { readdirSync, rmSync } from "node:fs";
import { join } from "node:path";
import { expect, onTestFinished, test, vi } from "vitest";
import { isSocketName } from "../../../src/actors/attach/files.ts";
import { open, type SharedCluster, Supervisor } from "../../../src/index.ts";
import { KvClient } from "../../../src/kv.ts";
import { PATIENT } from "../fixtures/cluster.ts";
import { emptyDirectories, hang, unmount } from "../fixtures/directories.ts";

const until = (check: () => void) => vi.waitFor(check, { timeout: 60_000, interval: 20 });
const append = (cluster: SharedCluster) => new KvClient(cluster).append("k", "x", PATIENT);

async function share(directories: readonly string[]): Promise<SharedCluster> {
  const cluster = await Supervisor.start({ directories, attach: true, verify: false });
  onTestFinished(() => cluster.stop());
  return cluster;
}

test("starts that come at once, with the directories in any order, create one cluster and take it over in turn", async () => {
  const [a, b, c] = emptyDirectories();
  let all = await Promise.all([share([a, b, c]), share([c, b, a]), share([b, c, a])]);
  for (let version = 0; all.length > 0;) {
    for (const cluster of all) expect(await append(cluster)).toBe(++version);
    const owners = all.filter(({ supervisor }) => supervisor !== undefined);
    expect(owners).toHaveLength(1);
    await owners[0]?.stop();
    all = all.filter((cluster) => cluster !== owners[0]) as typeof all;
  }
  expect(readdirSync(a).filter((name) => name.includes("lock"))).toEqual([]);
});

test("a mount point stays empty during a takeover, and its disk leads to the owner once it is back", async () => {
  const [a, b, c] = emptyDirectories();
  const owner = await share([a, b, c]);
  await append(owner);
  const mount = unmount(a);
  const next = await share([a, b, c]);
  await owner.stop();
  expect(await append(next)).toBe(2);
  mount();
  await until(() => expect(readdirSync(a).filter(isSocketName)).toEqual(readdirSync(b).filter(isSocketName)));
  expect(await append(await share([a]))).toBe(3);
});

test("a process attaches and takes over while a directory hangs", async () => {
  const [a, b, c] = emptyDirectories();
  const owner = await share([a, b, c]);
  await append(owner);
  await owner.stop();
  const answer = hang(join(a, "cluster.json"));
  const [first, second] = [await share([a, b, c]), await share([c, a, b])];
  expect(second.supervisor).toBeUndefined();
  expect(await append(second)).toBe(2);
  const stopped = first.stop();
  expect(await append(second)).toBe(3);
  await until(() => expect(second.supervisor).toBeDefined());
  expect(await append(second)).toBe(4);
  answer();
  await stopped;
});

test("an owner creates its sockets again", async () => {
  const directories = emptyDirectories();
  const owner = await share(directories);
  await append(owner);
  const sockets = () =>
    directories.flatMap((path) =>
      readdirSync(path, { withFileTypes: true })
        .filter((entry) => entry.isSocket())
        .map(({ name }) => join(path, name)),
    );
  const before = sockets();
  expect(before).toHaveLength(6);
  for (const socket of before) rmSync(socket);
  expect(await append(await share(directories))).toBe(2);
  await until(() => expect(sockets()).toEqual(before));
});

test("objects are shared, and survive their owner", async () => {
  class Counter {
    count = 0;
    add() {
      return ++this.count;
    }
  }
  const directories = emptyDirectories();
  // Classes that are passed directly would replace those of the first call.
  const module = `data:text/javascript,${encodeURIComponent(`export default { Counter: ${Counter} }`)}`;
  const options = { directories, attach: true, verify: false } as const;
  await using first = await open<{ Counter: typeof Counter }>(module, options);
  await using second = await open<{ Counter: typeof Counter }>(module, options);
  expect(await first.Counter.get("a", PATIENT).add()).toBe(1);
  expect(await second.Counter.get("a", PATIENT).add()).toBe(2);
  await first.stop();
  expect(await second.Counter.get("a", PATIENT).add()).toBe(3);
});
