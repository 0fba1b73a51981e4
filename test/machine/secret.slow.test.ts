import { join } from "node:path";
import { Readable } from "node:stream";
import { inspect } from "node:util";
import { describe, expect, onTestFinished, test } from "vitest";
import { inspectArchive } from "../../src/cluster/archive/inspect-archive.ts";
import { restore, type Supervisor } from "../../src/index.ts";
import { startEtcd } from "../../src/services/etcd/index.ts";
import { Host, moveFromEtcd, moveToEtcd } from "../../src/services/hosts/index.ts";
import { noGate } from "../../src/storage/gate.ts";
import { inspectStore } from "../../src/storage/inspection/inspect-store.ts";
import { openJournaled } from "../../src/storage/journal/journaled.ts";
import { metaWrite, readMeta } from "../../src/storage/tables/layout.ts";
import { simulateCluster } from "../../src/tools/testing/index.ts";
import { allUp, PATIENT, raftError, startCluster, temporaryFolder } from "../actors/fixtures/cluster.ts";
import { OLD_VALUES, oldBackup } from "./fixtures/old-log.ts";
import { kill } from "./fixtures/releases.ts";

const module = new URL("./fixtures/vault.js", import.meta.url);
const logger = { debug() {}, info() {}, warn() {}, error() {} };
const REFUSED = ["randomBytes", "pseudoRandomBytes", "randomInt", "randomFill", "randomFillSync"];

type Engine = Pick<Supervisor, "propose" | "query">;

const start = (directory: string, options = {}, more = {}) =>
  startCluster({ directory, machine: { module, options }, durability: "process", restart: false, logger, ...more });
const valuesOf = (engine: Engine) => engine.query(null, PATIENT);
const draw = async (engine: Engine) => (await engine.propose("uuid", PATIENT)).result;

async function restored(backup: Buffer | string) {
  const directory = join(temporaryFolder(), "data");
  const result = await restore(typeof backup === "string" ? backup : Readable.from([backup]), directory);
  return { directory, result };
}

async function expectRefusals(engine: Engine): Promise<void> {
  for (const name of REFUSED) {
    const { message } = await raftError(engine.propose(name, PATIENT));
    expect(message, name).toMatch(/crypto.\w+ cannot be used in a command.*getRandomValues/);
  }
  expect((await raftError(engine.propose("range", PATIENT))).message).toContain("got 'none/'");
}

async function withTables<Result>(path: string, use: (tables: Awaited<ReturnType<typeof openJournaled>>) => Result) {
  const tables = await openJournaled({ path, durability: "process", gate: noGate });
  try {
    return use(tables);
  } finally {
    await tables.close();
  }
}

async function secretIn(directory: string): Promise<string> {
  const pointer = await withTables(join(directory, "p1"), (tables) => readMeta(tables, "machine"));
  const secret = String(pointer?.applied.commandSecret);
  expect(secret).toMatch(/^[\da-f]{64}$/);
  return secret;
}

describe.each(["flotilla/version 1 1", ""] as const)("the commands of an earlier build after the no-op %j", (mark) => {
  test("keep their results in a directory, and so do new ones after a migration, a kill and a restore", async () => {
    const { directory } = await restored(oldBackup(mark));
    const first = await start(directory, { version: 2 });
    await expectRefusals(first);
    const drawn = await draw(first);
    const values = await valuesOf(first);
    expect(values).toEqual([...OLD_VALUES, expect.any(String), drawn]);
    // The commands after the snapshot have no mark in the backup.
    await first.snapshot(PATIENT);
    const last = await draw(first);
    const file = join(temporaryFolder(), "backup");
    await first.backup(file);
    await kill(first);
    const copy = await restored(file);
    const secret = await secretIn(directory);
    const reports = [copy.result, await inspectStore(join(directory, "p1"))];
    expect(inspect(reports, { depth: null })).not.toContain(secret);
    for (const place of [directory, copy.directory]) {
      expect(await valuesOf(await start(place, { version: 2 }))).toEqual([...(values as unknown[]), last]);
    }
  });

  test("keep their results on hosts, and so do new ones after a snapshot and a move", async () => {
    const server = await startEtcd({ host: "127.0.0.1", peers: 1, logger });
    onTestFinished(() => server.stop());
    const etcd = { hosts: server.hosts, prefix: "vault/" };
    await moveToEtcd((await restored(oldBackup(mark))).directory, etcd);
    const values = [...OLD_VALUES];
    // The second host starts from the snapshot of the first, and writes no mark.
    for (const _ of [1, 2]) {
      await using host = await Host.start({ machine: module, etcd, logger });
      expect(await valuesOf(host)).toEqual(values);
      await expectRefusals(host);
      values.push((await draw(host)) as string);
    }
    const directory = join(temporaryFolder(), "back");
    await moveFromEtcd(etcd, directory);
    expect(await valuesOf(await start(directory))).toEqual(values);
  });
});

test("no event has the secret", async () => {
  const directory = temporaryFolder();
  const supervisor = await start(directory, {}, { trace: true, snapshotEvery: 2 });
  const events: unknown[] = [];
  const collected = (async () => {
    for await (const event of supervisor.events({})) events.push(event);
  })();
  await supervisor.transferLeadership(undefined, PATIENT);
  for (const _ of [1, 2, 3]) await draw(supervisor);
  await supervisor.snapshot(PATIENT);
  await supervisor.stop();
  await collected;
  expect(events.length).toBeGreaterThan(10);
  const text = inspect(events, { depth: null, maxArrayLength: null, maxStringLength: null });
  expect(text).not.toContain(await secretIn(directory));
});

test("in a simulated cluster commands are new, and the seed repeats their bytes", async () => {
  const run = async (seed: number) => {
    await using cluster = await simulateCluster({ machine: module, seed });
    await expectRefusals(cluster);
    return await draw(cluster);
  };
  const [one, again, other] = [await run(1), await run(1), await run(2)];
  expect(again).toBe(one);
  expect(other).not.toBe(one);
});

test("a store keeps its format until a release is admitted, and its new archive has the latest one", async () => {
  const { directory } = await restored(oldBackup("flotilla/version 1 1"));
  const stores = ["p1", "p2", "p3"].map((peer) => join(directory, peer));
  for (const path of stores) await withTables(path, (tables) => tables.commit([metaWrite("format", 4)]));
  const formats = () => Promise.all(stores.map((path) => withTables(path, (tables) => readMeta(tables, "format"))));
  await raftError(start(directory, { version: 0 }));
  expect(await formats()).toEqual([4, 4, 4]);
  const archive = temporaryFolder();
  const supervisor = await start(directory, {}, { archive });
  await allUp(supervisor);
  await supervisor.archived(PATIENT);
  await supervisor.stop();
  expect(await formats()).toEqual([7, 7, 7]);
  expect(await inspectArchive(archive)).toMatchObject({ format: 6 });
});
