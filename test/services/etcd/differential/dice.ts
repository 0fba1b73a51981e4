import { createHash } from "node:crypto";

/** Seeded random choices. */
export class Dice {
  readonly #seed: number;
  #draws = 0;

  constructor(seed: number) {
    this.#seed = seed;
  }

  /** An integer from 0 up to, but not including, `limit`. */
  below(limit: number): number {
    return (
      createHash("sha256")
        .update(`${this.#seed} ${this.#draws++}`)
        .digest()
        .readUInt32BE() % limit
    );
  }

  percent(probability: number): boolean {
    return this.below(100) < probability;
  }

  pick<Item>(items: readonly Item[]): Item {
    return items[this.below(items.length)] as Item;
  }

  /** With this probability in percent the value, else undefined. */
  maybe<Value>(probability: number, value: Value): Value | undefined {
    return this.percent(probability) ? value : undefined;
  }

  /** Up to `most` items. */
  some<Item>(most: number, make: () => Item): Item[] {
    return Array.from({ length: this.below(most + 1) }, make);
  }
}
