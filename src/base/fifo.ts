/**
 * The largest capacity that an empty queue retains. A larger buffer is released, since there may be thousands of idle
 * queues.
 */
const MAX_KEPT = 64;

/**
 * A FIFO queue on a ring buffer. `Array.prototype.shift` moves all other items, which takes 40 µs for 60,000 of them.
 */
export class Fifo<Item> implements Iterable<Item> {
  /** The items start at `#head` and wrap around. The capacity is a power of 2, or 0. */
  #ring: (Item | undefined)[] = [];
  #head = 0;
  #length = 0;

  get length(): number {
    return this.#length;
  }

  get first(): Item | undefined {
    return this.at(0);
  }

  get last(): Item | undefined {
    return this.at(this.#length - 1);
  }

  /** The item at `position`, counted from the head. */
  at(position: number): Item | undefined {
    if (position < 0 || position >= this.#length) return undefined;
    return this.#ring[(this.#head + position) & (this.#ring.length - 1)];
  }

  push(item: Item): void {
    if (this.#length === this.#ring.length) this.#grow();
    this.#ring[(this.#head + this.#length) & (this.#ring.length - 1)] = item;
    this.#length++;
  }

  /** Removes and returns the first item; undefined if there is none. */
  shift(): Item | undefined {
    if (this.#length === 0) return undefined;
    const item = this.#ring[this.#head];
    this.#ring[this.#head] = undefined;
    this.#head = (this.#head + 1) & (this.#ring.length - 1);
    this.#length--;
    if (this.#length === 0 && this.#ring.length > MAX_KEPT) this.clear();
    return item;
  }

  some(test: (item: Item) => boolean): boolean {
    for (let position = 0; position < this.#length; position++) if (test(this.at(position) as Item)) return true;
    return false;
  }

  /** Removes the items for which `isKept` returns false. */
  keep(isKept: (item: Item) => boolean): void {
    const kept = [...this].filter(isKept);
    this.clear();
    for (const item of kept) this.push(item);
  }

  clear(): void {
    this.#ring = [];
    this.#head = 0;
    this.#length = 0;
  }

  *[Symbol.iterator](): Iterator<Item> {
    for (let position = 0; position < this.#length; position++) yield this.at(position) as Item;
  }

  /** Doubles the capacity of the full buffer. */
  #grow(): void {
    const ring = new Array<Item | undefined>(Math.max(8, 2 * this.#length));
    for (let position = 0; position < this.#length; position++) ring[position] = this.at(position);
    this.#ring = ring;
    this.#head = 0;
  }
}
