import type { Distribution } from "./document.ts";

const NANOS_PER_MS = 1e6;
const MAX_NANOS = 3_600_000 * NANOS_PER_MS;
/** Bucket `n` counts the latencies around e^(n / RESOLUTION) nanoseconds, so it is 0.05 % wide. */
const RESOLUTION = 2_000;
const bucketOf = (nanos: number) => Math.round(RESOLUTION * Math.log(Math.min(MAX_NANOS, Math.max(1, nanos))));
/** The percentiles of a distribution. They are densest near 100, to show the tail. */
const PERCENTS = [
  ...Array.from({ length: 20 }, (_, at) => at * 5),
  ...[96, 97, 98, 98.5, 99, 99.25, 99.5, 99.75, 99.9, 99.95, 99.975, 99.99, 99.995, 99.999],
];

/**
 * Latencies in a log histogram: three significant digits at any size, in a fixed amount of memory.
 */
export class Latencies {
  /** The histogram as plain data, which can be sent to another process. Its layout may change between releases. */
  readonly buckets = new Uint32Array(bucketOf(MAX_NANOS) + 1);
  /** The number of latencies. */
  count = 0;

  /** Adds a latency, in milliseconds. One above an hour counts as an hour. */
  record(ms: number): void {
    this.#put(bucketOf(ms * NANOS_PER_MS), 1);
  }

  /** Adds all latencies of another histogram. */
  add({ buckets }: Pick<Latencies, "buckets">): void {
    for (let at = 0; at < buckets.length; at++) this.#put(at, buckets[at] ?? 0);
  }

  #put(bucket: number, count: number): void {
    this.buckets[bucket] = (this.buckets[bucket] ?? 0) + count;
    this.count += count;
  }

  /** The quantile `part` (0 to 1), in ms; NaN if there are no latencies. */
  quantile(part: number): number {
    let rank = Math.max(1, Math.round(part * this.count));
    for (let at = 0; at < this.buckets.length; at++) {
      rank -= this.buckets[at] ?? 0;
      if (rank <= 0) return Math.exp(at / RESOLUTION) / NANOS_PER_MS;
    }
    return Number.NaN;
  }

  /** The percentiles by their names in the tables, such as "p99 ms". 100 is "max ms". */
  percentiles(...percents: number[]): Record<string, number> {
    const nameOf = (percent: number) => (percent === 100 ? "max ms" : `p${percent} ms`);
    return Object.fromEntries(percents.map((percent) => [nameOf(percent), this.quantile(percent / 100)]));
  }

  /** The quantiles that a result keeps, and that the report draws. */
  distribution(): Distribution {
    const parts = this.count === 0 ? [] : [...PERCENTS.map((percent) => percent / 100), 1];
    return { unit: "ms", count: this.count, quantiles: parts.map((part) => [part, this.quantile(part)]) };
  }
}

/** Merges the latencies of several runs. */
export function together(all: readonly Latencies[]): Latencies {
  const merged = new Latencies();
  for (const one of all) merged.add(one);
  return merged;
}
