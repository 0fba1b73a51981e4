import { invariant } from "../../base/errors/errors.ts";
import { isLongTable, type LongTable, type RecordWrite, type Table } from "../tables/records.ts";
import type { LongValue } from "./journal-format.ts";

/** Where a long value is stored: the number of the value file, and the range in it. */
export interface ValueLocation {
  readonly file: number;
  readonly at: number;
  readonly byteLength: number;
}

/** A change of the table `places`. Undefined means that the value no longer has a location. */
export interface PlaceWrite {
  readonly key: number;
  readonly place: ValueLocation | undefined;
}

const NO_FILE = { file: 0, at: 0 };

/**
 * The key in the table `places` for a value of another table. Keys of `log` map to even numbers, those of `snapshot` to
 * odd.
 */
export function placeKey(table: LongTable, key: number): number {
  return 2 * key + (table === "snapshot" ? 1 : 0);
}

/** The value that a key of the table `places` belongs to. */
export function placedValue(key: number): { readonly table: LongTable; readonly key: number } {
  return { table: key % 2 === 0 ? "log" : "snapshot", key: Math.floor(key / 2) };
}

/**
 * Tracks where all long values of a store are, and hence which value files are in use. The tables `log` and `snapshot`
 * hold empty placeholders for them.
 */
export class ValueLocations {
  readonly #places = new Map<number, ValueLocation>();
  /** How many values in each file are in use. */
  readonly #used = new Map<number, number>();
  /** The keys whose latest location is not in the table `places` yet, and whether the table has an earlier one. */
  readonly #changed = new Map<number, boolean>();

  /** @param stored the content of the table `places`. */
  constructor(stored: Iterable<readonly [key: number, place: ValueLocation]>) {
    for (const [key, place] of stored) this.#set(key, place);
  }

  /** The numbers of the value files that are in use. */
  get files(): ReadonlySet<number> {
    return new Set(this.#used.keys());
  }

  [Symbol.iterator](): Iterator<[key: number, place: ValueLocation]> {
    return this.#places.entries();
  }

  find(table: Table, key: string | number): ValueLocation | undefined {
    return isLongTable(table) ? this.#places.get(placeKey(table, Number(key))) : undefined;
  }

  /**
   * Records the changes of a commit. A value that it overwrites or removes loses its old location.
   * @param long the long values that the commit wrote to a value file.
   * @param from the value file, and the offset in it that each long value's `at` is relative to.
   */
  update(writes: readonly RecordWrite[], long: readonly LongValue[] = [], from = NO_FILE): void {
    if (this.#places.size > 0) {
      for (const { table, key } of writes) if (isLongTable(table)) this.#drop(placeKey(table, Number(key)));
    }
    for (const { table, key, at, byteLength } of long) {
      const place = placeKey(table, key);
      if (!this.#changed.has(place)) this.#changed.set(place, false);
      this.#set(place, { file: from.file, at: from.at + at, byteLength });
    }
  }

  /** Returns the changes that the table `places` does not have yet. The caller must write them. */
  takeChanges(): PlaceWrite[] {
    const changes = Array.from(this.#changed.keys(), (key) => ({ key, place: this.#places.get(key) }));
    this.#changed.clear();
    return changes;
  }

  #set(key: number, place: ValueLocation): void {
    this.#places.set(key, place);
    this.#used.set(place.file, (this.#used.get(place.file) ?? 0) + 1);
  }

  #drop(key: number): void {
    const place = this.#places.get(key);
    if (place === undefined) return;
    this.#places.delete(key);
    if (this.#changed.get(key) === false) this.#changed.delete(key);
    else this.#changed.set(key, true);
    const left = (this.#used.get(place.file) ?? 0) - 1;
    invariant(left >= 0, () => `value file ${place.file} holds a value, but counts as unused`);
    if (left === 0) this.#used.delete(place.file);
    else this.#used.set(place.file, left);
  }
}
