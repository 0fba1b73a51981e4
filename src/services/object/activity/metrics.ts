import { counter, type HistogramValue, type Metric } from "../../../cluster/monitoring/metrics.ts";
import { BUCKETS_PER_DOUBLING, boundOf, TENTH_MS_BUCKET } from "./durations.ts";
import type { ActivityMeter, Counts } from "./meter.ts";

/** The buckets at which those of the histogram end: from 0.1 ms to 7 minutes, each twice the one before. */
const LAST_BUCKETS = Array.from({ length: 23 }, (_, at) => TENTH_MS_BUCKET + at * BUCKETS_PER_DOUBLING);

/** This process's calls and attempts since its start. */
export function activityMetrics({ totals }: ActivityMeter): Metric[] {
  const all = Object.entries(totals).flatMap(([kind, names]) =>
    Array.from(names, ([name, counts]) => ({ labels: { kind, name }, counts })),
  );
  return [
    {
      kind: "histogram",
      name: "flotilla_activity_duration_seconds",
      help: "How long the callers of a method have waited, or the attempts of timers, tasks and consumers have run.",
      unit: "seconds",
      values: all.map(({ labels, counts }) => ({ labels, ...histogramOf(counts) })),
    },
    counter(
      "flotilla_activity_failures_total",
      "The calls and attempts that have failed.",
      all.map(({ labels, counts }) => ({ labels, value: counts.failed })),
    ),
  ];
}

function histogramOf({ count, sumMs, durations }: Counts): Omit<HistogramValue, "labels"> {
  const upTo = (last: number) => durations.reduce((sum, inBucket, bucket) => sum + (bucket <= last ? inBucket : 0), 0);
  const buckets = LAST_BUCKETS.map((last) => ({
    le: Number((boundOf(last) / 1_000).toPrecision(10)),
    count: upTo(last),
  }));
  return { count, sum: sumMs / 1_000, buckets: [...buckets, { le: Number.POSITIVE_INFINITY, count }] };
}
