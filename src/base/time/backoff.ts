/** The first and the longest delay of an exponential backoff, in milliseconds. */
export type Backoff = readonly [firstMs: number, maxMs: number];

/**
 * The delay after an attempt. The store of objects schedules retries with it, so its results must never change.
 * @param attempt counted from 0.
 */
export function backoff([firstMs, maxMs]: Backoff, attempt: number): number {
  return Math.min(maxMs, firstMs * 2 ** attempt);
}
