/** `flotilla/storage`: a peer's stores, and what is needed to implement a custom one. */

// Each folder here has one job:
// - `tables`: a store as records in tables, and which records a save changes. The same code for LMDB and for memory.
// - `lmdb`: these tables in LMDB, and the files around its database.
// - `journal`: the journal and the value files, which receive writes ahead of LMDB.
// - `inspection`: reads a store that may be damaged or in use, in a child process.
// - `backup`: writes and reads backups, and creates stores from them.
// - `lock`: ownership of a cluster's directory.
// - `files`: flushing files, free space, and file system errors.
// - `conformance`: tests for any store.

import { checkRuntime } from "../base/system/runtime.ts";

export { type ConformanceCase, type StoreFactory, type StoreFixture, storeConformance } from "./conformance.ts";
export { type Gate, type HeldGate, heldGate, noGate } from "./gate.ts";
export { LmdbStore, type LmdbStoreOptions } from "./lmdb.ts";
export { MemoryDisk, MemoryStore, type MemoryStoreOptions } from "./memory.ts";
export type {
  AppliedState,
  Durability,
  MachineChange,
  MachineTable,
  Store,
  StoredState,
  StoreIdentity,
  StoreOptions,
} from "./store.ts";
export type { FrozenTable, KeyedRecord, KeyRange } from "./tables/records.ts";

checkRuntime();
