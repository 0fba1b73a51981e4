import { median, quantile } from "../../../base/quantiles.ts";
import type { BenchResult, Distribution, Figure, Incident, Timeline } from "./document.ts";
import { describeIncident, Incidents } from "./incidents.ts";
import { type Latencies, together } from "./latencies.ts";
import { partIn, samplesNeededFor } from "./percentiles.ts";

/** What one run has measured. */
export interface Sample {
  /** The figures by name, which includes the unit. One that is undefined or not finite was not measured. */
  readonly figures: Readonly<Record<string, number | undefined>>;
  readonly latencies?: Latencies | undefined;
  /** The number of samples behind each percentile among the figures, by name. Default: that of `latencies`. */
  readonly counts?: Readonly<Record<string, number>>;
  /** The error of the first call that failed. */
  readonly failure?: string | undefined;
  /** The number of calls for which the state machine threw. It becomes a figure if that happened in any run of the row. */
  readonly threw?: number | undefined;
  /** The error of the first of those. */
  readonly firstThrown?: string | undefined;
  readonly incidents?: readonly Incident[] | undefined;
  readonly timeline?: Timeline;
}

/** A sample with these figures, and with the outcomes of a loop's calls. */
export function withOutcomes(run: Omit<Sample, "figures">, figures: Sample["figures"]): Sample {
  const { latencies, failure, threw, firstThrown, incidents } = run;
  return { figures, latencies, failure, threw, firstThrown, incidents };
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
  const thrown = samples.find((sample) => sample.firstThrown !== undefined)?.firstThrown;
  if (thrown) notes.push(`The calls under "threw" count in the rate and the latencies. The first got ${thrown}`);
  const runs = samples.map(({ figures, threw }) => (thrown ? { ...figures, threw } : figures));
  return {
    figures: withCounts(figures(runs), samples),
    ...(latencies.length > 0 && { distribution: distributionOf(latencies) }),
    ...(samples[0]?.timeline && { timeline: samples[0].timeline }),
    ...(incidents.length > 0 && { incidents }),
    notes,
  };
}

/** The medians are computed like the figures of a table, so that a chart of them agrees with it. */
function distributionOf(all: readonly Latencies[]): Distribution {
  const pooled = together(all).distribution();
  const runs = all.filter(({ count }) => count > 0);
  if (runs.length < 2) return pooled;
  const supported = pooled.quantiles.filter(
    ([part]) => part === 1 || runs.every(({ count }) => count >= samplesNeededFor(part)),
  );
  const medians = supported.map(([part]) => {
    const values = runs.map((run) => run.quantile(part));
    return [part, median(values), quantile(values, 0), quantile(values, 1)] as const;
  });
  return { ...pooled, medians };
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
