import { statfsSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";
import { Supervisor, type SupervisorOptions } from "../../../../src/index.ts";
import { balanceOf, deploy, kill, pay, walletOf } from "../../../machine/fixtures/releases.ts";
import { allFollow, allUp, othersOf, PATIENT, startCluster, temporaryFolder } from "../../fixtures/cluster.ts";
import { SmallDisk, whyNoSmallDisk } from "../../fixtures/small-disk.ts";

// Version 2 of the wallet is refused if any command of version 1 is left to replay.

/** Starts a cluster, and collects the warnings of its stop. */
async function watched(options: SupervisorOptions) {
  const warnings: string[] = [];
  const warn = (text: unknown) => void (/snapshot/.test(String(text)) && warnings.push(String(text)));
  const logger = { debug() {}, info() {}, warn, error() {} };
  return { cluster: await startCluster({ ...options, logger }), warnings };
}

test.each([false, true])("nothing is left to replay, whatever is in flight (durable: %s)", async (durable) => {
  const directories = [temporaryFolder(), temporaryFolder(), temporaryFolder()];
  const { cluster, warnings } = await watched({ directories, machine: walletOf({ durable, version: 1 }) });
  await cluster.propose(100);
  const calls = Array.from({ length: 600 }, () => cluster.propose(100));
  const outcomes = Promise.allSettled(calls);
  await cluster.stop();
  const acknowledged = 1 + (await outcomes).filter(({ status }) => status === "fulfilled").length;
  const next = await startCluster({ directories, machine: walletOf({ durable, version: 2 }) });
  await allUp(next);
  const { total, versions } = await balanceOf(next);
  expect(versions.length).toBeGreaterThanOrEqual(acknowledged);
  expect([total, warnings]).toEqual([99 * versions.length, []]);
});

test("after a kill, a start and a stop suffice, but a release without commands can be rolled back", async () => {
  const directory = temporaryFolder();
  const first = await deploy(directory, { version: 1 });
  await pay(first, 100);
  await kill(first);
  const idle = await deploy(directory, { version: 2, appliesSince: 1 });
  await balanceOf(idle);
  await idle.stop();
  // It stops before its first election.
  await (await Supervisor.start({ directory, machine: walletOf({ version: 1 }) })).stop();
  expect((await balanceOf(await deploy(directory, { version: 2 }))).total).toBe(99);
});

test("the archive gets the snapshot, also if the first peer is stopped and has the whole log", async () => {
  const url = join(temporaryFolder(), "archive");
  const machine = walletOf({ version: 1 });
  const { cluster, warnings } = await watched({ directory: temporaryFolder(), machine, archive: { url } });
  await cluster.transferLeadership("p2", PATIENT);
  await pay(cluster, 100);
  await cluster.peer("p1").query(null);
  await cluster.peer("p1").stop();
  await cluster.stop();
  const restored = await deploy(temporaryFolder(), { version: 2 }, { archive: { url, restore: true } });
  expect([(await balanceOf(restored)).total, warnings]).toEqual([99, []]);
});

test.each(["pause", "isolate"] as const)("a follower is not awaited after %s()", async (fault) => {
  const { cluster, warnings } = await watched({ directory: temporaryFolder(), machine: walletOf({ version: 1 }) });
  const [follower = expect.unreachable()] = othersOf(cluster, await allFollow(cluster));
  await (fault === "pause" ? follower.pause() : cluster.faults.isolate(follower.id));
  const { index } = await cluster.propose(100);
  await cluster.stop();
  const statuses = await Promise.all(cluster.peers.map((peer) => peer.status()));
  const covered = statuses.filter(({ snapshotIndex }) => snapshotIndex >= index).map(({ id }) => id);
  expect([covered, warnings]).toEqual([othersOf(cluster, follower).map(({ id }) => id), []]);
});

test("without a majority it warns", async () => {
  const machine = walletOf({ version: 1 });
  const { cluster, warnings } = await watched({ directory: temporaryFolder(), machine, peers: 2 });
  await cluster.propose(100);
  await cluster.peer("p2").stop();
  await cluster.stop();
  expect(warnings).toEqual([expect.stringMatching(/without its snapshot: no majority .*not running: p2/)]);
});

test("it gives up when nothing progresses", async () => {
  const options = { directory: temporaryFolder(), machine: walletOf({ version: 1 }), peers: 2, stuckMs: 2_000 };
  const { cluster, warnings } = await watched(options);
  const leader = await allFollow(cluster);
  await cluster.faults.all({ delayMs: [600_000, 600_000] });
  await new Promise((onAppended) => leader.propose(100, { onAppended }).catch(onAppended));
  await cluster.stop();
  expect(warnings).toEqual([expect.stringMatching(/without its snapshot: .* made no progress/)]);
});

test.each([
  ["throws", 'throw new Error("not written yet")', /without its snapshot: .*not written yet/],
  ["hangs", "for (;;);", /without its snapshot: .*in snapshot\(\), and that took longer than 1000 ms/],
  ["ends its thread", "process.exit(1)", /without its snapshot: .*p1 ended/],
])("a snapshot() that %s is reported, and the log stays", async (_, body, warning) => {
  const source = `export default class { total = 0; apply(n) { this.total += n; } query() { return this.total; }
    snapshot() { ${body} } restore() {} }`;
  const machine = `data:text/javascript,${encodeURIComponent(source)}`;
  const options = { directory: temporaryFolder(), machine, peers: 1 };
  const { cluster, warnings } = await watched({ ...options, stuckMs: 1_000 });
  await cluster.propose(7);
  await cluster.stop();
  expect(warnings).toContainEqual(expect.stringMatching(warning));
  expect(await (await startCluster({ ...options, snapshotEvery: 0 })).query(null)).toBe(7);
});

test.skipIf(whyNoSmallDisk() !== undefined)("a first snapshot is given up before it fills the disk", async () => {
  const source = `export default class { total = 0; apply(n) { this.total += n; } query() { return this.total; }
    snapshot() { return new Uint8Array(64 << 20); } restore() {} }`;
  const directory = temporaryFolder();
  new SmallDisk(directory, 48);
  const options = { directory, machine: `data:text/javascript,${encodeURIComponent(source)}` };
  const { cluster, warnings } = await watched(options);
  await cluster.propose(7);
  await cluster.stop();
  const { bavail, bsize } = statfsSync(directory);
  expect(bavail * bsize).toBeGreaterThan(4 << 20);
  expect(warnings).toEqual([expect.stringMatching(/without its snapshot: .* MiB free/)]);
  expect(await (await startCluster({ ...options, snapshotEvery: 0 })).query(null)).toBe(7);
});
