import { writeFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { pathToFileURL } from "node:url";
import { expect, test } from "vitest";
import type { Supervisor } from "../../src/actors/app/supervisor.ts";
import { restore, type SupervisorOptions } from "../../src/index.ts";
import { newDirectory, share } from "../actors/attach/shared.ts";
import { allUp, PATIENT, raftError, startCluster, temporaryFolder } from "../actors/fixtures/cluster.ts";
import { compiled } from "../built/compiled.ts";
import { forgetCode, kill } from "./fixtures/releases.ts";

/** The cheapest cluster. A verification would start a process at each restart. */
const ONE = { peers: 1, verify: false } as const;

/** The commands of such a run stay to be replayed, however long it is idle. */
const NO_SNAPSHOTS = { snapshotEvery: 0 } as const;

const inMemory = (fee: number) => `export default class {
  total = 0;
  apply(cents) { this.total += cents - ${fee}; }
  query() { return this.total; }
  snapshot() { return Buffer.from(String(this.total)); }
  restore(chunks) { this.total = Number(Buffer.concat([...chunks]).toString()); }
}`;

const durable = (fee: number) => `export default class {
  durable = true;
  apply(cents, _context, state) { state.put("total", (state.get("total") ?? 0) + cents - ${fee}); }
  query(_query, state) { return state.get("total") ?? 0; }
}`;

/** An app whose state machine is one file, which can be edited. */
function appOf(source: string) {
  const [module, directory] = [join(temporaryFolder(), "wallet.mjs"), temporaryFolder()];
  const edit = (text: string) => writeFileSync(module, text);
  edit(source);
  const defaults = { directory, machine: module, restart: false, durability: "process", verify: false } as const;
  const start = (options: SupervisorOptions = {}) => startCluster({ ...defaults, ...options });
  return { module, edit, start, forgetCode: () => forgetCode(directory) };
}

async function paid(starting: Promise<Supervisor>): Promise<Supervisor> {
  const supervisor = await starting;
  await allUp(supervisor);
  await supervisor.session().propose(100, PATIENT);
  return supervisor;
}

const totalOf = (supervisor: Pick<Supervisor, "query">) => supervisor.query(null, PATIENT);

/** What each peer has, once it has applied all that was acknowledged. */
async function totalsOf(supervisor: Supervisor, peers = supervisor.peers): Promise<unknown[]> {
  await totalOf(supervisor);
  const statuses = await Promise.all(peers.map((peer) => peer.status()));
  const minIndex = Math.max(...statuses.map(({ commitIndex }) => commitIndex));
  return Promise.all(peers.map((peer) => peer.query(null, { ...PATIENT, consistency: "local", minIndex })));
}

test.each([inMemory, durable])(
  "without kept code, an edit after a kill is refused until the previous code has stopped (%o)",
  async (of) => {
    const { edit, start, forgetCode } = appOf(of(0));
    await kill(await paid(start(NO_SNAPSHOTS)));
    forgetCode();
    edit(of(10));
    expect(await raftError(start())).toMatchObject({
      code: "ERR_MACHINE_MODULE",
      message: expect.stringMatching(/the file of the state machine has changed.*checkReplay: false.*stop\(\)/),
    });
    edit(of(0));
    await (await start()).stop();
    edit(of(10));
    expect(await totalsOf(await paid(start()))).toEqual([190, 190, 190]);
  },
);

test("without kept code, an edit of an import after a kill is refused", async () => {
  const { module, start, forgetCode } = appOf('export { default } from "./rules.mjs";');
  const editRules = (fee: number) => writeFileSync(join(dirname(module), "rules.mjs"), inMemory(fee));
  const options = { ...ONE, reuseThreads: false };
  editRules(0);
  await kill(await paid(start(options)));
  forgetCode();
  editRules(10);
  expect((await raftError(start(options))).message).toMatch(/imports has changed/);
  editRules(0);
  expect(await totalOf(await start(options))).toBe(100);
});

test("a machine with two other names is refused, also after a restore, until it is accepted", async () => {
  const { module, start } = appOf(inMemory(0).replace("class", "class Wallet"));
  const [other, file, directory] = ["till.mjs", "backup", "data"].map((name) => join(dirname(module), name)) as [
    string,
    string,
    string,
  ];
  writeFileSync(other, inMemory(0).replace("class", "class Till"));
  const first = await paid(start(ONE));
  await first.backup(file);
  await first.stop();
  await restore(file, directory);
  const refusal = { code: "ERR_MACHINE_MODULE", message: expect.stringMatching(/"Wallet".*"Till"/) };
  const till = { ...ONE, machine: other };
  expect(await raftError(start({ ...till, directory }))).toMatchObject(refusal);
  // The first refusal must not record the names.
  expect(await raftError(start(till))).toMatchObject(refusal);
  expect(await raftError(start(till))).toMatchObject(refusal);
  await (await start({ ...till, checkReplay: false })).stop();
  expect(await totalOf(await start(till))).toBe(100);
});

test.each([
  ["map", `export { KeyValueMap as default } from "${pathToFileURL(compiled("src/index.ts"))}";`],
  ["durable map", `export { default } from "${pathToFileURL(compiled("src/cluster/kv/map/durable-key-value.ts"))}";`],
])("a file that exports the %s again has no hash, and no snapshot at a stop", async (_, source) => {
  const { module, edit, start } = appOf(source);
  const first = await start(ONE);
  await first.propose({ op: "put", key: "a", value: 1 }, PATIENT);
  await first.stop();
  edit(`${source} // edited`);
  const second = await start({ ...ONE, machine: { module, options: { maxChanges: 5 } } });
  expect(await second.peer("p1").status()).toMatchObject({ snapshotIndex: 0 });
  expect(await second.query({ op: "get", key: "a" }, PATIENT)).toBe(1);
});

test("changed options are named, and a higher version may replay the commands", async () => {
  const { module, edit, start, forgetCode } = appOf(inMemory(0));
  await kill(await paid(start({ ...ONE, ...NO_SNAPSHOTS })));
  forgetCode();
  const changed = { ...ONE, machine: { module, options: { colour: "red" } } };
  expect((await raftError(start(changed))).message).toMatch(/the options of the state machine have changed/);
  edit(inMemory(0).replace("total = 0;", "total = 0; version = 1; appliesSince = 0;"));
  expect(await totalOf(await start(changed))).toBe(100);
});

test.each(["stop", "kill"])("one start with checkReplay: false accepts that code for good, after a %s", async (end) => {
  const { edit, start } = appOf(inMemory(0));
  const options = { ...ONE, snapshotEvery: 0 };
  await kill(await paid(start(options)));
  edit(`${inMemory(0)} // edited`);
  const accepting = await paid(start({ ...options, checkReplay: false }));
  await (end === "kill" ? kill(accepting) : accepting.stop());
  const next = await start(options);
  expect(await totalOf(next)).toBe(200);
  await kill(next);
  edit(inMemory(10));
  expect((await raftError(start(options))).code).toBe("ERR_MACHINE_MODULE");
});

test.each(["has", "lacks"])("a minority that %s the old commands gets the others' state", async (what) => {
  const { edit, start, forgetCode } = appOf(inMemory(0));
  const first = await start(NO_SNAPSHOTS);
  await totalsOf(first);
  const [behind, ...others] = first.peers;
  if (what === "lacks") await behind?.stop();
  await first.session().propose(100, PATIENT);
  await totalsOf(first, what === "lacks" ? others : first.peers);
  for (const peer of others) await peer.snapshot();
  await kill(first);
  forgetCode();
  edit(inMemory(10));
  const second = await start();
  await allUp(second);
  expect(await totalsOf(second)).toEqual([100, 100, 100]);
});

test("a peer that restarts after an edit stays down until the edit is undone", async () => {
  const { edit, start } = appOf(inMemory(0));
  const supervisor = await paid(start({ repair: true }));
  const peer = supervisor.peer("p3");
  edit(inMemory(10));
  await peer.stop();
  // Only a damaged or diverged peer is replaced.
  expect(await raftError(peer.start())).toMatchObject({
    code: "ERR_MACHINE_MODULE",
    message: expect.stringContaining("p3 stays down"),
  });
  await supervisor.session().propose(100, PATIENT);
  edit(inMemory(0));
  await peer.start();
  expect(await totalsOf(supervisor)).toEqual([200, 200, 200]);
});

test("a new peer and a backup replay no command of other code that a start does not", async () => {
  const { edit, start } = appOf(durable(0));
  const options = { ...ONE, snapshotEvery: 0 };
  const first = await paid(start(options));
  await first.snapshot(PATIENT);
  await first.stop();
  // Each stop writes the state back. The last code is that of the snapshot again.
  for (const fee of [10, 0]) {
    edit(durable(fee));
    await (await paid(start(options))).stop();
  }
  const last = await start(options);
  const [file, copy] = [join(temporaryFolder(), "backup"), join(temporaryFolder(), "copy")];
  await last.backup(file);
  const added = await last.addPeer({}, PATIENT);
  await added.stop();
  await added.start();
  expect(await totalsOf(last)).toEqual([290, 290]);
  await restore(file, copy);
  expect(await totalOf(await start({ ...options, directory: copy }))).toBe(290);
});

test("a backup is taken from a peer that has nothing to replay", async () => {
  const { edit, start } = appOf(inMemory(0));
  const first = await paid(start(NO_SNAPSHOTS));
  await totalsOf(first);
  await first.peer("p2").snapshot();
  const [file, copy] = [join(temporaryFolder(), "backup"), join(temporaryFolder(), "copy")];
  await first.backup(file);
  await restore(file, copy);
  edit(inMemory(10));
  expect(await totalOf(await start({ directory: copy }))).toBe(100);
});

test("other code does not take an archive over", async () => {
  const { edit, start } = appOf(inMemory(0));
  const options = { ...ONE, archive: { url: temporaryFolder(), restore: true } };
  const writer = await paid(start(options));
  await writer.archived(PATIENT);
  edit(inMemory(10));
  const restoring = () => start({ ...options, directory: temporaryFolder() });
  expect((await raftError(restoring())).message).toMatch(/the file of the state machine has changed/);
  await writer.session().propose(100, PATIENT);
  await writer.stop();
  expect(await totalOf(await restoring())).toBe(200);
});

test("other code may attach, and takes over after a stop", async () => {
  const { module, edit } = appOf(inMemory(0));
  const directory = await newDirectory();
  const owner = await share(directory, { ...ONE, machine: module });
  await owner.propose(100, PATIENT);
  edit(inMemory(10));
  const next = await share(directory, { ...ONE, machine: module });
  await owner.stop();
  expect(await next.query(null, PATIENT)).toBe(100);
});
