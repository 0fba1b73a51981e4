import { sum } from "../../../base/quantiles.ts";
import type { BenchResult, Timeline, TimelinePoint } from "../harness/document.ts";
import { short } from "../harness/figures.ts";
import { isVirtualResult } from "../harness/virtual.ts";
import { isSingleRun } from "./supported.ts";
import type { Chart, Line } from "./svg.ts";

/** A call may take no virtual time at all, which a logarithmic axis cannot show. */
const MIN_MS = 0.01;
const OUTCOMES: Readonly<Record<TimelinePoint["outcome"], Pick<Line, "name" | "marker" | "color">>> = {
  ok: { name: "succeeded", marker: "dot", color: "#0072b2" },
  unknown: { name: "failed, and may have been applied", marker: "cross", color: "#7a5195" },
  failed: { name: "failed, and was not applied", marker: "cross", color: "#d55e00" },
};

const WARM_UP = "The calls of the warm-up are neither drawn nor counted here.";
const FIRST_RUN = "This is the first run alone. The tables have the medians of all runs.";

/** For each result with a timeline, the latencies and the failures over time, with a band for each fault. */
export function timelines(results: readonly BenchResult[]): Chart[] {
  return results.flatMap((result) => {
    const { series, parameters, timeline } = result;
    if (timeline === undefined) return [];
    const setting = [series, ...Object.entries(parameters).map((parameter) => parameter.join(" "))].join(", ");
    return {
      title: `Calls during faults, first run: ${setting}`,
      x: { label: "seconds, when the call was due", scale: "linear" },
      y: { label: `ms, the slowest call of each ${timeline.sliceMs} ms`, scale: "log" },
      lines: Object.entries(OUTCOMES).map(([outcome, line]) => ({
        ...line,
        ...callsWith(outcome, timeline),
        isVirtual: isVirtualResult(result),
      })),
      notes: isSingleRun([result]) ? [WARM_UP] : [FIRST_RUN, WARM_UP],
      bands: {
        name: "a fault, with the longest time in which no call succeeded",
        spans: timeline.faults.map(({ kind, of, fromMs, toMs, withoutServiceMs }) => ({
          from: fromMs / 1_000,
          to: toMs / 1_000,
          label: [kind, of, `${short(withoutServiceMs)} ms`],
        })),
      },
    };
  });
}

function callsWith(outcome: string, timeline: Timeline): Pick<Line, "remark" | "points"> {
  const own = timeline.points.filter((point) => point.outcome === outcome);
  return {
    remark: callsOf(sum(own.map(({ count }) => count))),
    points: own.map(({ atMs, count, maxMs }) => ({
      x: atMs / 1_000,
      y: Math.max(MIN_MS, maxMs),
      title: `${callsOf(count)}, up to ${short(maxMs)} ms`,
    })),
  };
}

function callsOf(count: number): string {
  return count === 1 ? "1 call" : `${count.toLocaleString("en")} calls`;
}
