import { firstPassing } from "../../base/binary-search.ts";
import { damaged, type NamedTree, type PageFile } from "./page-file.ts";
import { NO_PAGE, type Page, type Position } from "./page-format.ts";

/** Whether a record of `tree` is the one that was written under its key. */
export type RecordCheck = (record: Position, tree: CheckedTree) => boolean;

const DIRECTIONS = [1, -1] as const;
type Direction = (typeof DIRECTIONS)[number];

/** Sets a key, or removes it if there is no value. */
export interface Change {
  readonly key: string | number;
  readonly value: { readonly length: number } | undefined;
}

/** What a transaction does to a leaf. */
interface ChangedLeaf {
  /** One of the changed keys, by which the leaf can be found. */
  readonly key: Change["key"];
  /** A lower bound on the fraction of it that stays in use. */
  fill: number;
  hasRemoval: boolean;
  /** A lower bound on its free space, while the changes only replace values. Negative if its keys may change. */
  freeBytes: number;
}

/** LMDB merges a leaf with a sibling, or moves a record from it, if a removal leaves it less than a quarter full. */
const SAFE_FILL = 0.26;
/** With changes to this share of its records, checking a whole leaf is cheaper than seeking each of them. */
const DENSE_SHARE = 1 / 6;

/** For each cached leaf, the records on overflow pages that have passed their check. Others are quick to check again. */
const passed = new WeakMap<Page, Set<number>>();

/**
 * One table of an LMDB file, read so that "absent" is as reliable as a record with a checksum: a key is absent only if
 * the records on both sides of its place are intact, and adjacent in pages that are intact.
 *
 * The records that are returned are not checked here, since their readers verify the checksums. They are valid until
 * the next read of the file begins. Every method throws `ERR_STORAGE_CORRUPT` if it finds damage.
 */
export class CheckedTree {
  readonly #file: PageFile;
  readonly #tree: NamedTree;
  readonly #check: RecordCheck;

  constructor(file: PageFile, tree: NamedTree, check: RecordCheck) {
    this.#file = file;
    this.#tree = tree;
    this.#check = check;
  }

  /** The record with this key. */
  find(key: Buffer): Position | undefined {
    return this.#found(this.#restart(key), key);
  }

  /** Whether there is such a record. This is the only read that keeps earlier positions valid. */
  has(key: Buffer): boolean {
    return this.#found(this.#seek(key), key) !== undefined;
  }

  #found(place: Position | undefined, key: Buffer): Position | undefined {
    if (place === undefined || isAt(place, key)) return place;
    this.#around(place);
    return undefined;
  }

  /**
   * Visits the records from `from` up to, but not including, `to`, until `visit` returns false.
   * @param to undefined for the end of the table.
   */
  ascend(from: Buffer, to: Buffer | undefined, visit: (record: Position) => boolean): void {
    const place = this.#restart(from);
    for (let at = place && this.#around(place).after; at !== undefined; at = this.#step(at, 1)) {
      if (to !== undefined && at.page.compare(at.index, to) >= 0) {
        this.verify(at);
        return;
      }
      if (!visit(at)) return;
    }
  }

  /** Like {@link ascend}, but begins with the last record of the range. */
  descend(from: Buffer, to: Buffer, visit: (record: Position) => boolean): void {
    const place = this.#restart(to);
    for (let at = place && this.#around(place).before; at !== undefined; at = this.#step(at, -1)) {
      if (at.page.compare(at.index, from) < 0) {
        this.verify(at);
        return;
      }
      if (!visit(at)) return;
    }
  }

  /** The separator after the leaf in which a key belongs; undefined for the last leaf. It reads only branches. */
  leafEnd(key: Buffer): Buffer | undefined {
    this.#file.trim();
    let at: Position | undefined;
    let before: Position | undefined;
    for (let level = 1; level < this.#tree.depth; level++) {
      at = search(this.#file.page(this.#tree, at), key, at);
      if (at.index + 1 < at.page.count) before = at;
    }
    return before?.page.key(before.index + 1);
  }

  /** The value of a record, or its first `maxBytes`. It is valid as long as the record. */
  view({ page, index }: Position, maxBytes?: number): Buffer {
    return this.#file.value(this.#tree, page, index, maxBytes);
  }

  /** Copies the value of a record. @param allocate provides the memory for a short value. */
  value(record: Position, allocate: (length: number) => Buffer): Buffer {
    const value = this.view(record);
    if (record.page.overflow(record.index) !== undefined) return value;
    const copy = allocate(value.length);
    copy.set(value);
    return copy;
  }

  /** Checks a record, for a reader that uses only its key. */
  verify(record: Position): void {
    const { page, index } = record;
    const isLong = page.overflow(index) !== undefined;
    if (isLong && passed.get(page)?.has(index)) return;
    if (!this.#check(record, this)) {
      throw damaged(`record ${index} on page ${page.number} of ${this.#tree.name} fails its checksum`);
    }
    if (isLong) passed.getOrInsertComputed(page, () => new Set()).add(index);
  }

  /**
   * Checks all that LMDB relies on when it makes these changes. It would otherwise turn damage into a valid tree with
   * the wrong content: by overwriting a record whose key is damaged, by missing a key to be removed, or by merging a
   * page that hides some of its records.
   * @param changes in the order of their keys, so that each leaf is read once.
   */
  checkChanges(changes: readonly Change[], bytesOf: (key: Change["key"]) => Buffer): void {
    const leaves = new Map<number, ChangedLeaf>();
    let place: Position | undefined;
    let gap: Position | undefined;
    for (let at = 0; at < changes.length; at++) {
      const change = changes[at] as Change;
      const key = bytesOf(change.key);
      place = place === undefined ? this.#restart(key) : this.#seekFrom(place, key);
      if (place === undefined) return;
      const { page, index } = place;
      const isEntered = !leaves.has(page.number);
      const leaf = leaves.getOrInsertComputed(page.number, () => ({
        key: change.key,
        fill: page.fill,
        hasRemoval: false,
        freeBytes: page.freeBytes,
      }));
      // Any other change can split the leaf, and leave a part of any size.
      if (change.value === undefined) leaf.hasRemoval = true;
      else leaf.fill = 0;
      const exists = isAt(place, key);
      leaf.freeBytes -= exists && change.value ? page.growth(index, change.value.length) : Number.POSITIVE_INFINITY;
      // While a leaf keeps its keys, LMDB searches it as `search` does, and leaves a damaged key for a reader to find.
      // Its order then needs no check, which saves a quarter of all checks when the keys are scattered.
      if (leaf.freeBytes < 0) this.#file.checkOrder(this.#tree, page);
      if (exists) {
        this.verify(place);
        leaf.fill -= page.share(index);
        // LMDB frees the overflow pages that their header names.
        if (page.overflow(index) !== undefined) this.view(place, 0);
      } else if (gap?.page !== page || gap.index !== index) {
        // A run of new keys has the same neighbours.
        gap = place;
        this.#around(place);
      }
      const end = isEntered ? endOfDense(page, changes, at, bytesOf) : undefined;
      if (end === undefined || !this.#verifyLeaf(place)) continue;
      leaf.fill = 0;
      while (at + 1 < end) if (changes[++at]?.value === undefined) leaf.hasRemoval = true;
    }
    for (const leaf of leaves.values()) {
      const start = mayMerge(leaf) ? this.#restart(bytesOf(leaf.key)) : undefined;
      if (start !== undefined) for (const direction of DIRECTIONS) this.#checkSiblings(start, direction, leaves);
    }
  }

  /** Checks all records of a leaf, so that any change between them is safe. @returns false if it has long values. */
  #verifyLeaf({ page, parent }: Position): boolean {
    this.#file.checkOrder(this.#tree, page);
    for (let index = 0; index < page.count; index++) {
      if (page.overflow(index) !== undefined) return false;
      this.verify({ page, index, parent });
    }
    return true;
  }

  /** Reads the pages on one side that LMDB may merge with a leaf, or with the branches above it. */
  #checkSiblings(leaf: Position, direction: Direction, leaves: ReadonlyMap<number, ChangedLeaf>): void {
    for (let at = this.#sibling(leaf, direction); at !== undefined; at = this.#sibling(at, direction)) {
      this.#file.checkOrder(this.#tree, at.page);
      // Merging ends at an unchanged leaf that is full enough. One that may merge itself has its own turn.
      const changed = leaves.get(at.page.number);
      if (changed === undefined ? at.page.fill >= SAFE_FILL : mayMerge(changed)) break;
    }
    for (let above = leaf.parent; above !== undefined; above = above.parent) this.#sibling(above, direction);
  }

  /** Seeks a key, after which no earlier position may be used. */
  #restart(key: Buffer): Position | undefined {
    this.#file.trim();
    return this.#seek(key);
  }

  /** Like {@link #restart}, but begins at the leaf of `last` or its parent, if the key is there. */
  #seekFrom(last: Position, key: Buffer): Position | undefined {
    const { page, parent: branch } = last;
    if (page.spans(key)) return search(page, key, branch);
    if (!branch?.page.spans(key)) return this.#restart(key);
    const parent = search(branch.page, key, branch.parent);
    // The next leaf then gets the memory of this one, which is in the processor's cache.
    if (parent.index !== branch.index) this.#file.forget(page.number, 1);
    return search(this.#file.page(this.#tree, parent), key, parent);
  }

  /** The place of a key in its leaf: the first record that is not less, or the leaf's end. None in an empty table. */
  #seek(key: Buffer): Position | undefined {
    if (this.#tree.root === NO_PAGE) return undefined;
    let at: Position | undefined;
    do at = search(this.#file.page(this.#tree, at), key, at);
    while (!at.page.isLeaf);
    return at;
  }

  /** The records before a place and from it on, both checked. */
  #around(place: Position): { before: Position | undefined; after: Position | undefined } {
    const before = this.#step(place, -1);
    const after = place.index < place.page.count ? place : this.#sibling(place, 1);
    if (before !== undefined) this.verify(before);
    if (after !== undefined) this.verify(after);
    return { before, after };
  }

  /** The next node at the same level. */
  #step(from: Position, direction: Direction): Position | undefined {
    const { page, parent } = from;
    const index = from.index + direction;
    return index >= 0 && index < page.count ? { page, index, parent } : this.#sibling(from, direction);
  }

  /** The nearest node of the next page at the same level. */
  #sibling(from: Position, direction: Direction): Position | undefined {
    const parent = from.parent && this.#step(from.parent, direction);
    if (parent === undefined) return undefined;
    const page = this.#file.page(this.#tree, parent);
    return { page, index: direction === 1 ? 0 : page.count - 1, parent };
  }
}

/**
 * In a leaf, the first record that is not less than the key. In a branch, the child that the key belongs in. Unlike
 * `firstPassing`, it looks at the same nodes as LMDB's `mdb_node_search`, so both find the same record even if a key is
 * out of order.
 */
function search(page: Page, key: Buffer, parent: Position | undefined): Position {
  const skipped = page.isLeaf ? 0 : 1;
  let low = skipped;
  for (let high = page.count - 1; low <= high;) {
    const middle = (low + high) >> 1;
    const order = page.compare(middle, key);
    if (order === 0) return { page, index: middle, parent };
    if (order < 0) low = middle + 1;
    else high = middle - 1;
  }
  return { page, index: low - skipped, parent };
}

/** The end of the changes from `first` on that do not go beyond a leaf's last key; undefined if there are few. */
function endOfDense(
  leaf: Page,
  changes: readonly Change[],
  first: number,
  bytesOf: (key: Change["key"]) => Buffer,
): number | undefined {
  const isInside = (at: number) => leaf.compare(leaf.count - 1, bytesOf((changes[at] as Change).key)) >= 0;
  const low = first + Math.ceil(leaf.count * DENSE_SHARE);
  if (low >= changes.length || !isInside(low)) return undefined;
  return firstPassing(low, changes.length, (at) => !isInside(at));
}

function mayMerge({ hasRemoval, fill }: ChangedLeaf): boolean {
  return hasRemoval && fill < SAFE_FILL;
}

function isAt({ page, index }: Position, key: Buffer): boolean {
  return index < page.count && page.compare(index, key) === 0;
}
