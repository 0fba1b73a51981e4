import { buffer } from "node:stream/consumers";
import { beforeEach, describe, expect, it } from "vitest";
import { seededRandom } from "../../../src/base/random.ts";
import type { StateMachine } from "../../../src/machine/state-machine.ts";
import { RetryingClient } from "../../../src/services/hosts/connection/etcd.ts";
import { decodeJson, encodeJson, Layout, type Manifest } from "../../../src/services/hosts/layout.ts";
import { copyPrefix } from "../../../src/services/hosts/moving/live-backup.ts";
import { ModelEtcd } from "./model-etcd.ts";
import { PREFIX, SimHost } from "./sim-host.ts";
import { VirtualTime } from "./virtual-time.ts";

const layout = new Layout(PREFIX);
const SKIPPED = [expect.stringContaining("has skipped changes")];
const MISSING = { code: "ERR_STORAGE_LOST", message: "a part of the log in etcd is missing" };
const isBatch = (key: string) => key.startsWith(`${layout.log.key}0`);
const isBatchOrHead = (key: string) => isBatch(key) || key === layout.head;

let time: VirtualTime;
let etcd: ModelEtcd;
let host: SimHost;
let other: SimHost;

beforeEach(async () => {
  time = new VirtualTime();
  etcd = new ModelEtcd(time, seededRandom(1));
  host = await start("host");
  other = await start("other");
  await append(host, "a");
  await time.pass(100);
});

async function start(name: string, version = 0): Promise<SimHost> {
  const started = new SimHost(name, etcd, time, { minLogBytes: 1e6, code: { version, hash: "" } });
  await time.until(() => started.isUp || started.failure !== undefined, 30_000, "a start");
  return started;
}

const append = (to: SimHost, value: string) => time.settled(to.propose({ op: "append", key: "text", value }));
const stored = (key: string) => etcd.read({ key }).kvs[0] ?? expect.unreachable();
const manifest = () => decodeJson<Manifest>(layout.manifest, stored(layout.manifest).value);
const compact = () => etcd.change("Compact", { revision: etcd.revision });
const putAgain = (key: string) => etcd.change("Put", { key, value: stored(key).value });

async function textOf(from: SimHost, consistency?: "local"): Promise<unknown> {
  const outcome = await time.settled(from.query({ op: "get", key: "text" }, consistency));
  return "result" in outcome ? outcome.result : outcome;
}

async function snapshot(by: SimHost): Promise<void> {
  await by.replica.purgeStep({ step: "snapshot", position: etcd.revision });
  await time.pass(1_500);
}

/** The watch of `host` leaves out these keys during `act`. */
async function skipping(keys: (key: string) => boolean, act: () => unknown): Promise<void> {
  host.skips = keys;
  await act();
  await time.pass(100);
  host.skips = () => false;
}

function deleteBatch(at: number): void {
  const batches = etcd.read(layout.batches()).kvs.toSorted((one, next) => one.mod_revision - next.mod_revision);
  etcd.change("DeleteRange", { key: batches.at(at)?.key ?? expect.unreachable() });
}

describe("a host whose watch skips", () => {
  it.each([
    ["a transaction", isBatchOrHead, "b"],
    ["several transactions", isBatchOrHead, "bcd"],
    ["a batch without its head", isBatch, "b"],
    ["a head without its batch", (key: string) => key === layout.head, "b"],
  ])("%s reads the keys before it applies the next batch", async (_, keys, letters) => {
    await skipping(keys, async () => {
      for (const letter of letters) await append(other, letter);
    });
    compact();
    await append(host, "z");
    expect([await textOf(host, "local"), host.warnings, other.warnings]).toEqual([`a${letters}z`, SKIPPED, []]);
  });

  it("the last batch applies it without a call", async () => {
    await skipping(isBatchOrHead, () => append(other, "b"));
    putAgain(layout.host("other"));
    await time.pass(4_000);
    expect([await textOf(host, "local"), host.warnings]).toEqual(["ab", SKIPPED]);
  });

  it("everything but progress notifications still answers linearizably", async () => {
    host.skips = () => true;
    await append(other, "b");
    for (let second = 0; second < 100; second++) time.after(second * 1_000, () => putAgain(layout.host("other")));
    expect(await textOf(host)).toBe("ab");
  });

  it.each(["guard", "manifest"] as const)("the batch before a %s answers linearizably", async (key) => {
    await snapshot(other);
    await skipping(isBatchOrHead, () => append(other, "b"));
    putAgain(layout[key]);
    await time.pass(100);
    expect([await textOf(host), host.warnings]).toEqual(["ab", SKIPPED]);
  });

  it("its own batch before a guard does not write it again", async () => {
    await skipping(isBatchOrHead, async () => {
      await append(other, "b");
      void host.propose({ op: "append", key: "text", value: "c" });
    });
    putAgain(layout.guard);
    await time.pass(1_000);
    expect([await textOf(host), await textOf(other)]).toEqual(["abc", "abc"]);
  });

  it("the batch before its own snapshot includes it", async () => {
    await skipping(isBatchOrHead, () => append(other, "b"));
    other.kill();
    await snapshot(host);
    expect([manifest().index, await textOf(await start("later"))]).toEqual([2, "ab"]);
  });

  it("a batch that a snapshot has deleted reloads", async () => {
    await skipping(
      () => true,
      () => append(other, "b").then(() => snapshot(other)),
    );
    await append(other, "c");
    await time.pass(500);
    expect(host).toMatchObject({ failure: { code: "ERR_COMPACTED" }, warnings: SKIPPED });
  });

  it.each(["guard", "manifest"] as const)("a %s learns of the snapshot, and goes on", async (name) => {
    await skipping(
      (key) => key === layout[name],
      () => snapshot(other),
    );
    await append(other, "b");
    await append(host, "c");
    await time.pass(4_000);
    expect(await host.replica.purgeStep({ step: "snapshot", position: 0 })).toEqual({ step: "compact" });
    expect([await textOf(host), host.warnings]).toEqual(["abc", SKIPPED]);
  });

  it("the guards of a deploy hands over, and applies nothing of the newer code", async () => {
    await time.settled(other.stop());
    host.skips = (key) => key === layout.guard;
    await append(await start("newer", 1), "b");
    await time.pass(500);
    expect(host.failure).toMatchObject({ code: "ERR_MACHINE_MODULE" });
    expect((host.machine as StateMachine).query({ op: "get", key: "text" })).toBe("a");
  });
});

describe.each([-3, -2, -1])("keys that lack batch %i", (at) => {
  async function write(): Promise<void> {
    for (const letter of "bcd") await append(other, letter);
    deleteBatch(at);
  }

  it.each([false, true])("are neither loaded nor backed up (after a snapshot: %s)", async (hasSnapshot) => {
    if (hasSnapshot) await snapshot(other);
    await write();
    expect((await start("later")).failure).toMatchObject(MISSING);
    const requests = new RetryingClient(etcd.client(), time.clock(), new AbortController().signal);
    await expect(time.settled(copyPrefix({ requests, layout }, buffer))).rejects.toMatchObject(MISSING);
  });

  it("do not fill a gap", async () => {
    await skipping(isBatchOrHead, write);
    compact();
    etcd.breakWatches();
    await time.pass(1_000);
    expect(host.failure).toMatchObject(MISSING);
  });
});

describe("among hosts whose batches differ", () => {
  it("the one that lacks a batch reloads, and publishes no snapshot", async () => {
    await snapshot(other);
    for (const letter of "bc") await append(other, letter);
    await time.pass(100);
    // Once the revision of an earlier version's snapshot is compacted, only the other hosts know of this batch.
    const { batches, ...uncounted } = manifest();
    etcd.change("Put", { key: layout.manifest, value: encodeJson(uncounted) });
    deleteBatch(0);
    compact();
    const later = await start("later");
    await snapshot(later);
    await time.pass(15_000);
    expect(later.failure).toMatchObject({ code: "ERR_STORAGE_LOST", message: expect.stringContaining("lacks a part") });
    expect(host.warnings).toEqual([expect.stringContaining("the host later has applied other commands")]);
    expect([manifest().index, await textOf(await start("last"))]).toEqual([3, "abc"]);
  });

  it.each([
    ["runs on", () => time.pass(5_000)],
    ["stops", () => time.settled(host.stop())],
  ])("one that %s replaces a snapshot that lacks entries", async (_, act) => {
    await snapshot(other);
    await time.settled(other.stop());
    etcd.change("Put", { key: layout.manifest, value: encodeJson({ ...manifest(), index: 0 }) });
    await time.until(() => host.warnings.length > 0, 1_000, "a warning");
    await act();
    expect([manifest().index, host.warnings]).toEqual([1, [expect.stringContaining("snapshot that lacks commands")]]);
  });
});
