import type { HistogramValue } from "../../cluster/monitoring/metrics.ts";

/**
 * Estimates a quantile of the values recorded between two readings of a histogram, interpolating logarithmically within
 * a bucket. Returns undefined if no value was recorded.
 * @param part the quantile, from 0 to 1.
 */
export function quantile(
  now: HistogramValue | undefined,
  before: HistogramValue | undefined,
  part: number,
): number | undefined {
  if (now === undefined) return undefined;
  const counts = now.buckets.map(({ le, count }, at) => ({ le, count: count - (before?.buckets[at]?.count ?? 0) }));
  const total = counts.at(-1)?.count ?? 0;
  if (total <= 0) return undefined;
  const wanted = part * total;
  const at = counts.findIndex(({ count }) => count >= wanted);
  const [upper, lower] = [counts[at], counts[at - 1]];
  if (upper === undefined) return undefined;
  // The last bucket has no upper bound and the first no lower bound, so assume that each spans a factor of two.
  const high = Number.isFinite(upper.le) ? upper.le : (lower?.le ?? 1) * 2;
  const low = lower?.le ?? high / 2;
  const inBucket = upper.count - (lower?.count ?? 0);
  return low * (high / low) ** ((wanted - (lower?.count ?? 0)) / Math.max(1, inBucket));
}
