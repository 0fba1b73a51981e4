import { drawWeighted, hashSeed, seededRandom } from "../../../base/random.ts";

/** Draws values from one random sequence. Uses only functions whose results are the same in all versions of Node.js. */
export class Draw {
  readonly random: () => number;

  /** @param parts what determines the sequence, such as a seed and names. */
  constructor(...parts: readonly (string | number)[]) {
    this.random = seededRandom(hashSeed(...parts));
  }

  /** True with this probability. */
  chance(probability: number): boolean {
    return this.random() < probability;
  }

  /** A uniformly distributed number in `[min, max)`. */
  between(range: readonly [min: number, max: number]): number {
    const min = range[0];
    return min + this.random() * (range[1] - min);
  }

  /** An integer from `min` to `max`, inclusive. */
  integer(min: number, max: number): number {
    return min + Math.floor(this.random() * (max - min + 1));
  }

  /**
   * A number in `[min, max)`, heavily skewed towards small values: for rates and sizes that span orders of magnitude.
   */
  skewed(range: readonly [min: number, max: number]): number {
    const min = range[0];
    const drawn = this.random();
    return min + drawn * drawn * drawn * (range[1] - min);
  }

  pick<Item>(items: readonly [Item, ...Item[]]): Item {
    return items[Math.floor(this.random() * items.length)] ?? items[0];
  }

  weighted<Key extends string>(weights: Readonly<Record<Key, number>>): Key {
    return drawWeighted(this.random, weights);
  }

  shuffled<Item>(items: readonly Item[]): Item[] {
    const shuffled = [...items];
    for (let at = shuffled.length - 1; at > 0; at--) {
      const other = Math.floor(this.random() * (at + 1));
      [shuffled[at], shuffled[other]] = [shuffled[other] as Item, shuffled[at] as Item];
    }
    return shuffled;
  }
}
