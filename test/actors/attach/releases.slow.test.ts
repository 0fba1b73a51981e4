import { writeFile } from "node:fs/promises";
import { join } from "node:path";
import { expect, test } from "vitest";
import { type Balance, type Release, walletOf } from "../../machine/fixtures/releases.ts";
import { PATIENT, raftError } from "../fixtures/cluster.ts";
import { newDirectory, share } from "./shared.ts";

const start = (directory: string, release: Release) => share(directory, { peers: 1, machine: walletOf(release) });

async function serving(release: Release) {
  const directory = await newDirectory();
  const owner = await share(directory, { peers: 1, machine: walletOf(release), snapshotEvery: 0 });
  await owner.propose(100, PATIENT);
  const refusalOf = async (next: Release) => (await raftError(start(directory, next))).message;
  return { directory, owner, refusalOf };
}

test("a release that could not take over is refused while the owner serves, and the advice works", async () => {
  const { directory, owner, refusalOf } = await serving({ version: 2, appliesSince: 1 });
  expect(await refusalOf({ version: 1, appliesSince: 1 })).toMatch(/Run version 2 or a later one/);
  expect(await refusalOf({ version: 3, appliesSince: 3 })).toMatch(/cluster\.supervisor\.snapshot\(\)/);
  const missing = share(directory, { peers: 1, machine: "/missing/wallet.js" });
  expect((await raftError(missing)).code).toBe("ERR_MACHINE_MODULE");
  await owner.supervisor?.snapshot(PATIENT);
  expect(await refusalOf({ version: 1 })).toMatch(/the state of p1 was written by version 2/);
  const next = await start(directory, { version: 3, appliesSince: 3 });
  await owner.stop();
  expect(await next.query(null, PATIENT)).toMatchObject({ total: 98 });
});

test("a module's own error gets no advice on snapshots, whatever its words", async () => {
  const { directory } = await serving({ version: 1 });
  const machine = join(directory, "..", "wallet.mjs");
  await writeFile(machine, 'throw new Error("snapshot() is not written yet");');
  expect((await raftError(share(directory, { peers: 1, machine }))).message).toMatch(/is not written yet$/);
});

test("without appliesSince, another version attaches only once the owner has nothing to replay", async () => {
  const { directory, owner, refusalOf } = await serving({ durable: true, version: 2 });
  expect(await refusalOf({ durable: true, version: 1 })).toMatch(/version 2/);
  await owner.supervisor?.snapshot(PATIENT);
  expect(await refusalOf({ durable: true, version: 3, migration: "missing" })).toMatch(/add a migrate method/);
  const next = await start(directory, { durable: true, version: 3 });
  await owner.stop();
  expect(await next.query(null, PATIENT)).toMatchObject({ total: 98 });
});

/** Attaches a release, and collects its warnings. */
async function attachWarned(directory: string, release: Release, peers = 1, options = {}) {
  const warnings: string[] = [];
  const logger = { debug() {}, info() {}, warn: (text: unknown) => void warnings.push(String(text)), error() {} };
  return { next: await share(directory, { peers, machine: walletOf(release), logger, ...options }), warnings };
}

test.each([false, true])("an admitted release takes over after further commands (durable: %s)", async (durable) => {
  const directory = await newDirectory();
  const owner = await share(directory, { peers: 3, machine: walletOf({ durable, version: 1, appliesSince: 1 }) });
  const { next, warnings } = await attachWarned(directory, { durable, version: 2, appliesSince: 2 }, 3);
  expect(warnings).toContainEqual(expect.stringContaining("if the owner is killed"));
  await owner.propose(100, PATIENT);
  let [count, isOver] = [1, false];
  const pay = async () => {
    for (const session = next.session(); !isOver; count++) await session.propose(100, PATIENT);
  };
  const payers = Promise.all([pay(), pay()]);
  await owner.stop();
  isOver = true;
  await payers;
  expect((await next.query<Balance>(null, PATIENT)).versions).toHaveLength(count);
});

test("an admitted release takes over when only the supervisor of the owner is stopped", async () => {
  const directory = await newDirectory();
  const [old, successor] = [
    { version: 1, appliesSince: 1 },
    { version: 2, appliesSince: 2 },
  ];
  const owner = await start(directory, old);
  const { next } = await attachWarned(directory, successor);
  await owner.propose(100, PATIENT);
  // Either process may win this takeover.
  await owner.supervisor?.stop();
  await next.query(null, PATIENT);
  await owner.stop();
  await next.propose(100, PATIENT);
  expect((await next.query<Balance>(null, PATIENT)).versions).toEqual([1, 2]);
});

test.each(["stop", "pause", "crash"] as const)("an admitted release takes over after a peer's %s()", async (end) => {
  const directory = await newDirectory();
  const machine = walletOf({ version: 1, appliesSince: 1 });
  const owner = await share(directory, { peers: 3, machine, restart: false });
  const { next } = await attachWarned(directory, { version: 2, appliesSince: 2 }, 3);
  await owner.supervisor?.peer("p3")[end]();
  await owner.session().propose(100, PATIENT);
  await owner.stop();
  expect((await next.query<Balance>(null, PATIENT)).versions).toEqual([1]);
});

test("a cluster that was never used is taken over without a snapshot of the old release", async () => {
  const directory = await newDirectory();
  const owner = await start(directory, { version: 1, appliesSince: 1 });
  const { next } = await attachWarned(directory, { version: 2, appliesSince: 2 });
  await owner.stop();
  await next.query(null, PATIENT);
  expect(await next.supervisor?.peer("p1").status()).toMatchObject({ snapshotIndex: 0 });
});

test("a release that can replay the owner's commands causes neither a warning nor a snapshot", async () => {
  expect(await takeOverWithoutAutomaticSnapshots(1)).toEqual({ total: 99, hasSnapshot: false, isWarned: false });
});

test("a release that cannot replay them gets its snapshot even with snapshotEvery: 0", async () => {
  expect(await takeOverWithoutAutomaticSnapshots(2)).toEqual({ total: 99, hasSnapshot: true, isWarned: true });
});

async function takeOverWithoutAutomaticSnapshots(appliesSince: number) {
  const directory = await newDirectory();
  const owner = await share(directory, { peers: 1, machine: walletOf({ version: 1 }), snapshotEvery: 0 });
  const { next, warnings } = await attachWarned(directory, { version: 2, appliesSince }, 1, { snapshotEvery: 0 });
  await owner.propose(100, PATIENT);
  await owner.stop();
  const { total } = await next.query<Balance>(null, PATIENT);
  const status = await next.supervisor?.peer("p1").status();
  return { total, hasSnapshot: status?.snapshotIndex !== 0, isWarned: warnings.length > 0 };
}
