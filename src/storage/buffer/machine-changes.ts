import { SortedKeys } from "../../base/sorted-keys.ts";
import {
  type FrozenTable,
  type KeyedRecord,
  type KeyRange,
  PAGE_BYTES,
  type ReadableRecords,
} from "../tables/records.ts";

type Pages = Pick<FrozenTable, "page">;

const NO_VALUE = new Uint8Array();

/**
 * The latest change of each key in the table `machine`, and reads of a table as if it had them. An undefined value
 * removes its key. The values must not be modified, and readers get copies.
 */
export class MachineChanges {
  readonly #values: Map<string, Uint8Array | undefined>;
  readonly #keys: SortedKeys;

  constructor(original?: MachineChanges) {
    this.#values = original === undefined ? new Map() : new Map(original.#values);
    this.#keys = original === undefined ? new SortedKeys() : original.#keys.copy();
  }

  get size(): number {
    return this.#values.size;
  }

  set(key: string, value: Uint8Array | undefined): void {
    const { size } = this.#values;
    if (this.#values.set(key, value).size > size) this.#keys.add(key);
  }

  /** Drops the changes from `from` up to, but not including, `to`. */
  drop(from: string, to: string): void {
    for (const key of this.#keys.deleteRange(from, to)) this.#values.delete(key);
  }

  /** Visits the changes from a key on, in order, until `visit` returns false. */
  visit(from: string, visit: (key: string, value: Uint8Array | undefined) => boolean): void {
    this.#keys.visit(from, (key) => visit(key, this.#values.get(key)));
  }

  get(base: Pick<ReadableRecords, "get">, key: string): Uint8Array | undefined {
    const value = this.#values.get(key);
    if (value !== undefined) return new Uint8Array(value);
    return this.#values.has(key) ? undefined : base.get("machine", key);
  }

  page(base: Pages, range: KeyRange): KeyedRecord[] {
    return this.#merge(base, range, PAGE_BYTES, undefined);
  }

  keys(base: Pick<ReadableRecords, "machineKeys">, range: KeyRange): string[] {
    const page = (part: KeyRange) => base.machineKeys(part).map((key) => ({ key, value: NO_VALUE }));
    return this.#merge({ page }, range, Number.POSITIVE_INFINITY, undefined).map(({ key }) => key);
  }

  /** A view of a table that does not change, with the changes as they are now. */
  over(base: Omit<FrozenTable, "release">): Omit<FrozenTable, "release"> {
    const changes = new MachineChanges(this);
    const hidden = new Set<string>();
    return {
      page: (range) => changes.#merge(base, range, PAGE_BYTES, hidden),
      uncounted() {
        let count = (base.uncounted?.() ?? 0) - hidden.size;
        for (const value of changes.#values.values()) if (value !== undefined) count++;
        return count;
      },
    };
  }

  /** @param hidden collects the keys of the records of `base` that the page has replaced or left out. */
  #merge(base: Pages, range: KeyRange, maxBytes: number, hidden: Set<string> | undefined): KeyedRecord[] {
    const { limit, reverse } = range;
    let { from, to } = range;
    let changed = this.#first(from, to, reverse);
    if (changed === undefined) return base.page(range);
    const merged: KeyedRecord[] = [];
    let stored: KeyedRecord[] | undefined;
    for (let at = 0, bytes = 0; merged.length < limit && bytes < maxBytes; ) {
      if (stored === undefined || (at > 0 && at === stored.length)) {
        // The pages grow, in case many records are removed.
        stored = base.page({ from, to, limit: Math.max(limit, 2 * at), reverse });
        at = 0;
      }
      const record = stored[at];
      const isStoredFirst =
        record !== undefined && (changed === undefined || (reverse ? record.key > changed : record.key < changed));
      const key: string | undefined = isStoredFirst ? record.key : changed;
      if (key === undefined) break;
      if (key === record?.key) at++;
      if (changed === record?.key) hidden?.add(key);
      if (reverse) to = key;
      else from = `${key}\0`;
      const value = isStoredFirst ? record.value : this.#values.get(key);
      if (!isStoredFirst) changed = this.#first(from, to, reverse);
      if (value !== undefined) merged.push(isStoredFirst ? record : { key, value: new Uint8Array(value) });
      bytes += value?.length ?? 0;
    }
    return merged;
  }

  /** The first changed key of a range, in the direction of reading. */
  #first(from: string, to: string, reverse: boolean | undefined): string | undefined {
    const key = reverse ? this.#keys.before(to) : this.#keys.first(from);
    return key !== undefined && key >= from && key < to ? key : undefined;
  }
}
