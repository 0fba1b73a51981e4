/** Items indexed by due time. Each operation takes constant time per item and per elapsed slot. */
export class TimerWheel<Item> {
  readonly #slotMs: number;
  /** The items of each non-empty slot. */
  readonly #slots = new Map<number, Set<Item>>();
  readonly #slotOf = new Map<Item, number>();
  /** The first slot that {@link take} has not reached. */
  #next = 0;
  /** The remaining items of the slot before it. */
  #due: Iterator<Item, undefined> | undefined;

  /** @param slotMs the resolution. Times are in milliseconds from 0. */
  constructor(slotMs: number) {
    this.#slotMs = slotMs;
  }

  /** Adds an item, or moves it. One whose time has passed is due with the next slot. */
  set(item: Item, dueAt: number): void {
    this.delete(item);
    const slot = Math.max(this.#next, Math.ceil(dueAt / this.#slotMs));
    this.#slots.getOrInsertComputed(slot, () => new Set()).add(item);
    this.#slotOf.set(item, slot);
  }

  delete(item: Item): void {
    const slot = this.#slotOf.get(item);
    if (slot === undefined) return;
    this.#slotOf.delete(item);
    const items = this.#slots.get(slot);
    items?.delete(item);
    if (items?.size === 0) this.#slots.delete(slot);
  }

  /** Whether {@link take} would return an item. */
  hasDue(now: number): boolean {
    for (let slot = this.#next - 1; slot * this.#slotMs <= now; slot++) if (this.#slots.has(slot)) return true;
    return false;
  }

  /** Removes and returns an item that is due by `now`; undefined when there is none. */
  take(now: number): Item | undefined {
    for (;;) {
      const item = this.#due?.next().value;
      if (item !== undefined) {
        this.delete(item);
        return item;
      }
      if (this.#next * this.#slotMs > now) return undefined;
      this.#due = this.#slots.get(this.#next++)?.values();
    }
  }
}
