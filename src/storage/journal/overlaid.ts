import { invariant } from "../../base/errors/errors.ts";
import { listFrom, sortedKeysOf } from "../../base/sorted-keys.ts";
import type { NumberedTable, ReadableRecords, RecordWrite, Table } from "../tables/records.ts";

type Reads = Pick<ReadableRecords, "get" | "floor" | "keysFrom">;

/** The pending writes to one table. Only `values` is used in `meta`, whose keys are not numbers. */
class PendingTable {
  /** The latest value of each changed key. Undefined means that the key was removed. */
  readonly values = new Map<string | number, Uint8Array | undefined>();
  /** The changed keys that were not removed. */
  readonly keys = sortedKeysOf<number>();
  /**
   * Appends that are the only pending write to their key. The underlying records do not have such a key, so an append
   * and its removal cancel out. A busy peer compacts most of its log while it is still pending.
   */
  readonly appends = new Map<number, RecordWrite>();

  isRemoved(key: number): boolean {
    return this.values.get(key) === undefined && this.values.has(key);
  }
}

/** Records overlaid with pending writes to any table but `machine`. Reads behave as if the writes had been applied. */
export class OverlaidRecords implements Reads {
  readonly #base: Reads;
  readonly #tables = {
    meta: new PendingTable(),
    log: new PendingTable(),
    terms: new PendingTable(),
    snapshot: new PendingTable(),
  };
  /** All writes to the tables with numeric keys, in order, since an append requires the smaller keys to exist first. */
  readonly #numbered = new Set<RecordWrite>();
  #removals = 0;

  constructor(base: Reads) {
    this.#base = base;
  }

  /** The number of pending removals. Each slows down reads a little. */
  get removals(): number {
    return this.#removals;
  }

  /** Adds pending writes. Their values are not copied, so the caller must not change them while this is in use. */
  add(writes: readonly RecordWrite[]): void {
    for (const write of writes) {
      const { table, key, value } = write;
      invariant(table !== "machine", () => `the change of ${JSON.stringify(key)} in the state must bypass the journal`);
      if (value === undefined) this.#removals++;
      if (table === "meta") this.#tables.meta.values.set(key, value);
      else this.#addNumbered(this.#tables[table], Number(key), write);
    }
  }

  #addNumbered({ values, keys, appends }: PendingTable, key: number, write: RecordWrite): void {
    const { value, append } = write;
    const appended = appends.get(key);
    if (appended !== undefined) appends.delete(key);
    else if (append === true && !values.has(key)) appends.set(key, write);
    if (value === undefined) keys.delete(key);
    else keys.set(key, undefined);
    if (value === undefined && appended !== undefined) {
      this.#numbered.delete(appended);
      values.delete(key);
      this.#removals--;
    } else {
      this.#numbered.add(write);
      values.set(key, value);
    }
  }

  /** The writes that bring the underlying records up to date. Each key of `meta` occurs only once. */
  writes(): RecordWrite[] {
    const meta = Array.from(this.#tables.meta.values, ([key, value]): RecordWrite => ({ table: "meta", key, value }));
    return [...this.#numbered, ...meta];
  }

  get(table: Table, key: string | number): Uint8Array | undefined {
    if (table === "machine" || !this.#tables[table].values.has(key)) return this.#base.get(table, key);
    const pending = this.#tables[table].values.get(key);
    return pending && new Uint8Array(pending);
  }

  floor(table: NumberedTable, key: number): number | undefined {
    const pending = this.#tables[table].keys.nextLowerKey(key + 1);
    for (let found = this.#base.floor(table, key); found !== undefined; found = this.#base.floor(table, found - 1)) {
      if (pending !== undefined && found <= pending) break;
      if (!this.#tables[table].isRemoved(found)) return found;
    }
    return pending;
  }

  keysFrom(table: NumberedTable, key: number, limit?: number): number[] {
    const pending = this.#tables[table];
    if (pending.values.size === 0) return this.#base.keysFrom(table, key, limit);
    const stored = this.#base.keysFrom(table, key, limit === undefined ? undefined : limit + this.#removals);
    const keys = new Set(
      stored.filter((found) => !pending.isRemoved(found)).concat(listFrom(pending.keys, key, limit)),
    );
    return [...keys].sort((a, b) => a - b).slice(0, limit);
  }
}
