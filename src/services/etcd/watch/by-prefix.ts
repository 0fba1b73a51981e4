import { boundsOf, type KeyRange } from "../store/key-index.ts";

/**
 * Finds the items whose ranges may hold some keys, without visiting the others. Each item is filed under the prefix that
 * all keys of its range share. Only `add` and `delete` change the index, so an item's range must stay the same.
 */
export class ByPrefix<Item extends { readonly interest: KeyRange }> {
  /** Each item's position in the order of addition. */
  readonly #positions = new Map<Item, number>();
  /** By the length of the prefix, and then by the prefix. It holds no empty collection. */
  readonly #lengths = new Map<number, Map<string, Set<Item>>>();
  #added = 0;

  add(item: Item): void {
    const prefix = prefixOf(item.interest);
    const prefixes = this.#lengths.getOrInsertComputed(prefix.length, () => new Map());
    prefixes.getOrInsertComputed(prefix, () => new Set()).add(item);
    this.#positions.set(item, this.#added++);
  }

  /** @returns whether the item was there. */
  delete(item: Item): boolean {
    if (!this.#positions.delete(item)) return false;
    const prefix = prefixOf(item.interest);
    const prefixes = this.#lengths.get(prefix.length) as Map<string, Set<Item>>;
    const items = prefixes.get(prefix) as Set<Item>;
    items.delete(item);
    if (items.size === 0) prefixes.delete(prefix);
    if (prefixes.size === 0) this.#lengths.delete(prefix.length);
    return true;
  }

  /** At least the items whose ranges hold one of the keys, in the order of addition. */
  candidates(keys: ReadonlySet<string>): Item[] {
    // The lookups must not cost more than a visit of every item.
    if (keys.size * this.#lengths.size >= this.#positions.size) return [...this.#positions.keys()];
    const found = new Set<Set<Item>>();
    for (const [length, prefixes] of this.#lengths) {
      for (const key of keys) {
        const items = prefixes.get(key.slice(0, length));
        if (items !== undefined) found.add(items);
      }
    }
    const positionOf = (item: Item) => this.#positions.get(item) as number;
    return [...found].flatMap((items) => [...items]).sort((one, other) => positionOf(one) - positionOf(other));
  }
}

/** A prefix of all keys in a range. */
function prefixOf(range: KeyRange): string {
  const [first, end] = boundsOf(range);
  let length = 0;
  while (length < first.length && first[length] === end[length]) length++;
  // All keys from "ab" up to "ac" begin with "ab".
  const endsAtSuccessor = end.length === length + 1 && end.charCodeAt(length) === first.charCodeAt(length) + 1;
  return first.slice(0, endsAtSuccessor ? length + 1 : length);
}
