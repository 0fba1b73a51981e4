import { boundsOf, type KeyRange } from "../store/key-index.ts";
import { lowerBoundByKey } from "../store/key-tree.ts";

/** Finds the items whose keys are in a range, in O(log n) time plus the cost of the result. */
export class ByKey<Item extends { readonly key: string }> {
  readonly #items: readonly Item[];
  #sorted: { readonly key: string; readonly at: number }[] | undefined;

  constructor(items: readonly Item[]) {
    this.#items = items;
  }

  /** In their original order. */
  within(range: KeyRange): readonly Item[] {
    const items = this.#items;
    this.#sorted ??= items.map(({ key }, at) => ({ key, at })).sort((one, other) => (one.key < other.key ? -1 : 1));
    const [first, end] = boundsOf(range);
    const from = lowerBoundByKey(this.#sorted, first);
    const to = lowerBoundByKey(this.#sorted, end);
    if (to - from === items.length) return items;
    if (from >= to) return NONE;
    return this.#sorted
      .slice(from, to)
      .sort((one, other) => one.at - other.at)
      .map(({ at }) => items[at] as Item);
  }
}

const NONE = [] as const;
