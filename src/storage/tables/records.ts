import type { KeyedRecord, KeyRange } from "../../base/sorted-records.ts";

export type { KeyedRecord, KeyRange };

/**
 * The tables of a store. A table record is a key with a value.
 *
 * - `meta`: one record for each field of `Meta` in layout.ts;
 * - `log`: one record for each batch, under its first index;
 * - `terms`: one record for each run of entries of equal terms, under its first index;
 * - `snapshot`: one record for each chunk. The keys continue from one snapshot to the next;
 * - `machine`: the state of a durable state machine; see machine-records.ts.
 *
 * The keys of `log` and `terms` are indexes plus a shift; see `LogPointer`. All tables except `meta` may contain unused
 * records, which wait to be removed. The records of `meta` say which ones are in use.
 */
export type Table = "meta" | "machine" | NumberedTable;

/** The tables whose keys are numbers. */
export type NumberedTable = "log" | "terms" | "snapshot";

/** The tables with long values, which may be stored in value files. */
export type LongTable = Exclude<NumberedTable, "terms">;

export function isLongTable(table: Table): table is LongTable {
  return table === "log" || table === "snapshot";
}

/** Sets or removes one table record, as part of a commit. */
export interface RecordWrite {
  readonly table: Table;
  readonly key: string | number;
  /** The new value, which is copied. Undefined removes the record. */
  readonly value: Uint8Array | undefined;
  /** Whether the key is greater than all others in its table. LMDB then appends it without a search. */
  readonly append?: boolean;
}

/** Whether two lists have the same objects in the same order. */
export function areSameWrites(one: readonly object[] | undefined, other: readonly object[]): boolean {
  return one?.length === other.length && one.every((write, at) => write === other[at]);
}

/** Compares the keys of two writes to one table. */
export function byKey(a: Pick<RecordWrite, "key">, b: Pick<RecordWrite, "key">): number {
  return a.key < b.key ? -1 : Number(a.key !== b.key);
}

/** The approximate maximum size of the values that `page` returns. */
export const RANGE_READ_BYTES = 1 << 20;

/** A point-in-time view of the table `machine`. Later commits do not affect it. */
export interface FrozenTable {
  /**
   * The first `limit` records of a range. Returns fewer at the end of the range, or if the values exceed about 1 MiB,
   * but at least one if the range is not empty.
   */
  page(range: KeyRange): KeyedRecord[];
  /**
   * @internal Call it after reading all records. A damaged key can end a range early, which no checksum reveals.
   * @throws RaftError `ERR_STORAGE_CORRUPT` if the store has counted another number of records than `found`.
   */
  checkCount?(found: number): void;
  /** @internal Once all records have been read: by how many they exceed `Meta.machineRecords`, which counts LMDB's. */
  uncounted?(): number;
  /** Releases the view. Always call it, since the disk retains the old content until then. Idempotent. */
  release(): void;
}

/** Reads the tables of a store. The methods pass on disk errors. */
export interface ReadableRecords extends Pick<FrozenTable, "uncounted"> {
  /** Copies the value of a record. The caller may change the copy. */
  get(table: Table, key: string | number): Uint8Array | undefined;
  /** The greatest key that is not greater than `key`. */
  floor(table: NumberedTable, key: number): number | undefined;
  /** The keys that are not less than `key`, in ascending order. Returns at most `limit` of them, or all by default. */
  keysFrom(table: NumberedTable, key: number, limit?: number): number[];
  /** Does the same as {@link FrozenTable.page} for the table as it is now. */
  page(range: KeyRange): KeyedRecord[];
  /** The keys of the range, without their values. */
  machineKeys(range: KeyRange): string[];
}

/** The reads that changes of the table `machine` affect. */
export type MachineReads = Pick<ReadableRecords, "get" | "page" | "machineKeys">;

/** Reads and writes the tables of a store. A store needs nothing else from its disk. */
export interface Records extends ReadableRecords {
  freeze(): FrozenTable;
  /** Applies all writes atomically and in order. They are durable on return. */
  commit(writes: readonly RecordWrite[]): void;
  /** Plans and checks writes to `machine`. That spares the next commit to this table the work, if it has the same ones. */
  prepare?(writes: readonly RecordWrite[]): void;
  /** Whether a later incarnation has opened the same tables, so that this one must write nothing more. */
  isSuperseded?(): boolean;
  close(): Promise<void>;
}
