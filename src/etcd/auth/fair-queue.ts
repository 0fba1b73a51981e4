interface Lane<Item> {
  /** The oldest first. Never empty. */
  readonly items: Item[];
  readonly takesNewest: boolean;
}

/**
 * A bounded queue that one source cannot monopolise. Its lanes are served round-robin. Within a lane the oldest and the newest item alternate, so
 * that an item that follows a burst does not wait for all of it, and none starves.
 */
export class FairQueue<Item> {
  /** The lane that is served next comes first. */
  readonly #lanes = new Map<string, Lane<Item>>();
  readonly #capacity: number;
  #size = 0;

  constructor(capacity: number) {
    this.#capacity = capacity;
  }

  /** @returns the item that was dropped to stay within the capacity: the oldest of the longest lane. */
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
