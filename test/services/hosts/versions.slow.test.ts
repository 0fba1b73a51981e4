import { mkdtemp, rm } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { afterAll, beforeAll, expect, it } from "vitest";
import { restore } from "../../../src/actors/app/backups.ts";
import { type Etcd, startEtcd } from "../../../src/services/etcd/index.ts";
import { Host, moveFromEtcd, moveToEtcd } from "../../../src/services/hosts/index.ts";
import { backupFromEtcd } from "../../../src/services/hosts/moving/live-backup.ts";
import { PATIENT } from "../../actors/fixtures/cluster.ts";
import { type Balance, balanceOf, deploy, kill, pay, walletOf } from "../../machine/fixtures/releases.ts";

let folder: string;
let server: Etcd;

beforeAll(async () => {
  folder = await mkdtemp(join(tmpdir(), "flotilla-versions-"));
  server = await startEtcd({ peers: 1 });
});
afterAll(async () => {
  await server.stop();
  await rm(folder, { recursive: true, force: true });
});

it.each([false, true])("commands keep their versions through moves and a backup (durable: %s)", async (durable) => {
  const release = (version: number) => ({ version, appliesSince: 1, durable });
  const path = (name: string) => join(folder, `${name}-${durable}`);
  const prefix = (name: string) => ({ hosts: server.hosts, prefix: `${name}-${durable}/` });
  for (const version of [1, 2]) {
    const supervisor = await deploy(path("data"), release(version), { peers: 1 });
    await pay(supervisor, 100);
    await kill(supervisor);
  }
  await moveToEtcd(path("data"), prefix("first"));
  await using host = await Host.start({ etcd: prefix("first"), machine: walletOf(release(3)) });
  await host.session().propose(100, PATIENT);
  const balance = await host.query<Balance>(null, PATIENT);
  expect(balance).toMatchObject({ total: 294, versions: [1, 2, 3] });
  expect(balance.migrations.map(({ to }) => to)).toEqual(durable ? [2, 3] : []);

  await backupFromEtcd(prefix("first"), path("backup"), { overwrite: false, signal: new AbortController().signal });
  await restore(path("backup"), path("restored"));
  await moveToEtcd(path("restored"), prefix("second"));
  await moveFromEtcd(prefix("second"), path("back"), { peers: 1 });
  await using back = await deploy(path("back"), release(3), { peers: 1 });
  expect([await balanceOf(back), back.warnings]).toEqual([balance, []]);
});

it.each([undefined, 1])("all hosts migrate with the same time and seed (appliesSince: %s)", async (appliesSince) => {
  const etcd = { hosts: server.hosts, prefix: `migration-${appliesSince}/` };
  const start = (version: number) => Host.start({ etcd, machine: walletOf({ version, appliesSince, durable: true }) });
  await using old = await start(1);
  await old.propose(100, PATIENT);
  await using first = await start(2);
  await using second = await start(2);
  const balance = await first.query<Balance>(null, PATIENT);
  expect(balance).toMatchObject({ total: 99, migrations: [{ from: 1, to: 2 }] });
  expect(await second.query(null, PATIENT)).toEqual(balance);
  expect(Math.abs(Date.now() - (balance.migrations[0]?.time ?? 0))).toBeLessThan(3_600_000);
});

it.each(["fatal", "endless"] as const)(
  "a migration that is %s fails the start, and the old host serves on",
  async (migration) => {
    const etcd = { hosts: server.hosts, prefix: `${migration}/` };
    await using old = await Host.start({ etcd, machine: walletOf({ version: 1, durable: true }) });
    for (const appliesSince of [undefined, 2]) {
      await old.session().propose(100, PATIENT);
      const machine = walletOf({ version: 2, appliesSince, durable: true, migration });
      const failure = migration === "endless" ? { code: "ERR_MACHINE_STUCK" } : { name: "RaftError" };
      await expect(Host.start({ etcd, machine, stuckMs: migration === "endless" ? 500 : 0 })).rejects.toMatchObject(
        failure,
      );
    }
    await old.session().propose(100, PATIENT);
    expect(await old.query(null, PATIENT)).toMatchObject({ total: 297, migrations: [] });
  },
);

it("changed options need checkReplay: false beside a running host, which then stops", async () => {
  const etcd = { hosts: server.hosts, prefix: "options/" };
  const logger = { debug() {}, info() {}, warn() {}, error() {} };
  await using old = await Host.start({ etcd, logger, machine: walletOf({ version: 1 }) });
  await old.propose(100, PATIENT);
  const changed = { etcd, machine: walletOf({ version: 1, ignoresContext: true }) };
  await expect(Host.start(changed)).rejects.toMatchObject({ code: "ERR_MACHINE_MODULE" });
  await using next = await Host.start({ ...changed, checkReplay: false });
  expect(await old.closed()).toMatchObject({ code: "ERR_MACHINE_MODULE" });
  expect(await next.query(null, PATIENT)).toMatchObject({ total: 99 });
});
