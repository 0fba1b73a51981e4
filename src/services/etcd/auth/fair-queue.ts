interface Subqueue<Item> {
  /** Oldest first. Never empty. */
  readonly items: Item[];
  readonly takesNewest: boolean;
}

/**
 * A bounded queue that one source cannot monopolise. Each source has a subqueue, and these are served round-robin. A
 * subqueue alternates between its oldest and newest item, so that an item that follows a burst does not wait for all of
 * it, and none starves.
 */
export class FairQueue<Item> {
  /** Ordered by which is served next. */
  readonly #subqueues = new Map<string, Subqueue<Item>>();
  readonly #capacity: number;
  #size = 0;

  constructor(capacity: number) {
    this.#capacity = capacity;
  }

  /** @returns the item that was dropped to stay within the capacity: the oldest of the longest subqueue. */
  add(name: string, item: Item): Item | undefined {
    const subqueue = this.#subqueues.getOrInsertComputed(name, () => ({ items: [], takesNewest: false }));
    subqueue.items.push(item);
    if (++this.#size <= this.#capacity) return undefined;
    const [longest] = [...this.#subqueues].reduce((one, other) =>
      other[1].items.length > one[1].items.length ? other : one,
    );
    return this.#removeAt(longest, 0);
  }

  /** Removes an item, if it is still queued. */
  delete(name: string, item: Item): void {
    const at = this.#subqueues.get(name)?.items.indexOf(item) ?? -1;
    if (at >= 0) this.#removeAt(name, at);
  }

  /** Removes and returns the next item; undefined when there is none. */
  take(): Item | undefined {
    const [first] = this.#subqueues;
    if (first === undefined) return undefined;
    const [name, { items, takesNewest }] = first;
    this.#subqueues.delete(name);
    this.#subqueues.set(name, { items, takesNewest: !takesNewest });
    return this.#removeAt(name, takesNewest ? -1 : 0);
  }

  #removeAt(name: string, at: number): Item | undefined {
    const { items } = this.#subqueues.get(name) as Subqueue<Item>;
    if (items.length === 1) this.#subqueues.delete(name);
    this.#size--;
    return items.splice(at, 1)[0];
  }
}
