import type btree from "sorted-btree";
import { EmptyBTree } from "sorted-btree";

/**
 * A sorted set of numbers, or of strings, which are ordered by UTF-16 code units. It is a B+ tree without values, and
 * must not change while an iterator reads it.
 */
export type SortedKeys<Key extends string | number = string> = btree.default<Key, undefined>;

/** A new set of the given strings. Default: none. */
export function sortedKeysOf<Key extends string | number = string>(keys: Iterable<Key & string> = []): SortedKeys<Key> {
  // The class is the default export of a CommonJS module, which Node.js, Bun and bundlers resolve differently.
  const set: SortedKeys<Key> = EmptyBTree.clone();
  for (const key of [...keys].sort()) set.set(key, undefined);
  return set;
}

/** The first `limit` keys from `from` on, or all of them. */
export function listFrom(set: SortedKeys<number>, from: number, limit = Number.POSITIVE_INFINITY): number[] {
  const keys: number[] = [];
  for (const key of set.keys(from)) {
    if (keys.length >= limit) break;
    keys.push(key);
  }
  return keys;
}
