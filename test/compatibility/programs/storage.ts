import assert from "node:assert/strict";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { EntryKind, forEachEntry, packEntries, type Save, type SnapshotInfo } from "flotilla/raft";
import {
  heldGate,
  type KeyRange,
  LmdbStore,
  type MachineChange,
  MemoryDisk,
  MemoryStore,
  noGate,
  type Store,
  type StoreFactory,
  type StoreOptions,
  storeConformance,
} from "flotilla/storage";

// The stores, as the author of another driver or of another store uses them.

const folder = mkdtempSync(join(tmpdir(), "flotilla-program-"));
const UNBORN: StoreOptions = {
  identity: { cluster: "c", peer: "a", store: "s" },
  configuration: { voters: ["a"] },
  born: false,
};
const NOTHING: Save = {
  ...{ hardState: undefined, chunks: [], snapshot: undefined, resetTo: undefined },
  ...{ truncateFrom: undefined, batches: [], compactTo: undefined },
};
const ALL: KeyRange = { from: "", to: "\uffff", limit: 10 };
const encode = (text: string) => new TextEncoder().encode(text);

function use(store: Store): void {
  const { incarnation, used, lastIndex, firstIndex, lastTime, terms, applied } = store.state;
  assert.deepEqual([incarnation, used, firstIndex, lastIndex, lastTime, applied], [1, false, 1, 1, 0, undefined]);
  assert.deepEqual(terms, [{ firstIndex: 1, term: 0 }]);
  store.save({ ...NOTHING, hardState: { currentTerm: 3, votedFor: "a" } });
  const change: MachineChange = {
    applied: { index: 1, time: 0, version: 1 },
    records: [
      { key: "k", value: encode("v") },
      { key: "l", value: encode("w") },
    ],
  };
  store.save(NOTHING, change);
  store.save(NOTHING, { ...change, records: [{ key: "l", value: undefined }] });
  assert.equal(Buffer.from(store.machine.get("k") ?? []).toString(), "v");
  assert.deepEqual(
    store.machine.page(ALL).map(({ key }) => key),
    ["k"],
  );
  const frozen = store.machine.freeze();
  assert.equal(frozen.page(ALL).length, 1);
  frozen.release();
  store.machine.replace([{ key: "m", value: encode("x") }], { index: 1, time: 0, version: 2 });
  assert.equal(store.machine.get("k"), undefined);

  const [batch] = store.read(1, 1_000);
  assert(batch !== undefined);
  forEachEntry(batch, 1, (_, kind) => assert.equal(kind, EntryKind.configuration));
  const info: SnapshotInfo = {
    ...{ index: 1, term: 0, time: 0, configuration: UNBORN.configuration },
    ...{ version: 1, chunks: 1, bytes: 4 },
  };
  store.save({ ...NOTHING, chunks: [{ number: 0, data: encode("text") }] });
  store.save({ ...NOTHING, snapshot: info });
  assert.equal(Buffer.from(store.readChunk(1, 0) ?? []).toString(), "text");
  assert.equal(store.readChunk(2, 0), undefined);
  assert.equal([...store.readSnapshot()].length, 1);
  while (store.sweep());
}

const disk = new MemoryDisk();
const inMemory = MemoryStore.open({ ...UNBORN, disk, replaceBytes: 1_000 });
use(inMemory);
await inMemory.close();
assert.equal(MemoryStore.open({ ...UNBORN, disk, born: true }).state.hardState.currentTerm, 3);

const path = join(folder, "store");
const gate = heldGate(new Int32Array(new SharedArrayBuffer(4)).fill(1), 0);
const onDisk = await LmdbStore.open({ ...UNBORN, path, durability: "disk", gate });
gate.release();
use(onDisk);
await onDisk.close();
const again = await LmdbStore.open({ ...UNBORN, path, durability: "process", gate: noGate, born: true });
assert.deepEqual(again.state.hardState, { currentTerm: 3, votedFor: "a" });
assert.deepEqual(again.state.applied, { index: 1, time: 0, version: 2 });
assert.equal(again.state.snapshot?.bytes, 4);
await again.close();
await assert.rejects(LmdbStore.open({ ...UNBORN, path: `${path}2`, durability: "disk", gate: noGate, born: true }), {
  code: "ERR_STORAGE_LOST",
});

// The faults of a disk.
disk.autoSync = false;
disk.latencyMs = () => 1;
let waited = 0;
disk.onDelay = (ms) => {
  waited += ms;
};
const faulty = MemoryStore.open({ ...UNBORN, disk, born: true });
faulty.save({ ...NOTHING, hardState: { currentTerm: 4, votedFor: undefined } });
assert(waited > 0);
disk.sync();
faulty.save({ ...NOTHING, hardState: { currentTerm: 5, votedFor: undefined } });
disk.loseUnsynced();
const recovered = MemoryStore.open({ ...UNBORN, disk, born: true });
assert.equal(recovered.state.hardState.currentTerm, 4);
disk.failNext(new Error("no disk"), "before");
assert.throws(() => recovered.save({ ...NOTHING, hardState: { currentTerm: 6, votedFor: undefined } }));
disk.flipBit("log", 1, 400);
assert.throws(() => MemoryStore.open({ ...UNBORN, disk, born: true }).read(1, 1), { code: "ERR_STORAGE_CORRUPT" });

// What the author of another store runs.
const factory: StoreFactory = {
  async create() {
    const place = new MemoryDisk();
    const open = async (options: StoreOptions): Promise<Store> => MemoryStore.open({ ...options, disk: place });
    return { open, reopen: open, destroy: async () => {} };
  },
};
const cases = storeConformance(factory);
assert(cases.length > 20);
for (const { name, run } of cases.slice(0, 5)) {
  assert(name.length > 0);
  await run();
}
assert(packEntries(EntryKind.command, [encode("x")]).byteLength > 0);
rmSync(folder, { recursive: true });
