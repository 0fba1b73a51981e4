import { renameSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";
import { type ObjectHandle, open } from "../../../../src/index.ts";
import { startEtcd } from "../../../../src/services/etcd/index.ts";
import { temporaryFolder } from "../../../actors/fixtures/cluster.ts";
import { SmallDisk, whyNoSmallDisk } from "../../../actors/fixtures/small-disk.ts";
import { Counter } from "../../../cluster/monitoring/counter.ts";

const logger = { debug() {}, info() {}, warn() {}, error() {} };
const PATIENT = { timeoutMs: 60_000 };

class Note {
  text = "";
  write(text: string): void {
    this.text = text;
  }
}

/** Leaves out the problems that the machine which runs the tests may cause. */
async function codesOf(app: Pick<ObjectHandle, "health">, options = PATIENT) {
  return (await app.health(options)).problems
    .map(({ code }) => code)
    .filter((code) => !/elections|disk-low/.test(code));
}

test("one peer down is a warning, and a majority is a failure, also after a hot reload", async () => {
  const options = { directory: temporaryFolder(), logger };
  const app = await open({ Counter }, options);
  await using reloaded = await open({ Counter }, options);
  await expect.poll(() => codesOf(app)).toEqual([]);
  await reloaded.supervisor.peer("p1").stop();
  expect(await codesOf(app)).toEqual(["peer-down"]);
  await reloaded.supervisor.peer("p2").stop();
  await expect.poll(() => codesOf(app, { timeoutMs: 300 })).toEqual(["calls-fail", "peer-down", "peer-down"]);
  await reloaded.supervisor.peer("p2").start();
  expect(await codesOf(app)).toEqual(["peer-down"]);
  await reloaded.stop();
  expect(await codesOf(app)).toEqual(["stopped"]);
});

test('an archive that cannot be written is a failure under wait: "all"', async () => {
  const folder = temporaryFolder();
  const url = join(folder, "archive");
  await using app = await open(
    { Counter },
    { directory: join(folder, "data"), archive: { url, wait: "all" }, peers: 1, logger },
  );
  await app.Counter.get("a", PATIENT).add();
  expect((await app.health(PATIENT)).archiveLagMs).toBeTypeOf("number");
  renameSync(url, `${url}.away`);
  writeFileSync(url, "");
  const added = app.Counter.get("a", PATIENT).add();
  await expect.poll(() => codesOf(app, { timeoutMs: 300 })).toEqual(["calls-fail", "archive-failed"]);
  rmSync(url);
  renameSync(`${url}.away`, url);
  await added;
  expect((await app.health(PATIENT)).status).not.toBe("failing");
});

test.skipIf(whyNoSmallDisk() !== undefined)(
  "the owner sees a small disk, and an attached process says that it cannot",
  async () => {
    const directory = join(temporaryFolder(), "data");
    new SmallDisk(directory, 64);
    const options = { directory, attach: true, peers: 1, logger } as const;
    await using owner = await open({ Counter }, options);
    await using attached = await open({ Counter }, { ...options, readOnly: true });
    expect(await owner.health(PATIENT)).toMatchObject({ problems: [{ code: "disk-low" }], unseen: [] });
    expect(await attached.health(PATIENT)).toMatchObject({ status: "ok", unseen: [expect.stringContaining("disks")] });
  },
);

test("a host is failing without its etcd", async () => {
  await using etcd = await startEtcd({ peers: 1 });
  await using app = await open({ Counter }, { etcd: { hosts: etcd.hosts, prefix: "/health/" }, logger });
  expect(await app.health(PATIENT)).toMatchObject({ status: "ok", unseen: [expect.stringContaining("etcd")] });
  await etcd.stop();
  expect(await codesOf(app, { timeoutMs: 300 })).toEqual(["calls-fail"]);
});

test("a host is failing while its etcd is full, although reads succeed", async () => {
  await using etcd = await startEtcd({ peers: 1 });
  const place = { hosts: etcd.hosts, prefix: "/health/" };
  await using writer = await open({ Note }, { etcd: place, logger });
  // This host only reads, and its quota has no room for a log of 8 MiB and its snapshot.
  await using app = await open({ Note }, { etcd: { ...place, quotaBytes: 16 << 20 }, logger });
  for (let at = 0; at < 16; at++) await writer.Note.get(`${at}`, PATIENT).write("x".repeat(1 << 19));
  await expect.poll(() => codesOf(app)).toContain("calls-fail");
  expect((await app.health(PATIENT)).problems[0]?.advice).toContain("etcd.quotaBytes");
  expect(await app.Note.exists("0", PATIENT)).toBe(true);
});
