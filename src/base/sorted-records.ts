import type { SortedKeys } from "./sorted-keys.ts";

/** A record of the table `machine`. */
export interface KeyedRecord {
  readonly key: string;
  readonly value: Uint8Array;
}

/**
 * A range of keys in the table `machine`: from `from` up to, but not including, `to`, in the order of their UTF-16
 * units.
 */
export interface KeyRange {
  readonly from: string;
  readonly to: string;
  /** The maximum number of records to return. */
  readonly limit: number;
  /** Whether `page` returns the last records, in descending order. Default false. */
  readonly reverse?: boolean | undefined;
}

/** Records in the order of their keys, which are read a page at a time. */
export interface PagedTable {
  /** The first `limit` records of a range. It may return fewer, but at least one if the range is not empty. */
  page(range: KeyRange): readonly KeyedRecord[];
}

/**
 * Reads all records of a range lazily, a page at a time.
 * @param range its `limit` is that of the first page. It doubles with each page, up to `maxLimit`.
 */
export function* readRange(table: PagedTable, range: KeyRange, maxLimit = range.limit): Generator<KeyedRecord> {
  const { reverse } = range;
  for (let { from, to, limit } = range; from < to; limit = Math.min(2 * limit, maxLimit)) {
    const page = table.page({ from, to, limit, reverse });
    const last = page.at(-1);
    if (last === undefined) return;
    for (const record of page) yield record;
    if (reverse) to = last.key;
    else from = keyAfter(last.key);
  }
}

/** Changes that a table does not have yet. */
export interface Changes<Value> {
  /** The changed keys, including the removed ones. */
  keys(): SortedKeys;
  /** The new value of a changed key; undefined if it is removed. @param isStored whether the table has the key. */
  value(key: string, isStored: boolean): Value | undefined;
  /** Whether they may change while they are merged. Each step of the merge then searches the keys again. */
  readonly isLive?: boolean;
}

/**
 * Merges changes into records, lazily. A change hides the record with its key.
 * @param records all that the table has in the range, in the range's direction.
 */
export function* mergeChanges<Value, Stored extends { readonly key: string }>(
  records: Iterator<Stored, void>,
  changes: Changes<Value>,
  { from, to, reverse }: Omit<KeyRange, "limit">,
): Generator<Stored | { readonly key: string; readonly value: Value }> {
  let record: Stored | undefined;
  let changed: string | undefined;
  // Each side advances when the last step has taken its key, and both do at the start.
  for (let key: string | undefined; ; ) {
    if (key === record?.key) record = records.next().value ?? undefined;
    if (key === changed || changes.isLive) changed = firstKeyIn(changes.keys(), { from, to, reverse });
    if (record !== undefined && (changed === undefined || (reverse ? record.key > changed : record.key < changed))) {
      key = record.key;
      yield record;
    } else if (changed !== undefined) {
      key = changed;
      const value = changes.value(key, key === record?.key);
      if (value !== undefined) yield { key, value };
    } else return;
    if (reverse) to = key;
    else from = keyAfter(key);
  }
}

/** The first of the keys in a range, in the range's direction. */
export function firstKeyIn(keys: SortedKeys, { from, to, reverse }: Omit<KeyRange, "limit">): string | undefined {
  const key = reverse ? keys.nextLowerKey(to) : keys.getPairOrNextHigher(from)?.[0];
  return key !== undefined && (reverse ? key >= from : key < to) ? key : undefined;
}

/** The smallest string that is greater than `key`. */
function keyAfter(key: string): string {
  return `${key}\0`;
}
