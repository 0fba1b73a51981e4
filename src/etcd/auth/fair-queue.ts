interface Lane<Item> {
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
  readonly #lanes = new Map<string, Lane<Item>>();
  readonly #capacity: number;
  #size = 0;

  constructor(capacity: number) {
    this.#capacity = capacity;
  }

  /** @returns the item that was dropped to stay within the capacity: the oldest of the longest subqueue. */
  add(name: string, item: Item): Item | undefined {
    const lane = this.#lanes.get(name) ?? { items: [], takesNewest: false };
    this.#lanes.set(name, lane);
    lane.items.push(item);
    if (++this.#size <= this.#capacity) return undefined;
    const [longest] = [...this.#lanes].reduce((one, other) =>
      other[1].items.length > one[1].items.length ? other : one,
    );
    return this.#removeAt(longest, 0);
  }

  /** Removes an item, if it is still queued. */
  delete(name: string, item: Item): void {
    const at = this.#lanes.get(name)?.items.indexOf(item) ?? -1;
    if (at >= 0) this.#removeAt(name, at);
  }

  /** Removes and returns the next item; undefined when there is none. */
  take(): Item | undefined {
    const [first] = this.#lanes;
    if (first === undefined) return undefined;
    const [name, { items, takesNewest }] = first;
    this.#lanes.delete(name);
    this.#lanes.set(name, { items, takesNewest: !takesNewest });
    return this.#removeAt(name, takesNewest ? -1 : 0);
  }

  #removeAt(name: string, at: number): Item | undefined {
    const { items } = this.#lanes.get(name) as Lane<Item>;
    if (items.length === 1) this.#lanes.delete(name);
    this.#size--;
    return items.splice(at, 1)[0];
  }
}
