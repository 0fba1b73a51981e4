import { median, quantile } from "../../../base/quantiles.ts";
import type { BenchResult, Figure, Incident, Timeline } from "./document.ts";
import { describeIncident, Incidents } from "./incidents.ts";
import { type Latencies, together } from "./latencies.ts";
import { partIn } from "./percentiles.ts";

/** What one run has measured. */
export interface Sample {
  /** The figures by name, which includes the unit. One that is undefined or not finite was not measured. */
  readonly figures: Readonly<Record<string, number | undefined>>;
  readonly latencies?: Latencies;
  /** The number of samples behind each percentile among the figures, by name. Default: that of `latencies`. */
  readonly counts?: Readonly<Record<string, number>>;
  /** The error of the first call that failed. */
  readonly failure?: string | undefined;
  readonly incidents?: readonly Incident[];
  readonly timeline?: Timeline;
}

/** Summarizes the runs of one row: their figures, all of their latencies, and what has gone wrong. */
export function summarize(
  samples: readonly Sample[],
): Pick<BenchResult, "figures" | "distribution" | "timeline" | "incidents"> & { notes: string[] } {
  const latencies = samples.flatMap((sample) => sample.latencies ?? []);
  const failure = samples.find((sample) => sample.failure !== undefined)?.failure;
  const incidents = new Incidents().take(samples.flatMap((sample) => sample.incidents ?? []));
  const notes = incidents.map(describeIncident);
  if (failure) notes.push(`Some calls failed. They are excluded from the latencies. The first failed with ${failure}`);
  return {
    figures: withCounts(figures(samples.map((sample) => sample.figures)), samples),
    ...(latencies.length > 0 && { distribution: together(latencies).distribution() }),
    ...(samples[0]?.timeline && { timeline: samples[0].timeline }),
    ...(incidents.length > 0 && { incidents }),
    notes,
  };
}

/** Adds to each percentile the fewest samples that a run had for it. */
function withCounts(found: Record<string, Figure>, samples: readonly Sample[]): Record<string, Figure> {
  const counted = Object.entries(found).map(([name, figure]) => {
    const runs = partIn(name) === undefined ? [] : samples.filter((sample) => Number.isFinite(sample.figures[name]));
    const counts = runs.flatMap((sample) => sample.counts?.[name] ?? sample.latencies?.count ?? []);
    return [name, counts.length === 0 ? figure : { ...figure, samples: Math.min(...counts) }];
  });
  return Object.fromEntries(counted);
}

/** Percentiles with their counts. Each name says which percentile it is, as in "p99 alone ms". */
export function percentilesOf(
  named: Readonly<Record<string, Latencies | undefined>>,
): Required<Pick<Sample, "figures" | "counts">> {
  const each = (read: (latencies: Latencies, name: string) => number) =>
    Object.fromEntries(Object.entries(named).flatMap(([name, one]) => (one ? [[name, read(one, name)]] : [])));
  return { figures: each((one, name) => one.quantile(partIn(name) ?? 1)), counts: each(({ count }) => count) };
}

/** The quotient of the figure `name` in two samples; NaN if one lacks it. */
export function ratio(name: string, one: Sample | undefined, other: Sample | undefined): number {
  return (one?.figures[name] ?? Number.NaN) / (other?.figures[name] ?? Number.NaN);
}

/** Summarizes each named figure over several runs, ignoring values that are missing or not finite. */
export function figures(runs: readonly Sample["figures"][]): Record<string, Figure> {
  const names = new Set(runs.flatMap((run) => Object.keys(run)));
  const found: Record<string, Figure> = {};
  for (const name of names) {
    const values = runs.map((run) => run[name]).filter((value): value is number => Number.isFinite(value));
    if (values.length > 0)
      found[name] = { median: median(values), low: quantile(values, 0), high: quantile(values, 1), runs: values };
  }
  return found;
}

/** Formats a number with about three significant digits and thousands separators. */
export function short(value: number): string {
  if (!Number.isFinite(value)) return "-";
  const digits = Math.abs(value) >= 100 ? 0 : Math.abs(value) >= 10 ? 1 : Math.abs(value) >= 1 ? 2 : 3;
  const [whole = "", part] = value.toFixed(value === 0 ? 0 : digits).split(".");
  const grouped = whole.replace(/\B(?=(\d{3})+$)/g, ",");
  return part === undefined ? grouped : `${grouped}.${part}`;
}
