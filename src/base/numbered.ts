const ITEMS_PER_BLOCK = 256;

interface Block<Item> {
  readonly number: number;
  readonly items: (Item | undefined)[];
  count: number;
  /** A lower bound on the positions of the block's items. */
  first: number;
}

function emptyBlock<Item>(number: number): Block<Item> {
  // The first block grows with its items, since many maps never have more than a few.
  return { number, items: new Array<undefined>(number === 0 ? 0 : ITEMS_PER_BLOCK), count: 0, first: 0 };
}

/**
 * A map from ascending numbers to items, for hundreds of thousands of insertions and removals a second. A Map would be rehashed
 * every thousand insertions or two. Each of its old tables refers to the next one, so once the garbage collector has moved one
 * to the old generation, everything inserted later is kept alive as well. Here empty blocks are dropped and refer to nothing.
 */
export class Numbered<Item> {
  readonly #blocks = new Map<number, Block<Item>>();
  /** The block of the latest number. It is kept when it is empty. */
  #latest: Block<Item> = emptyBlock(0);
  /** The block of the last lookup. Most lookups are of neighbours. */
  #recent: Block<Item> | undefined;
  #next = 1;
  #size = 0;

  constructor() {
    this.#blocks.set(0, this.#latest);
  }

  get size(): number {
    return this.#size;
  }

  /** @returns the item's number, which is above all earlier ones. */
  add(item: Item): number {
    const number = this.#next++;
    const block = Math.floor(number / ITEMS_PER_BLOCK);
    if (block !== this.#latest.number) this.#begin(block);
    this.#latest.items[number % ITEMS_PER_BLOCK] = item;
    this.#latest.count++;
    this.#size++;
    return number;
  }

  get(number: number): Item | undefined {
    return this.#blockOf(number)?.items[number % ITEMS_PER_BLOCK];
  }

  /** Removes and returns an item; undefined if there is none. */
  take(number: number): Item | undefined {
    const block = this.#blockOf(number);
    const at = number % ITEMS_PER_BLOCK;
    const item = block?.items[at];
    if (block === undefined || item === undefined) return undefined;
    block.items[at] = undefined;
    this.#size--;
    if (--block.count === 0 && block !== this.#latest) {
      this.#blocks.delete(block.number);
      this.#recent = undefined;
    }
    return item;
  }

  /** Removes and returns the item with the lowest number; undefined if there is none. */
  takeFirst(): Item | undefined {
    for (const block of this.#blocks.values()) {
      if (block.count === 0) continue;
      while (block.items[block.first] === undefined) block.first++;
      return this.take(block.number * ITEMS_PER_BLOCK + block.first);
    }
    return undefined;
  }

  clear(): void {
    this.#blocks.clear();
    this.#recent = undefined;
    this.#latest = emptyBlock(this.#latest.number);
    this.#blocks.set(this.#latest.number, this.#latest);
    this.#size = 0;
  }

  /** All items, in the order of their numbers. */
  values(): Item[] {
    const found: Item[] = [];
    for (const { items } of this.#blocks.values()) {
      for (const item of items) if (item !== undefined) found.push(item);
    }
    return found;
  }

  #begin(number: number): void {
    if (this.#latest.count === 0) this.#blocks.delete(this.#latest.number);
    this.#latest = emptyBlock(number);
    this.#blocks.set(number, this.#latest);
  }

  #blockOf(number: number): Block<Item> | undefined {
    const block = Math.floor(number / ITEMS_PER_BLOCK);
    if (block === this.#latest.number) return this.#latest;
    if (block !== this.#recent?.number) this.#recent = this.#blocks.get(block);
    return this.#recent;
  }
}
