import { beforeEach, describe, expect, it, vi } from "vitest";
import { seededRandom } from "../../../src/base/random.ts";
import { Replica } from "../../../src/cluster/replica/replica.ts";
import { RetryingClient } from "../../../src/services/hosts/connection/etcd.ts";
import { encodeJson, type Guard, Layout, PREFIX_FORMAT } from "../../../src/services/hosts/layout.ts";
import { HeadReads } from "../../../src/services/hosts/log/head-reads.ts";
import { LogReader, type LogReaderOptions } from "../../../src/services/hosts/log/log-reader.ts";
import { type PrefixClient, readOutline } from "../../../src/services/hosts/log/stored-log.ts";
import { sweep } from "../../../src/services/hosts/snapshots/reclaim.ts";
import {
  CHUNK_BYTES,
  SnapshotWriter,
  type SnapshotWriterOptions,
} from "../../../src/services/hosts/snapshots/snapshot-writer.ts";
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

function guardOf(by: string): Guard {
  return { format: PREFIX_FORMAT, cluster: "c", code: null, former: [], isClosing: false, by };
}

function putGuard(by: string): void {
  put(layout.guard, encodeJson(guardOf(by)));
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
  async function follow(options: Partial<LogReaderOptions> = {}) {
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
      warn: () => {},
      ...options,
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

  it("does not take a batch again that a compacted history has at a later revision", async () => {
    const backup = etcd.changes;
    putBatch("a");
    const { read, errors } = await follow();
    etcd.restore(backup);
    put("elsewhere");
    putBatch("a");
    compact();
    await time.pass(1_000);
    expect({ read, errors }).toMatchObject({ read: [batchOf("a")], errors: [{ code: "ERR_STORAGE_LOST" }] });
  });

  it("stops if its keys were deleted and the history is compacted", async () => {
    const { errors } = await follow();
    etcd.breakWatches();
    etcd.change("DeleteRange", layout.everything);
    compact();
    await time.pass(1_000);
    expect(errors).toMatchObject([{ code: "ERR_STORAGE_LOST" }]);
  });

  it("starts over if a manifest is written while it reads what it has missed", async () => {
    const { read, errors } = await follow();
    etcd.breakWatches();
    putBatch("a");
    compact();
    const call = place.requests.call.bind(place.requests);
    place.requests.call = (name, request, isLarge) => {
      if ("limit" in request && etcd.read({ key: layout.manifest }).count === 0) putManifest(1);
      return call(name, request, isLarge);
    };
    await time.pass(1_000);
    expect({ read, errors }).toEqual({ read: [batchOf("a"), layout.manifest], errors: [] });
  });

  it("reads the current keys while no watch delivers, and detects a restore that way too", async () => {
    vi.spyOn(place.requests.etcd, "watch").mockReturnValue(() => {});
    const { reader, read, errors } = await follow();
    const backup = etcd.changes;
    putBatch("a");
    reader.expect("head", etcd.revision);
    await time.pass(5_000);
    expect({ read, errors }).toEqual({ read: [batchOf("a")], errors: [] });
    reader.expect("head", etcd.revision + 1);
    etcd.restore(backup);
    await time.pass(5_000);
    expect(errors).toMatchObject([{ code: "ERR_STORAGE_LOST" }]);
  });

  it("reports once that this host's own batch cannot be applied, and takes no other", async () => {
    const failure = new Error("unreadable");
    const onPut = vi.fn(() => {
      throw failure;
    });
    const { reader, errors } = await follow({ onPut });
    putBatch("a");
    reader.put(etcd.read({ key: batchOf("a") }).kvs[0] ?? expect.unreachable(), undefined);
    putBatch("b");
    await time.pass(1_000);
    reader.restored();
    expect([errors, onPut.mock.calls.length]).toEqual([[failure], 1]);
  });

  it("drops the rest of a watch's response once it is ended", async () => {
    const onPut = vi.fn((): void => reader.end());
    const { reader } = await follow({ onPut });
    putBatch("a");
    putBatch("b");
    await time.pass(1_000);
    expect(onPut).toHaveBeenCalledOnce();
  });

  describe("whose last batch a snapshot of the same index has replaced", () => {
    function beginGeneration(): void {
      putGuard("second");
      generation = etcd.revision;
    }

    function completeSnapshot(): void {
      putManifest(1);
      etcd.change("DeleteRange", layout.batches(0, generation));
    }

    /** The reader sees the steps of `seen`. It misses those of `missed`, and a batch after them. */
    async function miss(seen: readonly (() => void)[], missed: readonly (() => void)[]) {
      putBatch("a");
      const { read, errors } = await follow();
      for (const step of seen) step();
      await time.pass(1_000);
      read.length = 0;
      etcd.breakWatches();
      for (const step of missed) step();
      putBatch("b");
      compact();
      await time.pass(1_000);
      return { read, errors };
    }

    it("goes on if it knows the guard", async () => {
      const outcome = await miss([beginGeneration], [completeSnapshot]);
      expect(outcome).toEqual({ read: [layout.manifest, batchOf("b")], errors: [] });
    });

    it("goes on if it knows the manifest", async () => {
      const outcome = await miss([beginGeneration, completeSnapshot], [beginGeneration]);
      expect(outcome).toEqual({ read: [layout.guard, batchOf("b")], errors: [] });
    });

    it("reloads if it knows neither, since the snapshot may be of another history", async () => {
      const outcome = await miss([], [beginGeneration, completeSnapshot]);
      expect(outcome).toMatchObject({ read: [], errors: [{ code: "ERR_COMPACTED" }] });
    });

    it("stops if a history with the same guard and manifest lacks that batch", async () => {
      putBatch("a");
      const backup = etcd.changes;
      putBatch("b");
      beginGeneration();
      completeSnapshot();
      const { read, errors } = await follow();
      etcd.restore(backup);
      put("elsewhere");
      beginGeneration();
      completeSnapshot();
      beginGeneration();
      compact();
      await time.pass(1_000);
      expect({ read, errors }).toMatchObject({ read: [], errors: [{ code: "ERR_STORAGE_LOST" }] });
    });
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
    reader: { head: applied, expect: () => {}, restored: expect.unreachable },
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

  /** A writer of snapshots of three chunks. */
  function writerOf(options: Partial<SnapshotWriterOptions> = {}): SnapshotWriter {
    const machine = { apply() {}, query() {}, snapshot: () => new Uint8Array(2.5 * CHUNK_BYTES), restore() {} };
    return new SnapshotWriter({
      ...place,
      clock: time.clock(),
      replica: new Replica("h", machine, { enter() {}, leave() {} }),
      batches: () => 0,
      host: "h",
      lease: () => LEASE,
      renewLease: async () => {},
      onLeaseNotFound: () => {},
      compacts: false,
      confirm: async () => {},
      onPut: () => {},
      onProgress: () => {},
      warn: expect.unreachable,
      ...options,
    });
  }

  /** Writes a snapshot. @param afterFirstChunk runs between two of its requests. */
  function write(believed: number, afterFirstChunk = () => {}): Promise<boolean> {
    let chunks = 0;
    const writer = writerOf({ onProgress: () => ++chunks === 1 && afterFirstChunk() });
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

  const expire = () => etcd.change("LeaseRevoke", { ID: LEASE });

  it("reports no snapshot if its lease expires after the last chunk", async () => {
    const writer = writerOf({ confirm: async () => expire() });
    const isWritten = await time.settled(writer.writeClosed(generation, () => true, 0));
    expect([isWritten, hasManifest(), countChunks()]).toEqual([false, false, 3]);
  });

  it("writes nothing, and does not fail, if its lease has expired", async () => {
    expire();
    expect([await write(generation), countChunks()]).toEqual([false, 0]);
  });

  it.each([
    ["its lease expires", expire],
    ["its keys are deleted", () => etcd.change("DeleteRange", layout.everything)],
  ])("does not wait for a new generation if %s once it has the lock", async (_, change) => {
    // The guard of its previous snapshot must not pass for the new one.
    putGuard("h");
    const writing = writerOf().write(guardOf("h"), etcd.revision, 0);
    await time.until(() => etcd.read({ key: layout.lock }).count > 0, 1_000, "the lock");
    change();
    expect([await time.settled(writing), countChunks()]).toEqual([false, 0]);
  });

  it("does not share its lock with a second attempt of its own", async () => {
    const writer = writerOf();
    const attempts = [1, 2].map(() => writer.writeClosed(generation, () => true, 0));
    expect(await time.settled(Promise.all(attempts))).toEqual([true, false]);
    expect(etcd.read(layout.chunks(0)).kvs.map(({ version }) => version)).toEqual([1, 1, 1]);
  });

  it("of a lost generation leaves the chunks that another host is writing", async () => {
    put(layout.lock, "other");
    put(layout.chunk(generation, 0));
    await time.settled(sweep(place, generation + 10));
    expect(countChunks()).toBe(1);
  });
});
