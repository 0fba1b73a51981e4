import { spawnSync } from "node:child_process";
import { existsSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { pathToFileURL } from "node:url";
import { expect, test } from "vitest";
import { Supervisor, type SupervisorOptions } from "../../../src/index.ts";
import { spawnCluster } from "../../../src/tools/testing/cluster.ts";
import { allUp, PATIENT, raftError, startCluster, temporaryFolder } from "../../actors/fixtures/cluster.ts";
import { compiled, published } from "../../built/compiled.ts";

const CAUSE = /gives other results than the earlier run.*start once with checkReplay: false/;

/** A cluster that has counted to 3, and has those commands to replay. `double` changes the rules, but not the hash. */
async function counted(peers: number) {
  const [directory, switches] = [temporaryFolder(), temporaryFolder()];
  const machine = { module: new URL("../../actors/fixtures/switched.ts", import.meta.url), options: switches };
  const options = { directory, machine, peers };
  const first = await startCluster({ ...options, snapshotEvery: 0 });
  await allUp(first);
  for (let count = 0; count < 3; count++) await first.propose(null);
  for (const peer of first.peers) await peer.query(null);
  await first.stop();
  const double = join(switches, "double");
  return { options, double: () => writeFileSync(double, ""), undo: () => rmSync(double) };
}

async function countOf(options: SupervisorOptions) {
  await using cluster = await Supervisor.start(options);
  return await cluster.query(null, PATIENT);
}

test("peers whose replay differs stop and are not replaced, and the previous code still has the state", async () => {
  const { options, double, undo } = await counted(3);
  double();
  // A snapshot is due at once, and would keep the wrong count.
  const changed = await startCluster({ ...options, snapshotEvery: 1, repair: true });
  const failed = async () => (await Promise.all(changed.peers.map((peer) => peer.status()))).map(({ state }) => state);
  await expect.poll(async () => (await failed()).filter((state) => state === "given-up").length).toBeGreaterThan(1);
  expect((await raftError(changed.query(null, { timeoutMs: 50 }))).message).toMatch(CAUSE);
  expect((await raftError(changed.propose(null, { timeoutMs: 50 }))).message).toMatch(CAUSE);
  expect(changed.peers.map(({ id }) => id)).toEqual(["p1", "p2", "p3"]);
  await changed.stop();

  undo();
  await (await startCluster(options)).stop();
  double();
  expect(await countOf(options)).toBe(3);
});

test("results that were acknowledged just before a SIGKILL bind all peers", async () => {
  const fee = join(temporaryFolder(), "fee");
  const module = pathToFileURL(compiled("test/cluster/deploy/fixtures/fee-account.ts")).href;
  const options = { directory: temporaryFolder(), machine: { module, options: fee }, peers: 3 };
  writeFileSync(fee, "1");
  const program = published("test/cluster/deploy/fixtures/killed-depositor.ts");
  const killed = spawnSync(process.execPath, [program, JSON.stringify({ ...options, snapshotEvery: 0 })]);
  expect([killed.signal, String(killed.stdout), String(killed.stderr)]).toEqual(["SIGKILL", "[99,198]", ""]);

  writeFileSync(fee, "10");
  // A snapshot is due at once, and would keep the wrong total.
  const changed = await startCluster({ ...options, snapshotEvery: 1 });
  const early = raftError(changed.query(null, { timeoutMs: 500 }));
  const states = () => Promise.all(changed.peers.map(async (peer) => (await peer.status()).state));
  await expect.poll(async () => (await states()).filter((state) => state === "given-up").length).toBeGreaterThan(1);
  await early;
  expect((await raftError(changed.query(null, { timeoutMs: 50 }))).message).toMatch(CAUSE);
  await changed.stop();

  writeFileSync(fee, "1");
  expect(await countOf(options)).toBe(198);
});

test("the evidence of a peer whose snapshot has the commands still binds those that replay them", async () => {
  const { options, double, undo } = await counted(3);
  const first = await startCluster({ ...options, snapshotEvery: 0 });
  await allUp(first);
  const [witness, ...others] = first.peers;
  const { index: minIndex } = await first.propose(null, PATIENT);
  await witness?.query(null, { ...PATIENT, consistency: "local", minIndex });
  await witness?.snapshot();
  await first.stop();
  for (const { id } of others) rmSync(join(options.directory, id, "evidence"));
  double();
  const changed = await startCluster({ ...options, snapshotEvery: 0 });
  const states = () => Promise.all(changed.peers.map(async (peer) => (await peer.status()).state));
  await expect.poll(states).toEqual(["up", "given-up", "given-up"]);
  await changed.stop();
  undo();
  expect(await countOf(options)).toBe(4);
});

test.each([false, true])("a command that the failing peer holds gets the cause (attach: %s)", async (attach) => {
  const { options, double } = await counted(1);
  double();
  // The replay waits for the first commit, and so for the election.
  await using changed = await Supervisor.start({ ...options, attach });
  expect((await raftError(changed.propose(null, { timeoutMs: 2_000 }))).message).toMatch(CAUSE);
});

test("one start with checkReplay: false accepts the new results, even without a snapshot", async () => {
  const { options, double } = await counted(1);
  double();
  expect(await countOf({ ...options, snapshotEvery: 0, checkReplay: false })).toBe(6);
  expect(await countOf(options)).toBe(6);
});

test("a higher version that refuses an acknowledged command takes no new one, and can be rolled back", async () => {
  const release = (version: number, limit: number) => {
    const source = `export default class {
      version = ${version}; appliesSince = 1; seats = 0;
      apply(seats) { if (seats > ${limit}) throw new Error("too many"); return (this.seats += seats); }
      query() { return this.seats; }
      snapshot() { return Buffer.from(String(this.seats)); }
      restore(chunks) { this.seats = Number(Buffer.concat([...chunks])); }
    }`;
    return { directory, machine: `data:text/javascript,${encodeURIComponent(source)}`, peers: 1, snapshotEvery: 0 };
  };
  const directory = temporaryFolder();
  const first = await startCluster(release(1, 10));
  await first.propose(8, PATIENT);
  await first.stop();
  const second = await Supervisor.start(release(2, 6));
  const { message } = await raftError(second.propose(1, { timeoutMs: 2_000 })).finally(() => second.stop());
  expect(message).toMatch(/other commands throw under version 2/);
  expect(await countOf(release(1, 10))).toBe(8);
});

test("damaged evidence proves nothing", async () => {
  const { options, double } = await counted(1);
  const file = join(options.directory, "p1", "evidence");
  writeFileSync(file, readFileSync(file, "latin1").replace('"node": ', '"Node": '), "latin1");
  double();
  expect(await countOf(options)).toBe(6);
});

test("results count alike whether or not a client waits for them", async () => {
  const source = `class Account { constructor(id) { this.id = id; this.tags = new Map([[1, 2]]); } }
    export default class {
      all = [];
      apply(kind) {
        if (kind === "throws") throw new TypeError(new Error().stack);
        this.all.push(new Account(crypto.randomUUID()));
        return kind === "function" ? { run() {} } : { all: this.all, at: new Date(), draw: Math.random() };
      }
      query() { return this.all.length; }
      snapshot() { return Buffer.from(JSON.stringify(this.all)); }
      restore(chunks) { this.all = JSON.parse(Buffer.concat([...chunks]).toString()); }
    }`;
  const machine = `data:text/javascript,${encodeURIComponent(source)}`;
  const options = { directory: temporaryFolder(), machine, peers: 1, snapshotEvery: 0 };
  const first = await startCluster(options);
  const session = first.session();
  const kinds = ["plain", "throws", "function"];
  await Promise.allSettled(kinds.flatMap((kind) => [first.propose(kind), session.propose(kind, PATIENT)]));
  await first.stop();
  expect(existsSync(join(options.directory, "p1", "evidence"))).toBe(true);
  expect(await countOf(options)).toBe(4);
});

test.each([true, false])("a test cluster follows compareResults: %s", async (compareResults) => {
  const directory = temporaryFolder();
  const machine = { module: new URL("../../actors/fixtures/switched.ts", import.meta.url), options: directory };
  const cluster = await spawnCluster({ directories: [directory], machine, compareResults });
  await cluster.propose(1, PATIENT);
  await cluster.stop();
  expect(existsSync(join(directory, "p1", "evidence"))).toBe(compareResults);
});
