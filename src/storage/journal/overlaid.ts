import { MachineChanges } from "../buffer/machine-changes.ts";
import type {
  FrozenTable,
  KeyedRecord,
  KeyRange,
  NumberedTable,
  ReadableRecords,
  RecordWrite,
  Table,
} from "../tables/records.ts";
import { SortedNumbers } from "../tables/sorted-numbers.ts";

/**
 * The latest value of each changed key in a table. Undefined means that the key was removed. The memory of the values
 * is reused after `clear`.
 */
type Changes = Map<string | number, Uint8Array | undefined>;

/** Records overlaid with pending writes. Reads behave as if the writes had been applied. */
export class OverlaidRecords implements ReadableRecords {
  readonly #base: ReadableRecords;
  readonly #changes: Readonly<Record<Exclude<Table, "machine">, Changes>> = {
    meta: new Map(),
    log: new Map(),
    terms: new Map(),
    snapshot: new Map(),
  };
  /** The changed keys that were not removed. */
  readonly #keys: Readonly<Record<NumberedTable, SortedNumbers>> = {
    log: new SortedNumbers(),
    terms: new SortedNumbers(),
    snapshot: new SortedNumbers(),
  };
  /** Only the journals of earlier versions have such changes. */
  #machine = new MachineChanges();
  /** All writes to the tables with numeric keys, in order, since an append requires the smaller keys to exist first. */
  readonly #numbered = new Set<RecordWrite>();
  /**
   * Appends that are the only pending write to their key. The underlying records do not have such a key, so an append
   * and its removal cancel out. A busy peer compacts most of its log while it is still pending.
   */
  readonly #appends: Readonly<Record<NumberedTable, Map<number, RecordWrite>>> = {
    log: new Map(),
    terms: new Map(),
    snapshot: new Map(),
  };
  #removals = 0;

  constructor(base: ReadableRecords) {
    this.#base = base;
  }

  /** The number of pending removals. Each slows down reads a little. */
  get removals(): number {
    return this.#removals;
  }

  /** Adds pending writes. Their values are not copied, so the caller must not change them before `clear`. */
  add(writes: readonly RecordWrite[]): void {
    for (const write of writes) {
      const { table, key, value } = write;
      if (value === undefined) this.#removals++;
      if (table === "machine") this.#machine.set(String(key), value && new Uint8Array(value));
      else if (table === "meta") this.#changes.meta.set(key, value);
      else this.#addNumbered(table, Number(key), write);
    }
  }

  #addNumbered(table: NumberedTable, key: number, write: RecordWrite): void {
    const { value, append } = write;
    const changes = this.#changes[table];
    const appends = this.#appends[table];
    const appended = appends.get(key);
    if (appended !== undefined) appends.delete(key);
    else if (append === true && !changes.has(key)) appends.set(key, write);
    if (value === undefined) this.#keys[table].delete(key);
    else this.#keys[table].add(key);
    if (value === undefined && appended !== undefined) {
      this.#numbered.delete(appended);
      changes.delete(key);
      this.#removals--;
    } else {
      this.#numbered.add(write);
      changes.set(key, value);
    }
  }

  /** Removes all pending writes, after they were written to the underlying records. */
  clear(): void {
    for (const changes of Object.values(this.#changes)) changes.clear();
    for (const keys of Object.values(this.#keys)) keys.clear();
    this.#machine = new MachineChanges();
    for (const appends of Object.values(this.#appends)) appends.clear();
    this.#numbered.clear();
    this.#removals = 0;
  }

  /** The writes that bring the underlying records up to date. Each key of `meta` and `machine` occurs only once. */
  writes(): RecordWrite[] {
    const meta = Array.from(this.#changes.meta, ([key, value]): RecordWrite => ({ table: "meta", key, value }));
    const machine: RecordWrite[] = [];
    this.#machine.visit("", (key, value) => machine.push({ table: "machine", key, value }) > 0);
    return [...this.#numbered, ...meta, ...machine];
  }

  get(table: Table, key: string | number): Uint8Array | undefined {
    // The stored count does not include pending changes, which only the journal of an earlier version has.
    if (key === "machineRecords" && this.#machine.size > 0) return undefined;
    if (table === "machine") return this.#machine.get(this.#base, String(key));
    const pending = this.#changes[table].get(key);
    if (pending !== undefined) return new Uint8Array(pending);
    return this.#changes[table].has(key) ? undefined : this.#base.get(table, key);
  }

  floor(table: NumberedTable, key: number): number | undefined {
    const pending = this.#keys[table].floor(key);
    for (let found = this.#base.floor(table, key); found !== undefined; found = this.#base.floor(table, found - 1)) {
      if (pending !== undefined && found <= pending) break;
      if (!this.#isRemoved(table, found)) return found;
    }
    return pending;
  }

  keysFrom(table: NumberedTable, key: number, limit?: number): number[] {
    if (this.#changes[table].size === 0) return this.#base.keysFrom(table, key, limit);
    const stored = this.#base.keysFrom(table, key, limit === undefined ? undefined : limit + this.#removals);
    const keys = new Set(stored.filter((found) => !this.#isRemoved(table, found)));
    for (const pending of this.#keys[table].from(key, limit)) keys.add(pending);
    return [...keys].sort((a, b) => a - b).slice(0, limit);
  }

  page(range: KeyRange): KeyedRecord[] {
    return this.#machine.page(this.#base, range);
  }

  machineKeys(range: KeyRange): string[] {
    return this.#machine.keys(this.#base, range);
  }

  freeze(): FrozenTable {
    const frozen = this.#base.freeze();
    return { ...this.#machine.over(frozen), release: () => frozen.release() };
  }

  #isRemoved(table: NumberedTable, key: number): boolean {
    const changes = this.#changes[table];
    return changes.get(key) === undefined && changes.has(key);
  }
}
