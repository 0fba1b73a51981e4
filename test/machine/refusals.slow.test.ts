import { join } from "node:path";
import { Readable } from "node:stream";
import { expect, onTestFinished, test } from "vitest";
import { restore, type Supervisor } from "../../src/index.ts";
import { startEtcd } from "../../src/services/etcd/index.ts";
import { Host } from "../../src/services/hosts/index.ts";
import { noGate } from "../../src/storage/gate.ts";
import { inspectStore } from "../../src/storage/inspection/inspect-store.ts";
import { openJournaled } from "../../src/storage/journal/journaled.ts";
import { metaWrite } from "../../src/storage/tables/layout.ts";
import { simulateCluster } from "../../src/tools/testing/index.ts";
import { PATIENT, raftError, startCluster, temporaryFolder } from "../actors/fixtures/cluster.ts";
import { oldBackup } from "./fixtures/old-log.ts";

const module = new URL("./fixtures/outlasting.js", import.meta.url);
const logger = { debug() {}, info() {}, warn() {}, error() {} };
const REFUSED = {
  setTimeout: "setTimeout cannot be used",
  setInterval: "setInterval cannot be used",
  imported: "setTimeout cannot be used",
  promise: "setTimeout cannot be used",
  pool: /got 260.*randomUUID/,
};
const MISTAKES = { randomBytes: "randomBytes cannot be used in the constructor", migrate: "migrate is never called" };

/** @param earlier the commands that the state has already. */
async function expectRefusals(engine: Pick<Supervisor, "propose" | "query">, earlier: string[] = []): Promise<void> {
  for (const [name, text] of Object.entries(REFUSED)) {
    expect((await raftError(engine.propose(name, PATIENT))).message, name).toMatch(text);
  }
  await engine.propose("key", PATIENT);
  expect(await engine.query(null, PATIENT)).toEqual([...earlier, "key"]);
}

async function expectRefusedStarts(start: (machine: { module: URL; options: string }) => Promise<unknown>) {
  for (const [options, text] of Object.entries(MISTAKES)) {
    const error = await raftError(start({ module, options }));
    expect(error).toMatchObject({ code: "ERR_MACHINE_MODULE", message: expect.stringContaining(text) });
  }
}

test("on threads, a refused start changes nothing, and the commands of 0.3.0 are not refused", async () => {
  const directory = join(temporaryFolder(), "data");
  const logged = Object.keys(REFUSED);
  await restore(Readable.from([oldBackup(`flotilla/version 0 0 code ${"5".repeat(64)}`, logged, 1)]), directory, {
    peers: 1,
  });
  const before = await inspectStore(join(directory, "p1"));
  // The mark names other code.
  const options = { directory, peers: 1, durability: "process", checkReplay: false, logger } as const;
  await expectRefusedStarts((machine) => startCluster({ ...options, machine }));
  // Each opening of a store is counted.
  expect(await inspectStore(join(directory, "p1"))).toEqual({ ...before, incarnation: expect.any(Number) });
  await expectRefusals(await startCluster({ ...options, machine: module }), logged);
});

test("a start that is refused leaves a store in the format of 0.3.0, which can then stop cleanly", async () => {
  const directory = temporaryFolder();
  const options = { directory, peers: 1, durability: "process", checkReplay: false, logger } as const;
  const first = await startCluster({ ...options, machine: module });
  await first.propose("key", PATIENT);
  await first.stop();
  const path = join(directory, "p1");
  const tables = await openJournaled({ path, durability: "process", gate: noGate });
  tables.commit([metaWrite("format", 5)]);
  await tables.close();
  await expectRefusedStarts((machine) => startCluster({ ...options, machine }));
  const { message } = await raftError(startCluster({ ...options, machine: { module, options: "restore" } }));
  expect(message).toContain("has left chunks unread");
  expect(await inspectStore(path)).toMatchObject({ format: 5 });
});

test("on hosts", async () => {
  const server = await startEtcd({ host: "127.0.0.1", peers: 1, logger });
  onTestFinished(() => server.stop());
  const etcd = { hosts: server.hosts, prefix: "outlasting/" };
  await expectRefusedStarts((machine) => Host.start({ machine, etcd, logger }));
  await using host = await Host.start({ machine: module, etcd, logger });
  await expectRefusals(host);
});

test("in a simulated cluster", async () => {
  await expectRefusedStarts((machine) => simulateCluster({ machine }));
  await using cluster = await simulateCluster({ machine: module });
  await expectRefusals(cluster);
});
