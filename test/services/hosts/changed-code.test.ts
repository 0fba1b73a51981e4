import { Readable } from "node:stream";
import { buffer } from "node:stream/consumers";
import { beforeEach, expect, it } from "vitest";
import { seededRandom } from "../../../src/base/random.ts";
import { withCode } from "../../../src/machine/release/code-hash.ts";
import { RetryingClient } from "../../../src/services/hosts/connection/etcd.ts";
import { Layout } from "../../../src/services/hosts/layout.ts";
import { copyPrefix } from "../../../src/services/hosts/moving/live-backup.ts";
import { Mover } from "../../../src/services/hosts/moving/move-in.ts";
import { openBackup } from "../../../src/storage/backup/read-backup.ts";
import { ModelEtcd } from "./model-etcd.ts";
import { PREFIX, SimHost } from "./sim-host.ts";
import { VirtualTime } from "./virtual-time.ts";

const layout = new Layout(PREFIX);
const REFUSED = { code: "ERR_MACHINE_MODULE", message: expect.stringContaining("checkReplay: false") };
const REPLACED = { code: "ERR_MACHINE_MODULE", message: expect.stringContaining("has taken over") };

interface Release {
  /** Stands for the hash of the file and the options. */
  readonly code: string;
  readonly fee?: number;
  readonly version?: number;
  readonly appliesSince?: number;
  readonly checksCode?: boolean;
  readonly snapshotThrows?: boolean;
}
const OLD: Release = { code: "a-a" };
const NEW: Release = { code: "b-a", fee: 1 };

let time: VirtualTime;
let etcd: ModelEtcd;
let started = 0;

beforeEach(() => {
  time = new VirtualTime();
  etcd = new ModelEtcd(time, seededRandom(1));
});

/** Starts a wallet whose commands have no result, so that hosts cannot notice a difference by comparing those. */
async function start({ code, fee = 0, version = 1, appliesSince = version, ...release }: Release): Promise<SimHost> {
  const spare = () => {
    let total = 0;
    const machine = {
      version,
      appliesSince,
      apply(cents: unknown) {
        total += (cents as number) - fee;
      },
      query: () => total,
      snapshot() {
        if (release.snapshotThrows) throw new Error("no snapshot");
        return Buffer.from(String(total));
      },
      restore(chunks: Iterable<Uint8Array>) {
        total = Number(Buffer.concat([...chunks]));
      },
    };
    return withCode(machine, code);
  };
  const { checksCode = true } = release;
  const options = { machine: spare(), spare, kinds: ["own"], minLogBytes: 1 << 20, checksCode } as const;
  const host = new SimHost(`h${++started}`, etcd, time, options);
  await time.until(() => host.isUp || host.failure !== undefined, 200_000, "a start");
  return host;
}

async function pay(host: SimHost): Promise<SimHost> {
  expect(host.failure).toBeUndefined();
  expect(await time.settled(host.propose(100))).toHaveProperty("result");
  return host;
}

async function expectTotal(host: SimHost, total: number): Promise<SimHost> {
  expect(host.failure).toBeUndefined();
  expect(await time.settled(host.query(null))).toEqual({ result: total });
  return host;
}

async function expectRefused(release: Release): Promise<void> {
  const before = etcd.read(layout.log).kvs;
  expect((await start(release)).failure).toMatchObject(REFUSED);
  expect(etcd.read(layout.log).kvs).toEqual(before);
}

async function moveInAgain(): Promise<void> {
  const place = { requests: new RetryingClient(etcd.client(), time.clock(), new AbortController().signal), layout };
  const [, bytes] = await time.settled(copyPrefix(place, buffer));
  etcd.change("DeleteRange", layout.everything);
  await time.settled(new Mover(place).fill(await openBackup(Readable.from([bytes]))));
}

it.each(["b-a", "a-b"])(
  "the code %s is refused after a kill, and starts after a stop of the old code",
  async (code) => {
    (await pay(await start(OLD))).kill();
    await expectRefused({ ...NEW, code });
    await time.settled((await start(OLD)).stop());
    await expectTotal(await pay(await start({ ...NEW, code })), 199);
  },
);

it("commands after a snapshot have the code that its manifest records, also after a move", async () => {
  await time.settled((await pay(await start(OLD))).stop());
  (await pay(await start(OLD))).kill();
  await expectRefused(NEW);
  await moveInAgain();
  await expectRefused(NEW);
  await expectTotal(await start(OLD), 200);
});

it("other code is refused after a stop whose snapshot has failed", async () => {
  await time.settled((await pay(await start({ ...OLD, snapshotThrows: true }))).stop());
  await expectRefused({ code: "fixed-a" });
  await expectTotal(await start({ code: "fixed-a", checksCode: false }), 100);
});

it("a higher version that keeps appliesSince starts after a kill", async () => {
  (await pay(await start(OLD))).kill();
  await time.pass(15_000);
  await expectTotal(await start({ code: "b-a", version: 2, appliesSince: 1 }), 100);
});

it("one start without the check accepts the old commands for its code alone, even if it is killed at once", async () => {
  (await pay(await start(OLD))).kill();
  (await start({ ...NEW, checksCode: false })).kill();
  await expectRefused({ code: "c-a" });
  (await expectTotal(await start(NEW), 99)).kill();
  await moveInAgain();
  (await expectTotal(await pay(await start(NEW)), 198)).kill();
  await expectRefused(OLD);
});

it("an acceptance does not cover later commands, until it is repeated", async () => {
  (await pay(await start(OLD))).kill();
  (await start({ ...NEW, checksCode: false })).kill();
  (await pay(await start(OLD))).kill();
  await expectRefused(NEW);
  (await start({ ...NEW, checksCode: false })).kill();
  await expectTotal(await start(NEW), 198);
});

it("other code is refused beside a host that has commands in the log, and a higher version is not", async () => {
  const old = await pay(await start(OLD));
  await expectRefused(NEW);
  await expectTotal(await pay(old), 200);
  await expectTotal(await start({ ...NEW, version: 2 }), 200);
});

it("other code that has nothing to replay stops the running hosts", async () => {
  await time.settled((await pay(await start(OLD))).stop());
  const old = await start(OLD);
  await expectTotal(await pay(await start(NEW)), 199);
  expect(old.failure).toMatchObject(REPLACED);
});

it("a start without the check stops busy hosts of other code, and accepts all that they have logged", async () => {
  const old = await pay(await start({ ...OLD, checksCode: false }));
  void (async () => {
    while (old.failure === undefined) await old.propose(100);
  })();
  const first = await start({ ...NEW, checksCode: false });
  expect(old.failure).toMatchObject(REPLACED);
  const { result } = (await time.settled(first.query(null))) as { result: number };
  await expectTotal(await start(NEW), result);
  expect(first.failure).toBeUndefined();
});

it("a refused start leaves a prefix of the previous format as it is", async () => {
  (await pay(await start(OLD))).kill();
  const guard = JSON.parse(Buffer.from(etcd.read({ key: layout.guard }).kvs[0]?.value ?? []).toString());
  const value = Buffer.from(JSON.stringify({ ...guard, format: 4, codeHash: undefined }));
  etcd.change("Put", { key: layout.guard, value });
  await expectRefused(NEW);
  await expectTotal(await start(OLD), 100);
});
