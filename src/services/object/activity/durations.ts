// Durations are counted in buckets whose bounds grow by a constant factor. Stored figures have their numbers, so the bounds must
// never change.

/** Three buckets double the duration, so the middle of one is at most 13 % from its bounds. */
export const BUCKETS_PER_DOUBLING = 3;
/** The bucket that ends at 0.1 ms. Bucket 0 has all durations up to 0.003 ms. */
export const TENTH_MS_BUCKET = 5 * BUCKETS_PER_DOUBLING;

export function bucketOf(ms: number): number {
  return ms > 0 ? Math.max(0, Math.ceil(Math.log2(10 * ms) * BUCKETS_PER_DOUBLING) + TENTH_MS_BUCKET) : 0;
}

/** The longest duration of a bucket, in milliseconds. */
export function boundOf(bucket: number): number {
  return 2 ** ((bucket - TENTH_MS_BUCKET) / BUCKETS_PER_DOUBLING) / 10;
}

/**
 * The duration that this share of all durations does not exceed, to three digits.
 * @param pairs those of `Figures`, with `count` durations in all.
 */
export function percentileOf(pairs: readonly number[], count: number, share: number): number {
  let at = 0;
  for (let seen = pairs[1] as number; seen < share * count && at + 2 < pairs.length; seen += pairs[at + 1] as number)
    at += 2;
  return Number(boundOf((pairs[at] as number) - 0.5).toPrecision(3));
}
