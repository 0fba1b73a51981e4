import { firstPassing } from "../../../base/binary-search.ts";
import { boundsOf, type KeyRange } from "./key-index.ts";

/** A union of key ranges, with lookups in logarithmic time. */
export class RangeSet {
  /** The bounds of half-open ranges, in order. No two of them overlap or touch. */
  readonly #firsts: string[] = [];
  readonly #ends: string[] = [];

  constructor(ranges: readonly KeyRange[]) {
    const sorted = ranges.map(boundsOf).sort(([one], [other]) => (one < other ? -1 : 1));
    for (const [first, end] of sorted) {
      if (first >= end) continue;
      const last = this.#ends.at(-1);
      if (last === undefined || first > last) {
        this.#firsts.push(first);
        this.#ends.push(end);
      } else if (end > last) this.#ends[this.#ends.length - 1] = end;
    }
  }

  /** The number of disjoint ranges. */
  get size(): number {
    return this.#firsts.length;
  }

  has(key: string): boolean {
    return key < this.#endFrom(key);
  }

  /** Whether the set holds all keys of a range. True for an empty range. */
  covers(keys: KeyRange): boolean {
    if (keys.range_end === "") return this.has(keys.key);
    const [first, end] = boundsOf(keys);
    return first >= end || end <= this.#endFrom(first);
  }

  /** The end of the last range that begins at or before a key; "" if there is none. */
  #endFrom(key: string): string {
    const after = firstPassing(0, this.#firsts.length, (at) => (this.#firsts[at] as string) > key);
    return this.#ends[after - 1] ?? "";
  }
}
