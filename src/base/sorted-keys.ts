import { firstPassing, isAtLeast, lowerBound } from "./binary-search.ts";

/** A block with more keys is split in two. It is small enough for cheap insertions, and large enough for few blocks. */
const MAX_KEYS_PER_BLOCK = 512;

/**
 * A sorted set of numbers, or of strings, which are ordered by UTF-16 code units. The keys are kept in blocks, so that
 * adding one moves few others.
 */
export class SortedKeys<Key extends string | number = string> {
  /** In order, and none of them empty. */
  readonly #blocks: Key[][] = [];

  constructor(keys: Iterable<Key & string> = []) {
    const sorted = [...keys].sort();
    for (let at = 0; at < sorted.length; at += MAX_KEYS_PER_BLOCK / 2) {
      this.#blocks.push(sorted.slice(at, at + MAX_KEYS_PER_BLOCK / 2));
    }
  }

  /** Adds a key. Does nothing if the set has it. */
  add(key: Key): void {
    const number = Math.min(this.#blockOf(key), this.#blocks.length - 1);
    const block = this.#blocks[number];
    if (block === undefined) {
      this.#blocks.push([key]);
      return;
    }
    const at = lowerBound(block, key);
    if (block[at] === key) return;
    block.splice(at, 0, key);
    if (block.length > MAX_KEYS_PER_BLOCK) this.#blocks.splice(number + 1, 0, block.splice(block.length >>> 1));
  }

  /** Removes a key. Does nothing if the set does not have it. */
  delete(key: Key): void {
    const number = this.#blockOf(key);
    const block = this.#blocks[number];
    if (block === undefined) return;
    const at = lowerBound(block, key);
    if (block[at] === key) block.splice(at, 1);
    if (block.length === 0) this.#blocks.splice(number, 1);
  }

  /** Removes the keys from `from` up to, but not including, `to`. @returns them. */
  deleteRange(from: Key, to: Key): Key[] {
    const removed: Key[] = [];
    for (let number = this.#blockOf(from), isLast = from >= to; number < this.#blocks.length && !isLast; ) {
      const block = this.#blocks[number] as Key[];
      const [start, end] = [lowerBound(block, from), lowerBound(block, to)];
      isLast = end < block.length;
      removed.push(...block.splice(start, end - start));
      if (block.length === 0) this.#blocks.splice(number, 1);
      else number++;
    }
    return removed;
  }

  copy(): SortedKeys<Key> {
    const copy = new SortedKeys<Key>();
    for (const block of this.#blocks) copy.#blocks.push(block.slice());
    return copy;
  }

  /** The smallest key that is not less than `from`. */
  first(from: Key): Key | undefined {
    const block = this.#blocks[this.#blockOf(from)];
    return block?.[lowerBound(block, from)];
  }

  /** The greatest key that is less than `key`. */
  before(key: Key): Key | undefined {
    const number = this.#blockOf(key);
    const block = this.#blocks[number] ?? [];
    return block[lowerBound(block, key) - 1] ?? this.#blocks[number - 1]?.at(-1);
  }

  /** The first `limit` keys from `from` on, or all of them. */
  list(from: Key, limit = Number.POSITIVE_INFINITY): Key[] {
    const keys: Key[] = [];
    this.visit(from, (key) => keys.length < limit && keys.push(key) > 0);
    return keys;
  }

  /** The keys from `from` on, in order. The set must not change while they are read. */
  *from(from: Key): Generator<Key> {
    for (let number = this.#blockOf(from); number < this.#blocks.length; number++) {
      const block = this.#blocks[number] ?? [];
      for (let at = lowerBound(block, from); at < block.length; at++) yield block[at] as Key;
    }
  }

  /**
   * Calls `visit` for each key starting at `from`, in order, until it returns false. The set must not change during the
   * call. Several times faster than the generator `from`.
   */
  visit(from: Key, visit: (key: Key) => boolean): void {
    let number = this.#blockOf(from);
    let at = lowerBound(this.#blocks[number] ?? [], from);
    for (; number < this.#blocks.length; number++, at = 0) {
      const block = this.#blocks[number] ?? [];
      for (; at < block.length; at++) if (!visit(block[at] as Key)) return;
    }
  }

  /** The first block whose last key is not less than `key`. */
  #blockOf(key: Key): number {
    const blocks = this.#blocks;
    return firstPassing(0, blocks.length, (number) => isAtLeast((blocks[number] as Key[]).at(-1) as Key, key));
  }
}
