import { execFileSync } from "node:child_process";
import { readdirSync, readFileSync, renameSync, writeFileSync } from "node:fs";
import { open } from "node:fs/promises";
import { join } from "node:path";
import type { Worker } from "node:worker_threads";
import { expect, onTestFinished, test, vi } from "vitest";
import { RaftError } from "../../../src/base/errors/errors.ts";
import { Disk } from "../../../src/cluster/directory/disks/disk.ts";
import { DiskSet } from "../../../src/cluster/directory/disks/disk-set.ts";
import { emptyDirectories, unmount } from "../../actors/fixtures/directories.ts";

const PEERS = ["p1", "p2", "p3"];
const until = <Result>(check: () => Result) => vi.waitFor(check, { timeout: 60_000, interval: 20 });

async function openDisks(paths: readonly string[]): Promise<DiskSet> {
  const disks = new DiskSet("disk");
  onTestFinished(async () => void (await disks.close()));
  await disks.open(paths, PEERS);
  for (const id of PEERS) await until(() => disks.markInitialized(id));
  return disks;
}

test("a directory whose thread has died is taken again", async () => {
  const threads: Worker[] = [];
  const note = (worker: Worker) => threads.push(worker);
  process.on("worker", note);
  onTestFinished(() => void process.off("worker", note));
  const disks = await openDisks(emptyDirectories());
  const before = await Promise.all(PEERS.map((id) => disks.claim(id)));
  await Promise.all(threads.map((thread) => thread.terminate()));
  for (const { id, path, hold } of before) {
    expect(await disks.holdEnd(hold)).toMatchObject({ code: "ERR_DIRECTORY_ABSENT" });
    expect(await until(() => disks.claim(id))).toMatchObject({ path });
  }
});

test("a peer whose directory disappears while it is recorded is retired, and the next one gets another directory", async () => {
  const paths = emptyDirectories();
  const disks = await openDisks(paths);
  const { call } = Disk.prototype;
  const spy = vi.spyOn(Disk.prototype, "call").mockImplementation(async function (this: Disk, name, ...args) {
    const result = await Reflect.apply(call, this, [name, ...args]);
    if (name === "refuseTakenFolder") unmount(this.path);
    return result;
  });
  await expect(disks.record("p4", undefined, { peer: "p1", isVoter: true })).rejects.toMatchObject({
    code: "ERR_DIRECTORY_ABSENT",
    outcome: "unknown",
    message: expect.stringContaining("its id is used up"),
  });
  spy.mockRestore();
  const { identity } = await disks.stored();
  expect([Object.keys(identity.peers), identity.retired]).toEqual([PEERS, ["p4"]]);
  expect((await disks.record("p5", undefined, undefined)).path).not.toContain(paths[0]);
});

test("a shortage of file descriptors fails a change of the members, and ends no hold", async () => {
  const disks = await openDisks(emptyDirectories());
  const holds = () => Promise.all(PEERS.map(async (id) => (await disks.claim(id)).hold));
  const before = await holds();
  const { call } = Disk.prototype;
  const shortage = new RaftError("ERR_STORAGE_FAILED", "EMFILE: too many open files");
  const spy = vi.spyOn(Disk.prototype, "call").mockImplementation(function (this: Disk, name, ...args) {
    return name === "write" ? Promise.reject(shortage) : Reflect.apply(call, this, [name, ...args]);
  });
  await expect(disks.record("p4", undefined, undefined)).rejects.toThrow("EMFILE");
  await expect(disks.recordIntent({ type: "leave", peer: "p3" })).rejects.toBe(shortage);
  spy.mockRestore();
  expect(await holds()).toEqual(before);
  expect(await disks.record("p5", undefined, undefined)).toMatchObject({ id: "p5" });
});

test("the folder of a peer that was retired during a brief absence is set aside afterwards", async () => {
  const paths = emptyDirectories();
  const disks = await openDisks(paths);
  writeFileSync(join(paths[2], "p3", "data"), "");
  const mount = unmount(paths[2]);
  await disks.retire("p3", false);
  mount();
  await until(() => expect(readdirSync(paths[2]).filter((name) => name.startsWith("p3"))).toEqual(["p3@removed"]));
});

test.skipIf(process.platform === "win32")(
  "a disk that is unmounted during a write leaves its mount point empty",
  async () => {
    const paths = emptyDirectories();
    const disks = await openDisks(paths);
    // Waits for the writes that are under way.
    await Promise.all(PEERS.map((id) => disks.claim(id)));
    const file = join(paths[0], "cluster.json");
    const content = readFileSync(file);
    // A write begins by reading the old copy, and a FIFO holds it up there.
    execFileSync("mkfifo", [`${file}.fifo`]);
    renameSync(`${file}.fifo`, file);
    const recording = disks.record("p4", undefined, { peer: "p1", isVoter: true }).catch((error: unknown) => error);
    const fifo = await open(file, "w");
    unmount(paths[0]);
    await fifo.writeFile(content);
    await fifo.close();
    expect(await recording).toMatchObject({ code: "ERR_DIRECTORY_ABSENT" });
    expect(readdirSync(paths[0])).toEqual([]);
  },
);
