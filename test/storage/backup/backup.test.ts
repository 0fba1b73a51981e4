import { describe, expect, it, onTestFinished } from "vitest";
import { RaftError } from "../../../src/base/errors/errors.ts";
import { seededRandom } from "../../../src/base/random.ts";
import { forEachEntry } from "../../../src/raft/entry.ts";
import { type OpenBackup, openBackup } from "../../../src/storage/backup/read-backup.ts";
import { restoreStore } from "../../../src/storage/backup/restore-store.ts";
import { backupOf } from "../../../src/storage/backup/write-backup.ts";
import { LmdbStore, MemoryDisk, MemoryStore, noGate, type Store } from "../../../src/storage/index.ts";
import { inspectStore } from "../../../src/storage/inspection/inspect-store.ts";
import { batchAfter, lastBatch, saveBatches, saveSnapshot } from "../fixtures/batches.ts";
import { OPTIONS } from "../fixtures/options.ts";
import { temporaryFolder } from "../fixtures/stores.ts";

const ORIGIN = {
  flotilla: "1.2.3",
  time: "2026-12-18T12:00:00.000Z",
  cluster: "c1",
  peers: ["a", "b", "c"],
  currentTerm: 7,
};

/** A backup of a filled store in memory. */
function backupOfFilled(fill: (store: Store) => void): Buffer {
  const disk = new MemoryDisk();
  fill(MemoryStore.open({ ...OPTIONS, disk }));
  return Buffer.concat([...backupOf(disk, ORIGIN)].flat());
}

/** Entries 2 to 31 in batches of three, and a snapshot of entry 12, which is in the middle of one. */
function fillWithSnapshot(store: Store): void {
  let last = lastBatch(store, 1);
  for (let batch = 0; batch < 10; batch++) {
    last = batchAfter(last, { term: 1 + Math.floor(batch / 4), count: 3, data: `entry ${batch}` });
    saveBatches(store, last);
  }
  saveSnapshot(store, 12, [Buffer.from("the state, "), Buffer.from("in two chunks")]);
}

/** Splits bytes at random places, as a stream may do. */
async function* pieces(bytes: Uint8Array, most = 1_000): AsyncGenerator<Uint8Array> {
  for (let at = 0; at < bytes.byteLength; at += most) yield bytes.subarray(at, at + most);
}

async function restored(backup: OpenBackup): Promise<LmdbStore> {
  const folder = temporaryFolder();
  const identity = { cluster: "c2", peer: "x", store: "s2" };
  const configuration = { voters: ["x", "y"] };
  await restoreStore(backup, {
    path: folder.path,
    identity,
    configuration,
  });
  expect((await inspectStore(folder.path)).problems).toEqual([]);
  const store = await LmdbStore.open({
    path: folder.path,
    identity,
    configuration,
    born: true,
    durability: "disk",
    gate: noGate,
  });
  onTestFinished(async () => {
    await store.close();
    folder.remove();
  });
  return store;
}

function entriesOf(store: Store, from: number): string[] {
  const entries: string[] = [];
  for (const batch of store.read(from, Number.POSITIVE_INFINITY)) {
    forEachEntry(batch, from, (index, _, data) => entries.push(`${index} ${batch.term} ${Buffer.from(data)}`));
  }
  return entries;
}

/** Reads a whole backup. */
async function read(bytes: Uint8Array, most?: number): Promise<void> {
  const { parts } = await openBackup(pieces(bytes, most));
  for await (const _ of parts);
}

async function refusal(bytes: Uint8Array): Promise<RaftError> {
  const error = await read(bytes).catch((reason: unknown) => reason);
  if (error instanceof RaftError) return error;
  throw new Error("it was not refused", { cause: error });
}

describe("a backup", () => {
  it("holds the snapshot and the log after it, and can be restored to a store", async () => {
    const backup = await openBackup(pieces(backupOfFilled(fillWithSnapshot)));
    const state = { index: 12, term: 1, time: 0, version: 1, bytes: 24 };
    expect(backup.header).toEqual({ ...ORIGIN, state, lastIndex: 31 });
    const store = await restored(backup);
    expect(store.state).toMatchObject({
      hardState: { currentTerm: 8 },
      configuration: { voters: ["x", "y"] },
      snapshot: { ...state, configuration: { voters: ["x", "y"] } },
      firstIndex: 13,
      lastIndex: 31,
    });
    expect(Buffer.concat([...store.readSnapshot()]).toString()).toBe("the state, in two chunks");
    const expected = Array.from({ length: 19 }, (_, at) => {
      const batch = Math.floor((at + 11) / 3);
      return `${at + 13} ${1 + Math.floor(batch / 4)} entry ${batch}`;
    });
    expect(entriesOf(store, 13)).toEqual(expected);
  });

  it("holds the whole log if there is no snapshot, with batches of any length", async () => {
    const long = "x".repeat(3 << 20);
    const bytes = backupOfFilled((store) => {
      const first = batchAfter(lastBatch(store, 1), { term: 1, data: long });
      saveBatches(
        store,
        first,
        batchAfter(first, { count: 2 }),
        batchAfter(batchAfter(first, { count: 2 }), { data: long }),
      );
    });
    const backup = await openBackup(pieces(bytes, 100_000));
    expect(backup.header.state).toBeNull();
    const store = await restored(backup);
    expect(store.state).toMatchObject({ firstIndex: 1, lastIndex: 5, snapshot: undefined });
    expect(entriesOf(store, 2)).toEqual([`2 1 ${long}`, "3 1 x", "4 1 x", `5 1 ${long}`]);
  });

  it("may be of a cluster without entries, or without entries after its snapshot", async () => {
    const empty = await restored(await openBackup(pieces(backupOfFilled(() => {}))));
    expect(empty.state).toMatchObject({ firstIndex: 1, lastIndex: 1 });
    const bytes = backupOfFilled((store) => {
      saveBatches(store, batchAfter(lastBatch(store, 1), { term: 3 }));
      saveSnapshot(store, 2, [Buffer.from("s")]);
    });
    const compacted = await restored(await openBackup(pieces(bytes)));
    expect(compacted.state).toMatchObject({ firstIndex: 3, lastIndex: 2, snapshot: { index: 2, term: 3 } });
  });

  it("is refused if any of its bytes was changed", async () => {
    const bytes = backupOfFilled(fillWithSnapshot);
    await read(bytes);
    const random = seededRandom(1);
    for (let at = 0; at < bytes.byteLength; at++) {
      const flipped = Buffer.from(bytes);
      flipped[at] = (flipped[at] ?? 0) ^ (1 + Math.floor(random() * 255));
      const { code, message } = await refusal(flipped);
      expect(["ERR_STORAGE_CORRUPT", "ERR_STORAGE_LOST"]).toContain(code);
      // A changed length may point beyond the end.
      if (at >= 12) expect(message).toMatch(/corrupt at byte \d+|truncated: it ends at byte \d+/);
    }
  });

  it("is refused if it was cut off anywhere, or if other bytes follow it", async () => {
    const bytes = backupOfFilled(fillWithSnapshot);
    for (let length = 0; length < bytes.byteLength; length++) {
      const { code, message } = await refusal(bytes.subarray(0, length));
      expect(code).toBe("ERR_STORAGE_CORRUPT");
      expect(message).toContain(
        length < 12 ? "not a flotilla backup" : `ends at byte ${length}, before its end marker`,
      );
    }
    const longer = await refusal(Buffer.concat([bytes, Buffer.from("\n")]));
    expect(longer.message).toContain(`ends at byte ${bytes.byteLength}, but more data follows`);
  });

  it("is refused if a block is missing or repeated", async () => {
    const bytes = backupOfFilled(fillWithSnapshot);
    const starts: number[] = [];
    for (let at = 12; at < bytes.byteLength; at += 12 + bytes.readUInt32LE(at + 8)) starts.push(at);
    // The header, two chunks, the log and the end.
    expect(starts).toHaveLength(5);
    for (const [nth, start] of starts.slice(0, -1).entries()) {
      const end = starts[nth + 1] ?? 0;
      expect((await refusal(Buffer.concat([bytes.subarray(0, start), bytes.subarray(end)]))).message).toContain(
        "corrupt",
      );
      expect((await refusal(Buffer.concat([bytes.subarray(0, end), bytes.subarray(start)]))).message).toContain(
        "corrupt",
      );
    }
  });

  it("is refused with a clear message if its format is newer", async () => {
    const bytes = backupOfFilled(() => {});
    bytes.writeUInt32LE(6, 8);
    expect(await refusal(bytes)).toMatchObject({
      code: "ERR_STORAGE_LOST",
      message: expect.stringContaining("format 6"),
    });
  });
});
