import type { Changes, Undoable } from "./changes.ts";

/** The number of entries per block. It is small, since a call copies each block that it changes. */
const BLOCK_ENTRIES = 8;
/** The slot of a block's first key. The key's value is in the next slot, then comes the next key. */
const FIRST_KEY = 1;
const BLOCK_SLOTS = FIRST_KEY + 2 * BLOCK_ENTRIES;
/** Fills the slot of a key that was deleted, or has not been added yet. */
const NO_KEY = Symbol("no key");
/**
 * The encoding of the number passed to `putBack`: 0 and above is a block, `ALL` is the whole collection, and `VALUE -
 * place` is a single value.
 */
const ALL = -1;
const VALUE = -2;

/** Its first slot has the number of the call that made this copy. Keys and values follow. */
type Block = unknown[];

/**
 * Keys and values in insertion order, like a `Map`.
 *
 * Blocks are copy-on-write: a call that adds or deletes copies the block first. It is undone by restoring the old
 * blocks, with every entry in its old place. A list of all blocks is a frozen view of the entries; once one exists, a
 * call also copies a block before it replaces a value.
 */
export class Entries implements Undoable {
  readonly #changes: Changes;
  /** The call that created the collection. Undoing that call drops the whole collection. */
  readonly #createdBy: number;
  /** The place of each key: how many were added before it. Each block has the entries of eight places. */
  #places = new Map<unknown, number>();
  /** By number, in ascending order. There is none for eight places without entries. */
  #blocks = new Map<number, Block>();
  /** The place of the next entry. */
  #end = 0;
  /** The last call before the last `freeze`. The frozen view holds the blocks created by it and by earlier calls. */
  #lastFrozen = 0;

  constructor(changes: Changes) {
    this.#changes = changes;
    this.#createdBy = changes.last;
  }

  get size(): number {
    return this.#places.size;
  }

  has(key: unknown): boolean {
    return this.#places.has(key);
  }

  get(key: unknown): unknown {
    const place = this.#places.get(key);
    return place === undefined ? undefined : this.#blocks.get(blockOf(place))?.[slotOf(place) + 1];
  }

  /**
   * Replaces a key's value.
   * @returns false if there is no such key.
   */
  replace(key: unknown, value: unknown): boolean {
    const place = this.#places.get(key);
    if (place === undefined) return false;
    const slot = slotOf(place) + 1;
    const block = this.#blocks.get(blockOf(place));
    if (block === undefined || (block[0] as number) <= this.#lastFrozen) {
      this.#write(blockOf(place))[slot] = value;
    } else {
      this.#changes.add(this, VALUE - place, block[slot]);
      block[slot] = value;
    }
    return true;
  }

  /** Adds a key that does not exist yet. */
  add(key: unknown, value: unknown): void {
    const place = this.#end;
    const block = this.#write(blockOf(place));
    block[slotOf(place)] = key;
    block[slotOf(place) + 1] = value;
    this.#places.set(key, place);
    this.#end++;
  }

  delete(key: unknown): boolean {
    const place = this.#places.get(key);
    if (place === undefined) return false;
    const number = blockOf(place);
    const block = this.#write(number);
    block[slotOf(place)] = NO_KEY;
    block[slotOf(place) + 1] = undefined;
    this.#places.delete(key);
    // The block stays until the call's changes are kept, since the next block of this number would come last.
    if (isEmpty(block)) this.#changes.whenKept(() => this.#drop(number));
    return true;
  }

  clear(): void {
    this.#changes.add(this, ALL, [this.#places, this.#blocks]);
    this.#places = new Map();
    this.#blocks = new Map();
  }

  /** A live iterator: it yields current values, and includes entries added during the iteration. */
  *[Symbol.iterator](): Generator<[key: unknown, value: unknown], undefined> {
    for (const number of this.#blocks.keys()) {
      for (let slot = FIRST_KEY; slot < BLOCK_SLOTS; slot += 2) {
        const block = this.#blocks.get(number);
        if (block !== undefined && block[slot] !== NO_KEY) yield [block[slot], block[slot + 1]];
      }
    }
  }

  /** The entries as they are now, to be read while further calls change them. */
  freeze(): Iterable<[key: unknown, value: unknown]> {
    this.#lastFrozen = this.#changes.last;
    return entriesOf([...this.#blocks.values()]);
  }

  putBack(number: number, before: unknown): void {
    if (number >= 0) this.#putBlockBack(number, before as Block | undefined);
    else if (number === ALL) [this.#places, this.#blocks] = before as [Map<unknown, number>, Map<number, Block>];
    else this.#putValueBack(VALUE - number, before);
  }

  /** The block with this number, made writable for the current call. */
  #write(number: number): Block {
    const { call } = this.#changes;
    const before = this.#blocks.get(number);
    if (before?.[0] === call) return before;
    if (call !== this.#createdBy) this.#changes.add(this, number, before);
    const block = before?.slice() ?? new Array<unknown>(BLOCK_SLOTS).fill(NO_KEY);
    block[0] = call;
    this.#blocks.set(number, block);
    return block;
  }

  #putValueBack(place: number, before: unknown): void {
    const block = this.#blocks.get(blockOf(place));
    if (block !== undefined) block[slotOf(place) + 1] = before;
  }

  #putBlockBack(number: number, before: Block | undefined): void {
    for (const [key] of entriesOf([this.#blocks.get(number) ?? []])) {
      // The key may be back in another block, which was restored earlier.
      if (blockOf(this.#places.get(key) ?? 0) === number) this.#places.delete(key);
    }
    if (before === undefined) {
      this.#blocks.delete(number);
      return;
    }
    this.#blocks.set(number, before);
    for (let at = 0; at < BLOCK_ENTRIES; at++) {
      const key = before[FIRST_KEY + 2 * at];
      if (key !== NO_KEY) this.#places.set(key, number * BLOCK_ENTRIES + at);
    }
  }

  #drop(number: number): void {
    if (isEmpty(this.#blocks.get(number) ?? [])) this.#blocks.delete(number);
  }
}

function blockOf(place: number): number {
  return Math.floor(place / BLOCK_ENTRIES);
}

function slotOf(place: number): number {
  return FIRST_KEY + 2 * (place % BLOCK_ENTRIES);
}

function isEmpty(block: Block): boolean {
  return entriesOf([block]).next().done === true;
}

function* entriesOf(blocks: readonly Block[]): Generator<[key: unknown, value: unknown], undefined> {
  for (const block of blocks) {
    for (let slot = FIRST_KEY; slot < block.length; slot += 2) {
      if (block[slot] !== NO_KEY) yield [block[slot], block[slot + 1]];
    }
  }
}
