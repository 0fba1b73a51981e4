import { type Changes, firstKeyIn, mergeChanges } from "../../base/merge-changes.ts";
import { type SortedKeys, sortedKeysOf } from "../../base/sorted-keys.ts";
import { readRange } from "../../base/sorted-records.ts";
import {
  type FrozenTable,
  type KeyedRecord,
  type KeyRange,
  type MachineReads,
  RANGE_READ_BYTES,
} from "../tables/records.ts";

type Values = Map<string, Uint8Array | undefined>;

const NO_VALUE = new Uint8Array();
/** If removals hide many records, the pages that are read from beneath grow to this length. */
const MAX_PAGE = 512;

/**
 * The latest change of each key in the table `machine`. An undefined value removes its key. The values must not be
 * modified, and readers get copies.
 */
export class MachineChanges {
  readonly #values: Values = new Map();
  readonly #keys = sortedKeysOf();

  get size(): number {
    return this.#values.size;
  }

  set(key: string, value: Uint8Array | undefined): void {
    const { size } = this.#values;
    if (this.#values.set(key, value).size > size) this.#keys.set(key, undefined);
  }

  /** Drops the changes from `from` up to, but not including, `to`. */
  drop(from: string, to: string): void {
    this.#keys.forRange(from, to, false, (key) => void this.#values.delete(key));
    this.#keys.deleteRange(from, to, false);
  }

  /** Visits the changes from a key on, in order, until `visit` returns false. */
  visit(from: string, visit: (key: string, value: Uint8Array | undefined) => boolean): void {
    for (const key of this.#keys.keys(from)) if (!visit(key, this.#values.get(key))) return;
  }

  /** Reads `base` as if it had the changes, including later ones. */
  over(base: MachineReads): MachineReads {
    const values = this.#values;
    const changes = changesOf(this.#keys, values);
    const withoutValues = {
      page: (range: KeyRange) => base.machineKeys(range).map((key) => ({ key, value: NO_VALUE })),
    };
    return {
      get(table, key) {
        if (table !== "machine" || !values.has(String(key))) return base.get(table, key);
        return changes.value(String(key), false);
      },
      page: (range) => mergedPage(base, changes, range, RANGE_READ_BYTES),
      machineKeys: (range) => mergedPage(withoutValues, changes, range, Number.POSITIVE_INFINITY).map(({ key }) => key),
    };
  }

  /** A view of a table that does not change, with the changes as they are now. */
  freezeOver(base: Omit<FrozenTable, "release">): Required<Pick<FrozenTable, "page" | "uncounted">> {
    const values = new Map(this.#values);
    const hidden = new Set<string>();
    const changes = changesOf(this.#keys.clone(), values, hidden);
    return {
      page: (range) => mergedPage(base, changes, range, RANGE_READ_BYTES),
      uncounted() {
        let count = (base.uncounted?.() ?? 0) - hidden.size;
        for (const value of values.values()) if (value !== undefined) count++;
        return count;
      },
    };
  }
}

/** @param hidden collects the keys of the stored records that reads have replaced or left out. */
function changesOf(keys: SortedKeys, values: Values, hidden?: Set<string>): Changes<Uint8Array> {
  return {
    keys: () => keys,
    value(key, isStored) {
      if (isStored) hidden?.add(key);
      const value = values.get(key);
      return value && new Uint8Array(value);
    },
  };
}

function mergedPage(
  base: Pick<FrozenTable, "page">,
  changes: Changes<Uint8Array>,
  range: KeyRange,
  maxBytes: number,
): KeyedRecord[] {
  const { limit } = range;
  if (limit < 1 || firstKeyIn(changes.keys(), range) === undefined) return base.page(range);
  const page: KeyedRecord[] = [];
  let bytes = 0;
  for (const record of mergeChanges(readRange(base, range, Math.max(limit, MAX_PAGE)), changes, range)) {
    bytes += record.value.length;
    if (page.push(record) >= limit || bytes >= maxBytes) break;
  }
  return page;
}
