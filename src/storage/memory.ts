import { strictOptions } from "../base/options/option-names.ts";
import { numberIn, objectWith } from "../base/options/option-types.ts";
import { listFrom, sortedKeysOf } from "../base/sorted-keys.ts";
import { PackedTable } from "./packed-table.ts";
import type { StoreOptions } from "./store.ts";
import { STORE_OPTIONS } from "./store-options.ts";
import { storageError } from "./tables/codec.ts";
import { openRecords } from "./tables/opening.ts";
import { RecordStore } from "./tables/record-store.ts";
import type {
  FrozenTable,
  KeyedRecord,
  KeyRange,
  NumberedTable,
  Records,
  RecordWrite,
  Table,
} from "./tables/records.ts";

const OPEN = strictOptions<MemoryStoreOptions>("MemoryStore.open: ", {
  ...STORE_OPTIONS,
  disk: objectWith("a MemoryDisk", "commit"),
  replaceBytes: numberIn("a number of bytes", 0),
});

/** The options of {@link MemoryStore.open}. */
export interface MemoryStoreOptions extends StoreOptions {
  readonly disk: MemoryDisk;
  /** The approximate number of bytes that `machine.replace` writes at a time. Default 1 MiB. */
  readonly replaceBytes?: number;
}

/** A store on a {@link MemoryDisk}. It behaves like the store on a real disk, and has the same checksums. */
export class MemoryStore extends RecordStore {
  /**
   * Opens the store on `disk`, or creates it. To simulate a crash, drop the store without closing it, and open another
   * on the same disk.
   * @throws RaftError as `LmdbStore.open` does.
   */
  static open(options: MemoryStoreOptions): MemoryStore {
    OPEN.check(options);
    try {
      const opened = openRecords(options.disk, options);
      return new MemoryStore(options.disk, opened, options.replaceBytes);
    } catch (error) {
      throw storageError("the store in memory cannot be opened", error);
    }
  }
}

/**
 * A disk in memory, which keeps its content when its {@link MemoryStore} is dropped. It can fail, be slow, and lose
 * unsynced writes. Each save, and each opening of a store, is one atomic commit.
 */
export class MemoryDisk implements Records {
  /**
   * Whether each commit is durable immediately. Default true. If false, commits become durable on `sync`, and
   * `loseUnsynced` undoes the rest.
   */
  autoSync = true;
  /** Returns the duration of the next commit in milliseconds. Default 0. */
  latencyMs: () => number = () => 0;
  /** Called before a commit that takes time, with its duration in milliseconds. A simulator advances its clock here. */
  onDelay: (ms: number) => void = () => {};
  readonly #tables = { meta: emptyTable(), log: emptyTable(), terms: emptyTable(), snapshot: emptyTable() };
  #machine = new PackedTable();
  /** The writes that undo all unsynced commits, oldest first. */
  #undo: RecordWrite[] = [];
  readonly #failures: { readonly error: Error; readonly when: "before" | "after" }[] = [];

  /** Makes all commits so far durable. */
  sync(): void {
    this.#undo = [];
  }

  /**
   * Simulates a power failure: undoes all commits since the last `sync`. A store that is open on this disk must not be
   * used any more.
   */
  loseUnsynced(): void {
    for (const write of this.#undo.reverse()) this.#apply(write);
    this.#undo = [];
  }

  /**
   * Makes the next commit throw `error`, either before it changes anything (the default) or after it has completed.
   * Further calls queue failures for subsequent commits.
   */
  failNext(error: Error, when: "before" | "after" = "before"): void {
    this.#failures.push({ error, when });
  }

  /**
   * Flips one bit of a table record.
   * @param key in `log`, the first index of a batch as `read` returns it, as long as no snapshot was installed; in
   * `snapshot`, the number of a chunk, counted from the first chunk of the first snapshot.
   * @param bit counted from the lowest bit of the first byte.
   * @throws RangeError when there is no such record or bit.
   */
  flipBit(table: Table, key: string | number, bit: number): void {
    const record = this.get(table, key);
    const byte = record?.[bit >> 3];
    if (record === undefined || byte === undefined) throw new RangeError(`no bit ${bit} in record ${key} of ${table}`);
    record[bit >> 3] = byte ^ (1 << (bit & 7));
    this.#apply({ table, key, value: record });
  }

  get(table: Table, key: string | number): Uint8Array | undefined {
    return table === "machine" ? this.#machine.get(String(key)) : this.#tables[table].values.get(key)?.slice();
  }

  floor(table: NumberedTable, key: number): number | undefined {
    return this.#tables[table].numbers.nextLowerKey(key + 1);
  }

  keysFrom(table: NumberedTable, key: number, limit?: number): number[] {
    return listFrom(this.#tables[table].numbers, key, limit);
  }

  page(range: KeyRange): KeyedRecord[] {
    return this.#machine.page(range);
  }

  machineKeys(range: KeyRange): string[] {
    return this.#machine.keys(range);
  }

  freeze(): FrozenTable {
    const frozen = this.#machine.copy();
    return { page: (range) => frozen.page(range), release: () => {} };
  }

  commit(writes: readonly RecordWrite[]): void {
    const ms = this.latencyMs();
    if (ms > 0) this.onDelay(ms);
    const failure = this.#failures.shift();
    if (failure?.when === "before") throw failure.error;
    for (const write of writes) {
      const { table, key } = write;
      if (!this.autoSync) this.#undo.push({ table, key, value: this.get(table, key) });
      this.#apply(write);
    }
    if (this.autoSync) this.sync();
    if (failure !== undefined) throw failure.error;
  }

  /** @internal A disk with the same content, and without faults. */
  copy(): MemoryDisk {
    const copy = new MemoryDisk();
    copy.#machine = this.#machine.copy();
    for (const table of ["meta", "log", "terms", "snapshot"] as const) {
      for (const [key, value] of this.#tables[table].values) copy.#apply({ table, key, value });
    }
    return copy;
  }

  /** Does nothing. The disk keeps its content. */
  async close(): Promise<void> {}

  #apply({ table, key, value }: RecordWrite): void {
    if (table === "machine") {
      this.#machine.set(String(key), value);
      return;
    }
    const { values, numbers } = this.#tables[table];
    if (value === undefined) values.delete(key);
    else values.set(key, copyOf(value));
    if (typeof key !== "number") return;
    if (value === undefined) numbers.delete(key);
    else numbers.set(key, undefined);
  }
}

/** Small values share buffers of this size, since allocating a buffer for each takes longer than filling it. */
const POOL_BYTES = 16 << 10;
const MAX_POOLED_BYTES = POOL_BYTES / 16;
let pool = new ArrayBuffer(POOL_BYTES);
let poolUsedBytes = 0;

function copyOf(bytes: Uint8Array): Uint8Array {
  const { byteLength } = bytes;
  if (byteLength > MAX_POOLED_BYTES) return new Uint8Array(bytes);
  if (poolUsedBytes + byteLength > POOL_BYTES) {
    pool = new ArrayBuffer(POOL_BYTES);
    poolUsedBytes = 0;
  }
  const copy = new Uint8Array(pool, poolUsedBytes, byteLength);
  copy.set(bytes);
  poolUsedBytes += byteLength;
  return copy;
}

/** The records of a table, and those of its keys that are numbers. */
function emptyTable() {
  return { values: new Map<string | number, Uint8Array>(), numbers: sortedKeysOf<number>() };
}
