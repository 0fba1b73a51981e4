import { Readable } from "node:stream";
import { buffer } from "node:stream/consumers";
import { beforeEach, describe, expect, it } from "vitest";
import { seededRandom } from "../../../src/base/random.ts";
import type { AnyStateMachine } from "../../../src/machine/state-machine.ts";
import { RetryingClient } from "../../../src/services/hosts/connection/etcd.ts";
import { decodeJson, encodeJson, Layout, type Manifest } from "../../../src/services/hosts/layout.ts";
import type { PrefixClient } from "../../../src/services/hosts/log/stored-log.ts";
import { copyPrefix } from "../../../src/services/hosts/moving/live-backup.ts";
import { Mover } from "../../../src/services/hosts/moving/move-in.ts";
import { openBackup } from "../../../src/storage/backup/read-backup.ts";
import { type Balance, type Release, walletOf } from "../../machine/fixtures/releases.ts";
import { ModelEtcd } from "./model-etcd.ts";
import { PREFIX, SimHost } from "./sim-host.ts";
import { VirtualTime } from "./virtual-time.ts";

const layout = new Layout(PREFIX);
const wallet: (release: Release) => AnyStateMachine = (await import(walletOf({ version: 0 }).module.href)).default;

let time: VirtualTime;
let etcd: ModelEtcd;
let place: PrefixClient;
let started = 0;

beforeEach(() => {
  time = new VirtualTime();
  etcd = new ModelEtcd(time, seededRandom(1));
  place = { requests: new RetryingClient(etcd.client(), time.clock(), new AbortController().signal), layout };
});

/** @param writesMarks false for a host that records no versions, like those of earlier releases. */
async function start(release: Release, writesMarks = true): Promise<SimHost> {
  const spare = () => wallet(release);
  const options = { machine: spare(), spare, kinds: ["own"], minLogBytes: 1 << 20, writesMarks } as const;
  const host = new SimHost(`h${++started}`, etcd, time, options);
  await time.until(() => host.isUp || host.failure !== undefined, 200_000, "a start");
  return host;
}

async function pay(host: SimHost): Promise<SimHost> {
  expect(host.failure).toBeUndefined();
  expect(await time.settled(host.propose(100))).toHaveProperty("result");
  return host;
}

async function balanceOf(host: SimHost): Promise<Balance> {
  expect(host.failure).toBeUndefined();
  return ((await time.settled(host.query(null))) as { result: Balance }).result;
}

async function kill(...hosts: SimHost[]): Promise<void> {
  for (const host of hosts) host.kill();
  await time.pass(15_000);
}

/** Replaces the prefix with a move of its backup. */
async function moveInAgain() {
  const [header, bytes] = await time.settled(copyPrefix(place, buffer));
  etcd.change("DeleteRange", layout.everything);
  await time.settled(new Mover(place).fill(await openBackup(Readable.from([bytes]))));
  return header;
}

async function expectRefused(release: Release, text: string): Promise<void> {
  const before = etcd.read(layout.log).kvs;
  expect((await start(release)).failure).toMatchObject({ message: expect.stringContaining(text) });
  expect(etcd.read(layout.log).kvs).toEqual(before);
}

describe.each([false, true])("a wallet on etcd (durable: %s)", (durable) => {
  const release = (version: number, appliesSince?: number): Release => ({ version, appliesSince, durable });

  it("replays each command under its version after kills, and after a backup and a move", async () => {
    await kill(await pay(await start(release(1))));
    const second = await pay(await start(release(2, 1)));
    const balance = await balanceOf(second);
    expect(balance).toMatchObject({ total: 197, versions: [1, 2] });
    await kill(second);
    expect(await moveInAgain()).toMatchObject({ machineKinds: ["own"] });
    const third = await pay(await start(release(3, 1)));
    expect([await balanceOf(third), third.warnings]).toMatchObject([{ total: 294, versions: [1, 2, 3] }, []]);
  });

  it("takes over from running hosts, even without their rules", async () => {
    const old = await pay(await start(release(1, 1)));
    const next = await pay(await start(release(2, 2)));
    expect(old.failure).toMatchObject({ code: "ERR_MACHINE_MODULE" });
    for (const host of [next, await start(release(2, 2))]) {
      expect(await balanceOf(host)).toMatchObject({ total: 197, versions: [1, 2] });
    }
  });

  it.each(["a kill", "a move"])("is refused after %s if it cannot apply the log", async (what) => {
    await kill(await pay(await start(release(2, 1))));
    if (what === "a move") await moveInAgain();
    await expectRefused(release(3, 3), "the stop() of the last host");
    await expectRefused(release(1, 1), "Run version 2 or a later one");
    expect(await balanceOf(await start(release(2, 2)))).toMatchObject({ total: 98 });
  });

  it("is refused if it has dropped old rules without a new version", async () => {
    await kill(await pay(await start(release(1))));
    await kill(await pay(await start(release(2, 1))));
    await expectRefused(release(2, 2), "has commands of version 1");
  });

  it("without appliesSince applies only the commands of its own version", async () => {
    await kill(await pay(await start(release(2))));
    await expectRefused(release(3), "set appliesSince = 2");
    await expectRefused(release(1), "Run version 2 or a later one");
    await moveInAgain();
    await expectRefused(release(3), "set appliesSince = 2");
    expect(await balanceOf(await start(release(3, 2)))).toMatchObject({ total: 98 });
  });

  it("can be rolled back while the new version has accepted no command", async () => {
    await kill(await pay(await start(release(1, 1))));
    await kill(await start(release(2, 1)));
    await kill(await pay(await start(release(1, 1))));
    expect(await balanceOf(await start(release(2, 1)))).toMatchObject({ total: 198, versions: [1, 1] });
  });

  it.each(["a kill", "a move"])("knows the version of a stored log without marks, after %s", async (what) => {
    await time.settled((await pay(await start(release(1)))).stop());
    // The manifests of those releases do not record the version in force.
    const manifest = decodeJson<Manifest>(
      layout.manifest,
      etcd.read({ key: layout.manifest }).kvs[0]?.value ?? Buffer.of(),
    );
    etcd.change("Put", { key: layout.manifest, value: encodeJson({ ...manifest, commandVersion: undefined }) });
    await kill(await pay(await start(release(2), false)));
    if (what === "a move") await moveInAgain();
    await kill(await start(release(3, 1)));
    expect(await balanceOf(await pay(await start(release(3, 1))))).toMatchObject({ total: 294, versions: [1, 2, 3] });
  });
});

it.each(["failing", "missing"] as const)("a %s migration leaves the old hosts running", async (migration) => {
  const old = await pay(await start({ version: 1, durable: true }));
  for (const appliesSince of [undefined, 2]) {
    const { failure } = await start({ version: 2, appliesSince, durable: true, migration });
    expect(failure).toMatchObject({ message: expect.stringMatching(/a bug in the migration|migrate method/) });
    await pay(old);
  }
});

describe.each([undefined, 2])("a migration on etcd with appliesSince = %s", (appliesSince) => {
  const next = { durable: true, version: 2, appliesSince };

  it.each(["a kill", "a stop"])("is in a snapshot after %s, so the next release may drop its step", async (what) => {
    await time.settled((await pay(await start({ durable: true, version: 1 }))).stop());
    const second = await start(next);
    if (what === "a stop") await time.settled(second.stop());
    else await time.pass(1_000).then(() => kill(second));
    const third = await start({ ...next, version: 3, migration: "latest" });
    expect([await balanceOf(third), third.warnings]).toMatchObject([{ total: 99 }, []]);
  });
});

it("a host warns if it repeats a migration that no snapshot has", async () => {
  await time.settled((await pay(await start({ durable: true, version: 1 }))).stop());
  await kill(await start({ durable: true, version: 2, appliesSince: 2 }));
  const { warnings } = await start({ durable: true, version: 3, appliesSince: 2 });
  expect(warnings).toEqual([expect.stringContaining("repeat an earlier release's migration")]);
});
