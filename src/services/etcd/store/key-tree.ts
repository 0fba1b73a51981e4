import { firstPassing } from "../../../base/binary-search.ts";
import { type Position, type Version, versionAt } from "./key-history.ts";

/** A leaf with more keys is split in two. It is small enough for cheap insertions, and large enough for few leaves. */
const MAX_KEYS_PER_LEAF = 256;

/** The versions of one key, oldest first. Never empty. */
interface History {
  readonly key: string;
  versions: Version[];
  leaf: Leaf;
}

interface Leaf {
  /** In key order. Never empty. */
  readonly histories: History[];
  /** How many of the keys currently exist. */
  live: number;
  /** No key of the leaf has changed after this revision. So `live` is also the count at any later one. */
  changedAt: number;
}

/** The inclusive start and exclusive end of a range. */
export type Bounds = readonly [first: string, end: string];

/**
 * All keys with their versions, in order: a two-level B+ tree. Every page of a range reports the count of the whole
 * range, so the leaves count their keys.
 */
export class KeyTree {
  readonly #histories = new Map<string, History>();
  readonly #leaves: Leaf[] = [];

  /** The version of a key at a position; undefined if the key did not exist then. */
  at(key: string, position: Position): Version | undefined {
    const history = this.#histories.get(key);
    return history && versionAt(history.versions, position);
  }

  /**
   * Calls `visit` for the keys that existed at a position, in ascending or descending order, until it returns false.
   */
  visit(bounds: Bounds, position: Position, isDescending: boolean, visit: (version: Version) => boolean): void {
    this.#eachLeaf(bounds, isDescending, ({ histories }, from, to) => {
      for (let at = from; at < to; at++) {
        const version = versionAt((histories[isDescending ? from + to - 1 - at : at] as History).versions, position);
        if (version !== undefined && !visit(version)) return false;
      }
      return true;
    });
  }

  /** How many keys existed at a position. */
  count(bounds: Bounds, position: Position): number {
    let count = 0;
    this.#eachLeaf(bounds, false, ({ histories, live, changedAt }, from, to) => {
      if (to - from === histories.length && changedAt < position.revision) count += live;
      else for (let at = from; at < to; at++) if (versionAt((histories[at] as History).versions, position)) count++;
      return true;
    });
    return count;
  }

  /** Adds the newest version of a key. @returns the one before it, which may be a tombstone. */
  add(version: Version): Version | undefined {
    const history = this.#histories.get(version.key);
    if (history === undefined) {
      this.#insert(version);
      return undefined;
    }
    const { key, versions, leaf } = history;
    const previous = versions[versions.length - 1] as Version;
    version.key = key;
    // `push` would reserve capacity for 17, and most keys never have a third version.
    if (versions.length === 1) history.versions = [previous, version];
    else versions.push(version);
    leaf.live += liveness(version) - liveness(previous);
    leaf.changedAt = version.mod_revision;
    return previous;
  }

  /** Removes the first versions of a key. All may be removed only if the last is a tombstone. @returns the removed ones. */
  removeFirst(key: string, count: number): Version[] {
    const history = this.#histories.get(key);
    if (history === undefined) return [];
    const removed = history.versions.splice(0, count);
    if (history.versions.length > 0) return removed;
    const { histories } = history.leaf;
    if (histories.length === 1) this.#leaves.splice(this.#leafOf(key), 1);
    else histories.splice(lowerBoundByKey(histories, key), 1);
    this.#histories.delete(key);
    return removed;
  }

  #insert(version: Version): void {
    const { key } = version;
    const number = this.#leafOf(key);
    this.#leaves[number] ??= { histories: [], live: 0, changedAt: 0 };
    const leaf = this.#leaves[number];
    const { histories } = leaf;
    const history = { key, versions: [version], leaf };
    this.#histories.set(key, history);
    const at = lowerBoundByKey(histories, key);
    if (at === histories.length) histories.push(history);
    else histories.splice(at, 0, history);
    leaf.live += liveness(version);
    leaf.changedAt = version.mod_revision;
    if (histories.length > MAX_KEYS_PER_LEAF) this.#leaves.splice(number + 1, 0, split(leaf));
  }

  /** Calls `visit` for each leaf with the part of it that is within the bounds, until it returns false. */
  #eachLeaf(
    [first, end]: Bounds,
    isDescending: boolean,
    visit: (leaf: Leaf, from: number, to: number) => boolean,
  ): void {
    if (first >= end || this.#leaves.length === 0) return;
    const low = this.#leafOf(first);
    const high = this.#leafOf(end);
    for (let step = 0; step <= high - low; step++) {
      const number = isDescending ? high - step : low + step;
      const leaf = this.#leaves[number] as Leaf;
      const from = number === low ? lowerBoundByKey(leaf.histories, first) : 0;
      const to = number === high ? lowerBoundByKey(leaf.histories, end) : leaf.histories.length;
      if (!visit(leaf, from, to)) return;
    }
  }

  /** The leaf in which a key belongs: the last whose first key is not greater, or else the first. */
  #leafOf(key: string): number {
    const leaves = this.#leaves;
    return firstPassing(1, leaves.length, (at) => ((leaves[at] as Leaf).histories[0] as History).key > key) - 1;
  }
}

/** 0 for a tombstone, and otherwise 1. */
function liveness({ version }: Version): number {
  return version === 0 ? 0 : 1;
}

/** Moves the upper half of a leaf to a new one. */
function split(leaf: Leaf): Leaf {
  const upper = { histories: leaf.histories.splice(MAX_KEYS_PER_LEAF / 2), live: 0, changedAt: leaf.changedAt };
  for (const history of upper.histories) {
    history.leaf = upper;
    upper.live += liveness(history.versions.at(-1) as Version);
  }
  leaf.live -= upper.live;
  return upper;
}

/** The position of the first item whose key is not less than `key`. */
export function lowerBoundByKey(sorted: readonly { readonly key: string }[], key: string): number {
  return firstPassing(0, sorted.length, (at) => (sorted[at] as { readonly key: string }).key >= key);
}
