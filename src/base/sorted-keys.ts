/** A block with more keys is split in two. It is small enough for cheap insertions, and large enough for few blocks. */
const MAX_KEYS_PER_BLOCK = 512;

/** A set of strings, ordered by UTF-16 code units. The keys are kept in blocks, so that adding one moves few others. */
export class SortedKeys {
  /** In order, and none of them empty. */
  readonly #blocks: string[][] = [];

  constructor(keys: Iterable<string> = []) {
    const sorted = [...keys].sort();
    for (let at = 0; at < sorted.length; at += MAX_KEYS_PER_BLOCK / 2) {
      this.#blocks.push(sorted.slice(at, at + MAX_KEYS_PER_BLOCK / 2));
    }
  }

  /** Adds a key. Does nothing if the set has it. */
  add(key: string): void {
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
  delete(key: string): void {
    const number = this.#blockOf(key);
    const block = this.#blocks[number];
    if (block === undefined) return;
    const at = lowerBound(block, key);
    if (block[at] === key) block.splice(at, 1);
    if (block.length === 0) this.#blocks.splice(number, 1);
  }

  /** Removes the keys from `from` up to, but not including, `to`. @returns them. */
  deleteRange(from: string, to: string): string[] {
    const removed: string[] = [];
    for (let number = this.#blockOf(from), isLast = from >= to; number < this.#blocks.length && !isLast; ) {
      const block = this.#blocks[number] as string[];
      const [start, end] = [lowerBound(block, from), lowerBound(block, to)];
      isLast = end < block.length;
      removed.push(...block.splice(start, end - start));
      if (block.length === 0) this.#blocks.splice(number, 1);
      else number++;
    }
    return removed;
  }

  copy(): SortedKeys {
    const copy = new SortedKeys();
    for (const block of this.#blocks) copy.#blocks.push(block.slice());
    return copy;
  }

  /** The smallest key that is not less than `from`. */
  first(from: string): string | undefined {
    const block = this.#blocks[this.#blockOf(from)];
    return block?.[lowerBound(block, from)];
  }

  /** The greatest key that is less than `key`. */
  before(key: string): string | undefined {
    const number = this.#blockOf(key);
    const block = this.#blocks[number] ?? [];
    return block[lowerBound(block, key) - 1] ?? this.#blocks[number - 1]?.at(-1);
  }

  /** The keys from `from` on, in order. The set must not change while they are read. */
  *from(from: string): Generator<string> {
    for (let number = this.#blockOf(from); number < this.#blocks.length; number++) {
      const block = this.#blocks[number] ?? [];
      for (let at = lowerBound(block, from); at < block.length; at++) yield block[at] ?? "";
    }
  }

  /**
   * Calls `visit` for each key starting at `from`, in order, until it returns false. The set must not change during the
   * call. Several times faster than the generator `from`.
   */
  visit(from: string, visit: (key: string) => boolean): void {
    let number = this.#blockOf(from);
    let at = lowerBound(this.#blocks[number] ?? [], from);
    for (; number < this.#blocks.length; number++, at = 0) {
      const block = this.#blocks[number] ?? [];
      for (; at < block.length; at++) if (!visit(block[at] ?? "")) return;
    }
  }

  /** The first block whose last key is not less than `key`. */
  #blockOf(key: string): number {
    let low = 0;
    let high = this.#blocks.length;
    while (low < high) {
      const middle = (low + high) >>> 1;
      if ((this.#blocks[middle]?.at(-1) ?? "") < key) low = middle + 1;
      else high = middle;
    }
    return low;
  }
}

/** The position of the first key that is not less than `key`. */
function lowerBound(sorted: readonly string[], key: string): number {
  let low = 0;
  let high = sorted.length;
  while (low < high) {
    const middle = (low + high) >>> 1;
    if ((sorted[middle] ?? "") < key) low = middle + 1;
    else high = middle;
  }
  return low;
}
