import { beforeEach, describe, expect, it } from "vitest";
import { seededRandom } from "../../src/base/random.ts";
import { RetryingClient } from "../../src/hosts/etcd.ts";
import { HeadReads } from "../../src/hosts/head-reads.ts";
import { encodeJson, Layout } from "../../src/hosts/layout.ts";
import { LogReader } from "../../src/hosts/log-reader.ts";
import { sweep } from "../../src/hosts/reclaim.ts";
import { CHUNK_BYTES, SnapshotWriter } from "../../src/hosts/snapshot-writer.ts";
import { type PrefixClient, readOutline } from "../../src/hosts/stored-log.ts";
import { Replica } from "../../src/replica/replica.ts";
import { ModelEtcd } from "./model-etcd.ts";
import { VirtualTime } from "./virtual-time.ts";

/*
 * After etcd is restored from a backup, it issues the same revisions again for other changes. These tests write both
 * histories key by key, so that each collision of revisions is exact.
 */

const layout = new Layout("p/");
let time: VirtualTime;
let etcd: ModelEtcd;
let place: PrefixClient;
/** The revision of the first guard. */
let generation: number;

beforeEach(() => {
  time = new VirtualTime();
  etcd = new ModelEtcd(time, seededRandom(1));
  place = { requests: new RetryingClient(etcd.client(), time.clock(), new AbortController().signal), layout };
  putGuard("first");
  generation = etcd.revision;
});

function put(key: string, value: string | Uint8Array = ""): void {
  etcd.change("Put", { key, value: Buffer.from(value) });
}

function putGuard(by: string): void {
  put(layout.guard, encodeJson({ cluster: "c", code: null, former: [], isClosing: false, by }));
}

function putManifest(bytes: number): void {
  put(layout.manifest, encodeJson({ generation, index: 0, term: 0, time: 0, version: 0, chunks: 0, bytes }));
}

const batchOf = (host: string) => layout.batch(generation, host, 1, 0);

function putBatch(host: string): void {
  const key = batchOf(host);
  const success = [{ request_put: { key } }, { request_put: { key: layout.head, value: Buffer.from(key) } }];
  etcd.change("Txn", { success });
}

/** Compacts the history beyond the revision at which any watch would resume. */
function compact(): void {
  for (let count = 0; count < 3; count++) put("elsewhere");
  etcd.change("Compact", { revision: etcd.revision });
}

describe("a reader of the log", () => {
  /** Starts a reader. @returns it, the keys that it delivers, and the errors that it ends with. */
  async function follow() {
    const read: string[] = [];
    const errors: unknown[] = [];
    const reader = new LogReader({
      ...place,
      clock: time.clock(),
      onPut: ({ key }) => read.push(key),
      onHost: () => {},
      onGap: () => {},
      lastApplied: () => 0,
      onLost: (error) => errors.push(error),
    });
    await time.settled(readOutline(place).then((outline) => reader.begin(outline)));
    return { reader, read, errors };
  }

  it("reads what it has missed from the current keys, if the history is the same", async () => {
    putBatch("a");
    putManifest(1);
    const { read, errors } = await follow();
    etcd.breakWatches();
    putBatch("b");
    compact();
    await time.pass(1_000);
    expect({ read, errors }).toEqual({ read: [batchOf("a"), batchOf("b")], errors: [] });
  });

  it.each<[string, string, () => void, () => void]>([
    ["a batch", "a manifest", () => putBatch("b"), () => putManifest(1)],
    ["a guard", "a manifest", () => putGuard("other"), () => putManifest(1)],
    ["another manifest", "a manifest", () => putManifest(2), () => putManifest(1)],
    ["another guard", "a guard", () => putGuard("other"), () => putGuard("second")],
    ["another batch", "a batch", () => putBatch("c"), () => putBatch("b")],
    ["a foreign key", "a guard", () => put("elsewhere"), () => putGuard("second")],
  ])("stops if a compacted history has %s at the revision where it has read %s", async (_new, _old, putNew, putOld) => {
    putBatch("a");
    const backup = etcd.changes;
    putOld();
    const { reader, read, errors } = await follow();
    const before = [...read];
    etcd.restore(backup);
    putNew();
    expect(etcd.revision).toBe(reader.revision);
    putBatch("later");
    compact();
    await time.pass(1_000);
    expect({ read, errors }).toMatchObject({ read: before, errors: [{ code: "ERR_STORAGE_LOST" }] });
  });
});

it("a query stops waiting for a batch that a restore has lost", async () => {
  putBatch("a");
  const [backup, applied] = [etcd.changes, etcd.revision];
  putBatch("b");
  const released: number[] = [];
  const reads = new HeadReads({
    ...place,
    // Its watch never delivers the second batch.
    reader: { head: applied, revision: applied, expect: () => {}, restored: expect.unreachable },
    release: (id) => released.push(id),
    onFailed: (error) => expect.unreachable(String(error)),
  });
  reads.add(1);
  await time.pass(1_000);
  expect(released).toEqual([]);
  etcd.restore(backup);
  reads.add(2);
  await time.pass(1_000);
  expect(released).toEqual([1, 2]);
});

describe("a writer of a snapshot", () => {
  const LEASE = 1n;
  const countChunks = () => etcd.read({ ...layout.chunks(0), count_only: true }).count;
  const hasManifest = () => etcd.read({ key: layout.manifest }).count > 0;

  beforeEach(() => etcd.change("LeaseGrant", { ID: LEASE, TTL: 3_600 }));

  /** Writes a snapshot of three chunks. @param afterFirstChunk runs between two of its requests. */
  function write(believed: number, afterFirstChunk = () => {}): Promise<boolean> {
    const machine = { apply() {}, query() {}, snapshot: () => new Uint8Array(2.5 * CHUNK_BYTES), restore() {} };
    let chunks = 0;
    const writer = new SnapshotWriter({
      ...place,
      clock: time.clock(),
      replica: new Replica("h", machine, { enter() {}, leave() {} }),
      host: "h",
      lease: () => LEASE,
      compacts: false,
      confirm: async () => {},
      onPut: () => {},
      onProgress: () => ++chunks === 1 && afterFirstChunk(),
      warn: expect.unreachable,
    });
    return time.settled(writer.writeClosed(believed, () => true, 0));
  }

  it("publishes its manifest if nothing is restored", async () => {
    expect([await write(generation), hasManifest(), countChunks()]).toEqual([true, true, 3]);
  });

  it("publishes nothing if the backup has its lock, but lacks a chunk", async () => {
    const isWritten = await write(generation, () => {
      etcd.restore(etcd.changes - 1);
      expect([etcd.read({ key: layout.lock }).count, countChunks()]).toEqual([1, 0]);
    });
    expect([isWritten, hasManifest()]).toEqual([false, false]);
  });

  it("does not mistake another host's lock of the same revision for its own", async () => {
    const backup = etcd.changes;
    const lock = () => etcd.read({ key: layout.lock }).kvs[0];
    const isWritten = await write(generation, () => {
      const own = lock();
      etcd.restore(backup);
      while (etcd.revision < (own?.mod_revision ?? 0)) put(layout.lock, "other");
      expect(lock()).toMatchObject({ create_revision: own?.create_revision, mod_revision: own?.mod_revision });
    });
    expect([isWritten, hasManifest(), String(Buffer.from(lock()?.value ?? []))]).toEqual([false, false, "other"]);
  });

  it("writes nothing for a generation that a restore has lost", async () => {
    const backup = etcd.changes;
    putGuard("second");
    const lost = etcd.revision;
    etcd.restore(backup);
    expect([await write(lost), hasManifest(), countChunks()]).toEqual([false, false, 0]);
  });

  it("of a lost generation leaves the chunks that another host is writing", async () => {
    put(layout.lock, "other");
    put(layout.chunk(generation, 0));
    await time.settled(sweep(place, generation + 10));
    expect(countChunks()).toBe(1);
  });
});
