import { buffer } from "node:stream/consumers";
import { beforeEach, describe, expect, it } from "vitest";
import { seededRandom } from "../../../src/base/random.ts";
import { RetryingClient } from "../../../src/services/hosts/connection/etcd.ts";
import { Layout, PREFIX_FORMAT } from "../../../src/services/hosts/layout.ts";
import { copyPrefix } from "../../../src/services/hosts/moving/live-backup.ts";
import { ModelEtcd } from "./model-etcd.ts";
import { PREFIX, SimHost } from "./sim-host.ts";
import { VirtualTime } from "./virtual-time.ts";

const layout = new Layout(PREFIX);
/** The formats of the guards that earlier builds write and read. */
const EARLIER = [1, 2, 3, 4, 5];

let time: VirtualTime;
let etcd: ModelEtcd;
let started = 0;

beforeEach(() => {
  time = new VirtualTime();
  etcd = new ModelEtcd(time, seededRandom(1));
});

/** Starts a host of a sum. @param canRestore false if its `restore` throws. */
async function start(version: number, canRestore = true): Promise<SimHost> {
  const spare = () => {
    let total = 0;
    return {
      version,
      apply: (amount: unknown) => (total += amount as number),
      query: () => total,
      snapshot: () => Buffer.from(String(total)),
      restore(chunks: Iterable<Uint8Array>) {
        if (!canRestore) throw new Error("a bad deploy");
        total = Number(Buffer.concat([...chunks]));
      },
    };
  };
  const host = new SimHost(`h${++started}`, etcd, time, { machine: spare(), spare, kinds: ["own"] });
  await time.until(() => host.isUp || host.failure !== undefined, 200_000, "a start");
  return host;
}

const add = (host: SimHost, amount: number) => time.settled(host.propose(amount));
const jsonAt = (key: string) => JSON.parse(Buffer.from(etcd.read({ key }).kvs[0]?.value ?? []).toString());
const put = (key: string, value: object) => etcd.change("Put", { key, value: Buffer.from(JSON.stringify(value)) });
const stored = () => [layout.log, layout.chunks(0)].map((range) => etcd.read(range).kvs);
const batchFormats = () => etcd.read(layout.batches()).kvs.map(({ value }) => Buffer.from(value).readUint32LE(0));

/** Leaves a snapshot of the total 5 as an earlier build does, and with `hasLog` a command that adds 2. */
async function writeEarlier(format: number, hasLog: boolean, guard: object = {}): Promise<void> {
  const first = await start(1);
  await add(first, 5);
  await time.settled(first.stop());
  if (hasLog) {
    const second = await start(1);
    await add(second, 2);
    second.kill();
  }
  for (const { key, value } of etcd.read(layout.batches()).kvs) {
    etcd.change("Put", { key, value: Buffer.from(value).fill(format < 4 ? 1 : format, 0, 1) });
    etcd.change("Put", { key: layout.head, value: Buffer.from(key) });
  }
  const { commandVersion: _, batches, ...manifest } = jsonAt(layout.manifest);
  put(layout.manifest, { ...manifest, format: format < 4 ? 1 : format, batches: batches + batchFormats().length });
  put(layout.guard, { ...jsonAt(layout.guard), codeHash: undefined, format, ...guard });
}

it("a host writes nothing in a format that an earlier build reads", async () => {
  await writeEarlier(1, false);
  const host = await start(1);
  await add(host, 1);
  expect(batchFormats()).toEqual([PREFIX_FORMAT]);
  await time.settled(host.stop());
  expect([jsonAt(layout.guard).format, jsonAt(layout.manifest).format]).toEqual([PREFIX_FORMAT, PREFIX_FORMAT]);
  expect(EARLIER).not.toContain(PREFIX_FORMAT);
});

describe.each(EARLIER)("a prefix of format %i", (format) => {
  it("is raised once the key of its killed host has expired", async () => {
    await writeEarlier(format, true);
    expect(etcd.read(layout.hosts).count).toBe(1);
    const host = await start(1);
    expect([jsonAt(layout.guard).format, etcd.read(layout.hosts).count]).toEqual([PREFIX_FORMAT, 1]);
    expect(await add(host, 1)).toEqual({ result: 8 });
  });

  it("is raised by a takeover", async () => {
    await writeEarlier(format, false);
    const host = await start(2);
    expect(jsonAt(layout.guard).format).toBe(PREFIX_FORMAT);
    expect(await add(host, 1)).toEqual({ result: 6 });
  });

  it.each([1, 2])("is refused to version %i of the machine while its hosts are up", async (version) => {
    await writeEarlier(format, true);
    put(layout.host("old"), { host: "old", marks: [] });
    const before = stored();
    expect((await start(version)).failure).toMatchObject({
      code: "ERR_INVALID_OPTION",
      message: expect.stringContaining(`"${PREFIX}" is in use by an earlier version of flotilla with format ${format}`),
    });
    expect(stored()).toEqual(before);
  });
});

it.each([
  ["cannot load the state", 1, false, "a bad deploy"],
  ["is new, and cannot load the state", 2, false, "a bad deploy"],
  ["is new, and may not apply the log", 2, true, "Start the previous release"],
])("an earlier format is unchanged by a machine that %s", async (_, version, hasLog, refusal) => {
  await writeEarlier(1, hasLog);
  const before = stored();
  const { failure } = await start(version, hasLog);
  expect(failure).toMatchObject({ message: expect.stringContaining(refusal) });
  expect(stored()).toEqual(before);
});

it("a refused start that reopens a closed log keeps its format", async () => {
  await writeEarlier(1, true, { isClosing: true });
  expect((await start(2)).failure).toMatchObject({ code: "ERR_MACHINE_MODULE" });
  expect(jsonAt(layout.guard)).toMatchObject({ format: 1, isClosing: false });
});

it("a backup reads an earlier format beside its hosts, and changes nothing", async () => {
  await writeEarlier(1, true);
  const before = stored();
  const requests = new RetryingClient(etcd.client(), time.clock(), new AbortController().signal);
  const [{ state, lastIndex }] = await time.settled(copyPrefix({ requests, layout }, buffer));
  expect(lastIndex).toBeGreaterThan(state?.index ?? Number.POSITIVE_INFINITY);
  expect(stored()).toEqual(before);
});

it("a running host stops at a guard of a later format, and writes nothing under it", async () => {
  const host = await start(1);
  put(layout.guard, { ...jsonAt(layout.guard), format: PREFIX_FORMAT + 1 });
  const before = stored();
  void host.propose(1);
  await time.pass(10_000);
  expect(host.failure).toMatchObject({ code: "ERR_STORAGE_LOST", message: expect.stringContaining("cannot read") });
  expect(stored()).toEqual(before);
});
