import { firstKeyIn } from "../base/merge-changes.ts";
import { sortedKeysOf } from "../base/sorted-keys.ts";
import { type KeyedRecord, type KeyRange, keyAfter, type PagedTable } from "../base/sorted-records.ts";

/**
 * Reads the table beneath an overlay without stepping over the same deleted records again and again. Otherwise taking
 * and deleting the first key of a range, as a queue does, would be quadratic.
 *
 * It remembers spans of keys in which the overlay has a change for every record of the table, and leaves them out. A
 * later put or delete keeps that true. Only two events invalidate a span: a change is withdrawn (call `uncover`), or
 * the table changes (use a new instance).
 */
export class UncoveredRecords implements PagedTable {
  readonly #table: PagedTable;
  readonly #isDeleted: (key: string) => boolean;
  readonly #maxLimit: number;
  /** The first key of each span. Spans neither overlap nor touch. */
  readonly #starts = sortedKeysOf();
  /** The key after each span, by its first key. */
  readonly #ends = new Map<string, string>();

  /** @param maxLimit the length to which pages grow while all their records are deleted. */
  constructor(table: PagedTable, isDeleted: (key: string) => boolean, maxLimit: number) {
    this.#table = table;
    this.#isDeleted = isDeleted;
    this.#maxLimit = maxLimit;
  }

  /** A page that begins with a record that is not deleted. Later ones may be. Only records with a change are left out. */
  page({ from, to, limit, reverse }: KeyRange): readonly KeyedRecord[] {
    for (; ; limit = Math.min(2 * limit, this.#maxLimit)) {
      if (reverse) to = this.#spanUpTo(to)?.from ?? to;
      else from = this.#spanUpTo(keyAfter(from))?.to ?? from;
      const page = from < to ? this.#table.page({ from, to, limit, reverse }) : [];
      const first = page.findIndex(({ key }) => !this.#isDeleted(key));
      const lastDeleted = first === -1 ? page.at(-1) : page[first - 1];
      if (lastDeleted === undefined) return page;
      if (reverse) this.#cover(lastDeleted.key, to);
      else this.#cover(from, keyAfter(lastDeleted.key));
      if (first !== -1) return page.slice(first);
    }
  }

  /** Records that the overlay no longer has a change for this key. */
  uncover(key: string): void {
    if (this.#ends.size === 0) return;
    const span = this.#spanUpTo(keyAfter(key));
    if (span === undefined) return;
    this.#remove(span.from);
    if (span.from < key) this.#cover(span.from, key);
    if (keyAfter(key) < span.to) this.#cover(keyAfter(key), span.to);
  }

  /** The span that begins before `bound`, and reaches at least up to it. */
  #spanUpTo(bound: string): { from: string; to: string } | undefined {
    const from = this.#starts.nextLowerKey(bound);
    if (from === undefined) return undefined;
    const to = this.#ends.get(from) as string;
    return to >= bound ? { from, to } : undefined;
  }

  /** Adds a span, and joins it with those that it overlaps or touches. */
  #cover(from: string, to: string): void {
    const start = this.#spanUpTo(from)?.from ?? from;
    const end = this.#spanUpTo(keyAfter(to))?.to ?? to;
    const within = { from: keyAfter(start), to: end };
    for (let key = firstKeyIn(this.#starts, within); key !== undefined; key = firstKeyIn(this.#starts, within)) {
      this.#remove(key);
    }
    this.#starts.set(start, undefined);
    this.#ends.set(start, end);
  }

  #remove(start: string): void {
    this.#starts.delete(start);
    this.#ends.delete(start);
  }
}
