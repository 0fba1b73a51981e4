// The charts with which a report begins: the main figure of a table over one of the parameters that vary.
import type { BenchResult } from "../harness/document.ts";
import { linesOf } from "./lines.ts";
import type { Axis } from "./scale.ts";
import type { Chart } from "./svg.ts";
import { type ResultTable, tablesOf } from "./table.ts";

/** Whoever varies one of these asks what it costs. */
const FAULTS = ["drop", "delayMs", "diskMs"];
/** The figures of a loop. Any other figure of a script is its own. */
const OF_LOOPS = ["p50 ms", "p90 ms", "p99 ms", "max ms", "calls/s", "CPU µs a call", "failed", "threw"];
/** The main latency is the first of these for which there are enough samples. */
const TAILS = ["p99 ms", "p90 ms", "p50 ms", "max ms"];
/** From this ratio between its largest and its smallest value, an axis is logarithmic. */
const LOG_RATIO = 20;

/** The main figures of a script, and all of its own. Those are drawn even if nothing varies. */
export function scriptAnswers(results: readonly BenchResult[]): Chart[] {
  return tablesOf(results).flatMap((table) => {
    const names = namesIn(table);
    const isLoop = table.results.some(({ distribution }) => distribution);
    const own = isLoop ? names.filter((name) => !OF_LOOPS.includes(name)) : names;
    const over = axisOf(table.results);
    const main = isLoop && over !== undefined ? [tailOf(names), "calls/s"] : [];
    return [...main, ...own].map((figure) => chartOf(table.results, figure, over));
  });
}

/**
 * The main figure of each table in which a parameter varies.
 * @param hasCurves whether other charts draw these results over "outstanding".
 */
export function answers(results: readonly BenchResult[], hasCurves = false): Chart[] {
  return tablesOf(results).flatMap((table) => {
    const over = axisOf(table.results);
    if (over === undefined || (hasCurves && over === "outstanding")) return [];
    const names = namesIn(table);
    const isTail = ["latency", "nemesis"].includes(table.results[0]?.bench ?? "") && TAILS.includes(names[0] ?? "");
    const chart = chartOf(table.results, isTail ? tailOf(names) : (names[0] ?? ""), over);
    // By default `throughput` varies one parameter at a time, so most of its rows have no neighbour on this axis.
    return hasCurves ? { ...chart, lines: chart.lines.filter(({ points }) => points.length > 1) } : chart;
  });
}

function namesIn({ figures }: ResultTable): string[] {
  return figures.map(({ name }) => name);
}

function tailOf(names: readonly string[]): string {
  return TAILS.find((name) => names.includes(name)) ?? "";
}

function valuesOf(results: readonly BenchResult[], name: string): (string | number)[] {
  return [...new Set(results.map(({ parameters }) => parameters[name] ?? ""))];
}

/** The parameter for the horizontal axis: a fault, or else a number, or else any. Of those, the last with the most values. */
function axisOf(results: readonly BenchResult[]): string | undefined {
  const count = (name: string) => valuesOf(results, name).length;
  const varying = Object.keys(results[0]?.parameters ?? {}).filter((name) => count(name) > 1);
  const numbers = varying.filter((name) => valuesOf(results, name).every(Number.isFinite));
  const choices = [
    varying.filter((name) => FAULTS.includes(name)),
    numbers.filter((name) => name !== "outstanding"),
    numbers,
    varying,
  ];
  const best = choices.find(({ length }) => length > 0) ?? [];
  return best.toSorted((one, other) => count(one) - count(other)).at(-1);
}

function chartOf(results: readonly BenchResult[], figure: string, over = ""): Chart {
  const values = valuesOf(results, over);
  const isNumeric = values.every((value) => typeof value === "number");
  const lines = linesOf(results, { over, figures: [figure], known: [], ...(!isNumeric && { categories: values }) });
  const heights = lines.flatMap(({ points }) => points.flatMap(({ y, low = y, high = y }) => [low, high]));
  // In `nemesis`, the parameter "of" is the role of the peer that has the fault.
  const label = results[0]?.bench === "nemesis" && over === "of" ? "role" : over;
  return {
    title: `${results[0]?.bench}: ${figure}${label && ` over ${label}`}`,
    x: isNumeric ? numericAxis(label, values) : categoryAxis(label, values),
    y: { label: figure, scale: scaleFor(heights) },
    lines,
  };
}

function scaleFor(values: readonly number[]): Axis["scale"] {
  const least = Math.min(...values);
  return least > 0 && Math.max(...values) >= LOG_RATIO * least ? "log" : "linear";
}

/** The ticks are the values themselves, unless their labels would overlap. */
function numericAxis(label: string, values: readonly number[]): Axis {
  const scale = scaleFor(values);
  const sorted = values.toSorted((one, other) => one - other);
  const places = scale === "log" ? sorted.map(Math.log) : sorted;
  const gaps = places.slice(1).map((place, at) => place - (places[at] ?? 0));
  const hasRoom = Math.min(...gaps) * 12 >= Math.max(...places) - Math.min(...places);
  return { label, scale, ...(hasRoom && { isInset: true, ticks: sorted.map((at) => ({ at, text: String(at) })) }) };
}

/** How many characters fit side by side below a chart. */
const AXIS_CHARACTERS = 90;

function categoryAxis(label: string, values: readonly (string | number)[]): Axis {
  const room = Math.max(3, Math.floor(AXIS_CHARACTERS / (values.length + 1)));
  const shorten = (text: string) => (text.length > room ? `${text.slice(0, room - 1)}…` : text);
  const ticks = values.map((value, at) => ({ at, text: shorten(String(value)) }));
  return { label, scale: "linear", isInset: true, ticks };
}
