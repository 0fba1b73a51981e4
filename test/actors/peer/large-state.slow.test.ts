import { cpSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";
import { restore, Supervisor, type SupervisorOptions } from "../../../src/index.ts";
import { projectOf } from "../../cluster/deploy/kept/project.ts";
import { kill } from "../../machine/fixtures/releases.ts";
import { allFollow, othersOf, PATIENT, STEADY, startCluster, temporaryFolder } from "../fixtures/cluster.ts";

const EVERY = 2_000;

/** A machine whose state is large after its first command. Each later one adds `step` to another account. */
const bank = (step: number) => `export default class Bank {
  state = { paid: 0, accounts: [] };
  apply(command) {
    const { state } = this;
    if (command === "open") state.accounts = Array.from({ length: 100_000 }, (_, id) => ({ id, balance: 0 }));
    else state.accounts[(state.paid++ * 7_919) % 100_000].balance += ${step};
  }
  query() { return this.state.accounts.reduce((sum, { balance }) => sum + balance, 0); }
}`;

// No election timeout passes, so each new term is a handover.
const SHARED = { ...STEADY, snapshotEvery: EVERY };

async function openAccounts(supervisor: Supervisor): Promise<Supervisor> {
  await allFollow(supervisor);
  await supervisor.session().propose("open", PATIENT);
  return supervisor;
}

/** It has no directory, in which an idle peer would take a snapshot that passes for a periodic one, without a handover. */
async function open(options: SupervisorOptions): Promise<Supervisor> {
  const machine = `data:text/javascript,${encodeURIComponent(bank(1))}`;
  return openAccounts(await startCluster({ machine, durability: "process", restart: false, ...SHARED, ...options }));
}

const statusesOf = (supervisor: Supervisor) => Promise.all(supervisor.peers.map((peer) => peer.status()));

const termOf = async (supervisor: Supervisor) => (await (await supervisor.leader()).status()).currentTerm;

/** Pays until each running peer has taken a periodic snapshot. @returns how often. */
async function payUntilStored(
  supervisor: Supervisor,
  callers: readonly Pick<Supervisor, "propose">[],
): Promise<number> {
  const pay = (at: number) => callers[at % callers.length]?.propose("pay", PATIENT);
  await Promise.all(Array.from({ length: EVERY }, (_, at) => pay(at)));
  for (let paid = EVERY; ; paid++) {
    const running = (await statusesOf(supervisor)).filter(({ state }) => state === "up");
    if (running.every(({ snapshotIndex }) => snapshotIndex > 0)) return paid;
    await pay(paid);
  }
}

/** A session, and a caller without one that repeats nothing. */
const callersOf = (supervisor: Supervisor) => [
  supervisor.session(),
  { propose: Supervisor.prototype.propose.bind(supervisor) },
];

test.each([
  { peers: 1, down: 0, handsOver: false },
  { peers: 2, down: 0, handsOver: true },
  { peers: 3, down: 1, handsOver: true },
  { peers: 5, down: 0, handsOver: true },
])("no call fails for the snapshots of $peers peers with $down down", async ({ peers, down, handsOver }) => {
  const supervisor = await open({ peers });
  const stopped = othersOf(supervisor, await supervisor.leader()).slice(0, down);
  for (const peer of stopped) await peer.stop();
  const term = await termOf(supervisor);
  const paid = await payUntilStored(supervisor, callersOf(supervisor));
  expect((await termOf(supervisor)) > term).toBe(handsOver);
  for (const peer of stopped) await peer.start();
  await allFollow(supervisor);
  for (const peer of supervisor.peers) expect(await peer.query(null)).toBe(paid);
});

test("a crash of the successor during a handover loses no command", async () => {
  const supervisor = await open({ peers: 3, restart: true });
  const term = await termOf(supervisor);
  const events = supervisor.events();
  const paying = payUntilStored(supervisor, [supervisor.session()]);
  for await (const event of events) {
    if (event.type !== "leader" || event.term <= term) continue;
    await supervisor.peer(event.peer).crash();
    break;
  }
  const paid = await paying;
  expect(await supervisor.query(null)).toBe(paid);
});

test("the kept code, a backup and the archive continue from streamed snapshots", async () => {
  const url = join(temporaryFolder(), "archive");
  const app = projectOf({ "bank.mjs": bank(1) }, "bank.mjs", { ...SHARED, peers: 3, archive: { url } });
  const supervisor = await openAccounts(await app.start());
  const paid = await payUntilStored(supervisor, callersOf(supervisor));
  await supervisor.archived(PATIENT);
  const [backup, fromBackup, fromArchive] = [join(app.base, "backup"), join(app.base, "b"), join(app.base, "c")];
  await supervisor.backup(backup);
  await kill(supervisor);
  const totalOf = async (options: SupervisorOptions) => {
    await using started = await app.start(options);
    return await started.query(null);
  };
  await restore(backup, fromBackup, { peers: 1 });
  expect(await totalOf({ directory: fromBackup, peers: 1, archive: undefined })).toBe(paid);
  const copy = join(app.base, "copy");
  cpSync(url, copy, { recursive: true });
  expect(await totalOf({ directory: fromArchive, peers: 1, archive: { url: copy, restore: true } })).toBe(paid);
  app.write({ "bank.mjs": bank(2) });
  expect(await totalOf({ verify: false })).toBe(paid);
});
