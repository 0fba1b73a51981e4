import { Readable } from "node:stream";
import { buffer } from "node:stream/consumers";
import { beforeEach, describe, expect, it } from "vitest";
import { seededRandom } from "../../../src/base/random.ts";
import { RetryingClient } from "../../../src/services/hosts/connection/etcd.ts";
import { decodeJson, encodeJson, type Guard, Layout, type Manifest } from "../../../src/services/hosts/layout.ts";
import type { PrefixClient } from "../../../src/services/hosts/log/stored-log.ts";
import { copyPrefix } from "../../../src/services/hosts/moving/live-backup.ts";
import { Mover } from "../../../src/services/hosts/moving/move-in.ts";
import { openBackup } from "../../../src/storage/backup/read-backup.ts";
import { ModelEtcd } from "./model-etcd.ts";
import { PREFIX, SimHost, type SimHostOptions } from "./sim-host.ts";
import { VirtualTime } from "./virtual-time.ts";

const layout = new Layout(PREFIX);

let time: VirtualTime;
let etcd: ModelEtcd;
let place: PrefixClient;
let started: number;

beforeEach(() => {
  time = new VirtualTime();
  etcd = new ModelEtcd(time, seededRandom(1));
  place = { requests: new RetryingClient(etcd.client(), time.clock(), new AbortController().signal), layout };
  started = 0;
});

/** The options for a sum of this version, whose `restore` throws for a total of `limit` or more. */
function sum(version: number, limit = Number.POSITIVE_INFINITY): SimHostOptions {
  const spare = () => {
    let total = 0;
    return {
      version,
      appliesSince: 1,
      apply: (amount: unknown) => (total += amount as number),
      query: () => total,
      snapshot: () => Buffer.from(String(total)),
      restore(chunks: Iterable<Uint8Array>) {
        total = Number(Buffer.concat([...chunks]));
        if (total >= limit) throw new Error("a bad deploy");
      },
    };
  };
  return { machine: spare(), spare, kinds: ["own"], minLogBytes: 1 << 20 };
}

const launch = (options?: SimHostOptions) => new SimHost(`h${++started}`, etcd, time, options);
const hasStarted = (host: SimHost) => host.isUp || host.failure !== undefined;

async function start(options?: SimHostOptions): Promise<SimHost> {
  const host = launch(options);
  await time.until(() => hasStarted(host), 200_000, "a start");
  return host;
}

const add = (host: SimHost, amount: number) => time.settled(host.propose(amount));
const total = (host: SimHost) => time.settled(host.query(null));

async function withTotal(amount: number): Promise<SimHost> {
  const host = await start(sum(1));
  await add(host, amount);
  return host;
}

async function kill(host: SimHost): Promise<void> {
  host.kill();
  await time.pass(15_000);
}

const read = <Value extends Guard | Manifest>(key: string) =>
  decodeJson<Value>(key, etcd.read({ key }).kvs[0]?.value ?? Buffer.of());

/** Removes a field that earlier versions did not write. */
function forget(key: string, field: "kinds" | "batches"): void {
  etcd.change("Put", { key, value: encodeJson({ ...read<Guard>(key), [field]: undefined }) });
}

/** Replaces the prefix with a move of its backup. */
async function moveInAgain(): Promise<void> {
  const [, bytes] = await time.settled(copyPrefix(place, buffer));
  etcd.change("DeleteRange", layout.everything);
  await time.settled(new Mover(place).fill(await openBackup(Readable.from([bytes]))));
}

describe("another kind of state machine", () => {
  const refusal = {
    code: "ERR_MACHINE_MODULE",
    message: expect.stringContaining("another state machine: a state machine of your own, not the key-value map"),
  };
  async function expectRefused(): Promise<void> {
    const before = etcd.read(layout.log).kvs;
    for (const version of [0, 1, 2])
      expect((await start({ code: { version, hash: "" } })).failure).toMatchObject(refusal);
    expect(etcd.read(layout.log).kvs).toEqual(before);
  }

  it("is refused beside hosts, even before their first command", async () => {
    const host = await start(sum(1));
    await expectRefused();
    expect(await add(host, 5)).toEqual({ result: 5 });
  });

  it.each(["stopped", "killed"])("is refused after the hosts were %s, also after a backup and a move", async (how) => {
    const host = await withTotal(5);
    await (how === "killed" ? kill(host) : time.settled(host.stop()));
    await expectRefused();
    await moveInAgain();
    await expectRefused();
    expect(await total(await start(sum(1)))).toEqual({ result: 5 });
  });

  it("is refused by the commands of a prefix without a record, which gets none", async () => {
    const host = await withTotal(5);
    forget(layout.guard, "kinds");
    await expectRefused();
    expect(await total(await start(sum(2)))).toEqual({ result: 5 });
    expect([read<Guard>(layout.guard).kinds, host.isUp]).toEqual([undefined, true]);
  });

  it.each([0, 1, 2])("of version %i may have a prefix without data or hosts", async (version) => {
    await time.settled((await start(sum(1))).stop());
    expect((await start({ code: { version, hash: "" } })).failure).toBeUndefined();
    expect(read<Guard>(layout.guard).kinds).toEqual(["map"]);
  });
});

describe("a new version that cannot load the state", () => {
  const badDeploy = { code: "ERR_MACHINE_THREW", message: expect.stringContaining("a bad deploy") };

  it.each(["no snapshot", "an older snapshot that it can load"])("costs no command, with %s", async (what) => {
    if (what !== "no snapshot") await time.settled((await withTotal(1)).stop());
    const old = await withTotal(100);
    const next = launch(sum(2, 100));
    while (!hasStarted(next)) expect(await add(old, 1)).toHaveProperty("result");
    expect(next.failure).toMatchObject(badDeploy);
    expect(await add(old, 1)).toHaveProperty("result");
    expect(await total(await start(sum(1)))).toEqual(await total(old));
  });

  it("reopens the log if only the final snapshot fails", async () => {
    const old = await withTotal(1);
    const next = launch(sum(2, 100));
    await time.until(() => etcd.read({ key: layout.manifest }).count > 0, 10_000, "the first snapshot");
    await add(old, 100);
    await time.until(() => hasStarted(next), 10_000, "the start");
    expect(next.failure).toMatchObject(badDeploy);
    await time.pass(100);
    expect(await add(old, 1)).toEqual({ result: 102 });
  });

  it.each(["a stop", "a move"])("does not keep the old version from starting after %s", async (what) => {
    await time.settled((await withTotal(100)).stop());
    if (what === "a move") {
      await kill(await withTotal(0));
      await moveInAgain();
    }
    const before = etcd.read(layout.everything).kvs;
    expect((await start(sum(2, 100))).failure).toMatchObject(badDeploy);
    expect(etcd.read(layout.everything).kvs).toEqual(before);
    expect(await total(await start(sum(1)))).toEqual({ result: 100 });
  });
});

it("a new version takes over from a busy host with every acknowledged command", async () => {
  const old = await withTotal(1);
  const next = launch(sum(2));
  let acknowledged = 1;
  while ("result" in (await add(old, 1))) acknowledged++;
  expect(await total(next)).toEqual({ result: acknowledged });
});

describe("a start after etcd has compacted its history", () => {
  beforeEach(async () => {
    await time.settled((await withTotal(1)).stop());
    const host = await withTotal(2);
    for (const amount of [3, 4]) await add(host, amount);
    await kill(host);
    etcd.change("Compact", { revision: etcd.revision });
  });

  it("finds the log complete", async () => {
    const host = await start(sum(1));
    expect([await total(host), host.warnings]).toEqual([{ result: 10 }, []]);
  });

  it.each([0, 1, 2])("is refused if batch %i is missing, as a backup is", async (number) => {
    etcd.change("DeleteRange", { key: etcd.read(layout.batches()).kvs[number]?.key ?? "" });
    expect((await start(sum(1))).failure).toMatchObject({ code: "ERR_STORAGE_LOST" });
    await expect(time.settled(copyPrefix(place, buffer))).rejects.toThrow("a part of the log in etcd is missing");
  });

  it("warns if the snapshot does not count the batches", async () => {
    forget(layout.manifest, "batches");
    expect((await start(sum(1))).warnings).toEqual([expect.stringContaining("cannot check that no batch")]);
  });
});
