/**
 * The lowest integer from `low` up to, but not including, `high` that passes a test; `high` if none does.
 * @param passes must be monotonic: if an integer passes, so do all greater ones.
 */
export function firstPassing(low: number, high: number, passes: (at: number) => boolean): number {
  while (low < high) {
    // The bounds may exceed 32 bits, as the indexes of a log do, so only their difference is shifted.
    const middle = low + ((high - low) >>> 1);
    if (passes(middle)) high = middle;
    else low = middle + 1;
  }
  return low;
}

/** The position of the first key that is not less than `key`. */
export function lowerBound(sorted: readonly string[], key: string): number {
  return firstPassing(0, sorted.length, (at) => (sorted[at] as string) >= key);
}
