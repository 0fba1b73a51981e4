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

/** The smallest string that is greater than `key`. */
export function keyAfter(key: string): string {
  return `${key}\0`;
}
