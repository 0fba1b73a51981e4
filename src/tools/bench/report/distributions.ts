import type { BenchResult, Distribution } from "../harness/document.ts";
import { incidentKinds } from "../harness/incidents.ts";
import { samplesNeededFor } from "../harness/percentiles.ts";
import { numberedParts } from "./lines.ts";
import { distinctionsAmong } from "./names.ts";
import type { Axis } from "./scale.ts";
import type { Chart, Line } from "./svg.ts";

const TICKS = [0, 50, 90, 99, 99.9, 99.99, 99.999].map((percent) => ({
  at: stretched(percent / 100),
  text: `${percent} %`,
}));

/** The position of a quantile on a logarithmic axis that stretches the tail. */
function stretched(part: number): number {
  return 1 / (1 - part);
}

/**
 * The distributions of latencies among the results. A line has the percentiles that its samples support, and ends at
 * 100 % with the slowest sample.
 * @param samples what was timed, in the plural.
 */
export function distributions(results: readonly BenchResult[], title: string, samples = "calls"): Chart[] {
  const found = results.flatMap(({ distribution, ...row }) => (distribution?.count ? { ...row, distribution } : []));
  const distinctionsOf = distinctionsAmong(found);
  return numberedParts(found, title).map(({ title, part: some }) => {
    const last = Math.max(1, ...some.flatMap(({ distribution }) => percentilesOf(distribution).map(({ x }) => x)));
    const end = { at: 4 * last, text: "100 %" };
    const ticks = [...TICKS.filter((tick) => tick.at <= last * 1.001), end];
    const x: Axis = { label: `part of the ${samples} that is not slower`, scale: "log", ticks };
    return {
      title,
      x,
      y: { label: "ms", scale: "log" },
      lines: some.map((result) => ({
        name: distinctionsOf(result).join(", ") || result.series,
        remark: incidentKinds([result]),
        points: [...percentilesOf(result.distribution), ...slowestOf(result.distribution, end.at)],
      })),
    };
  });
}

function percentilesOf({ count, quantiles }: Distribution): Line["points"] {
  return quantiles
    .filter(([part]) => count >= samplesNeededFor(part))
    .map(([part, y]) => ({ x: stretched(part), y, title: `${(part * 100).toFixed(3)} %: ${milliseconds(y)}` }));
}

function slowestOf({ count, quantiles }: Distribution, x: number): Line["points"] {
  return quantiles
    .filter(([part]) => part === 1)
    .map(([, y]) => ({ x, y, title: `the slowest of ${count}: ${milliseconds(y)}` }));
}

function milliseconds(value: number): string {
  return `${value >= 100 ? Math.round(value) : value.toPrecision(3)} ms`;
}
