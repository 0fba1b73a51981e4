/** An immutable set of optional steps, with one bit for each. */
export type StepSet = Uint32Array;

/** The set with one more step. */
export function withStep(set: StepSet, step: number): StepSet {
  const more = set.slice();
  more[step >>> 5] = (more[step >>> 5] ?? 0) | (1 << (step & 31));
  return more;
}

export function hasStep(set: StepSet, step: number): boolean {
  return (((set[step >>> 5] ?? 0) >>> (step & 31)) & 1) === 1;
}

/** Whether `set` has all steps of `part`. */
function contains(set: StepSet, part: StepSet): boolean {
  for (let word = 0; word < part.length; word++) {
    if (((part[word] ?? 0) & ~(set[word] ?? 0)) !== 0) return false;
  }
  return true;
}

/**
 * The places that a search has visited (Lowe's memoisation). A place is the set of definite steps that are done, with
 * the state after them. Its price is the set of optional steps that were used to get there.
 *
 * A search that revisits a place with the same optional steps, or a superset, can be pruned: the earlier visit could
 * still use any step that this one can.
 */
export class Visited {
  readonly #prices = new Map<string, StepSet[]>();
  #size = 0;

  /** The number of memoised visits. A place counts once for each of its minimal prices. */
  get size(): number {
    return this.#size;
  }

  /** Records a visit. @returns false if the place was visited before at the same price or a subset of it. */
  add(place: string, price: StepSet): boolean {
    const known = this.#prices.get(place);
    if (known === undefined) {
      this.#prices.set(place, [price]);
      this.#size++;
      return true;
    }
    if (known.some((lower) => contains(price, lower))) return false;
    const kept = known.filter((other) => !contains(other, price));
    this.#size += kept.length + 1 - known.length;
    kept.push(price);
    this.#prices.set(place, kept);
    return true;
  }
}
