import type { BenchResult, Figure } from "../harness/document.ts";
import { short } from "../harness/figures.ts";
import { incidentKinds } from "../harness/incidents.ts";
import { isVirtualResult } from "../harness/virtual.ts";
import { distinctionsAmong } from "./names.ts";
import type { Chart, Line } from "./svg.ts";

/** The maximum number of solid lines in a chart. There are as many colours. */
const MAX_LINES = 8;

/** How results become lines. */
export interface Plot {
  /** The parameter on the horizontal axis. */
  readonly over: string;
  /** Its values in their order on the axis, if they are not numbers. */
  readonly categories?: readonly (string | number)[];
  /** A result is drawn with the first of these figures that it has. */
  readonly figures: readonly string[];
  /** The beginning of a line's name. */
  nameOf?(result: BenchResult): string;
  /** What that name, the axis or the title already says: parameters by their names, and "series". */
  readonly known: readonly string[];
  readonly isDashed?: boolean;
}

/** A line for each series, and for each value of a parameter that is not on the axis. */
export function linesOf(results: readonly BenchResult[], plot: Plot): Line[] {
  const distinctionsOf = distinctionsAmong(results, [plot.over, ...plot.known]);
  const nameOf = (result: BenchResult) =>
    [plot.nameOf?.(result) ?? [], distinctionsOf(result)].flat().join(", ") || result.series;
  return Array.from(Map.groupBy(results, nameOf), ([name, own]) => ({
    name,
    remark: incidentKinds(own),
    contestant: own.find(({ bench }) => bench === "versus")?.series,
    isDashed: plot.isDashed ?? false,
    isVirtual: own.some(isVirtualResult),
    isUnordered: plot.categories !== undefined,
    points: pointsOf(own, plot, name),
  }));
}

function pointsOf(results: readonly BenchResult[], { over, categories, figures }: Plot, line: string): Line["points"] {
  return results
    .flatMap((result) => {
      const figure = figures.map((name): Figure | undefined => result.figures[name]).find((one) => one !== undefined);
      if (figure === undefined) return [];
      const { median, low, high } = figure;
      const value = result.parameters[over] ?? "";
      const title = `${line}${over && `, ${over} ${value}`}: ${short(median)}`;
      return [{ x: categories?.indexOf(value) ?? Number(value), y: median, low, high, title }];
    })
    .sort((one, other) => one.x - other.x);
}

/** Divides a chart that has too many solid lines to tell them apart. Each part has all dashed lines, the baselines. */
export function divide(chart: Chart): Chart[] {
  const solid = chart.lines.filter(({ isDashed }) => !isDashed);
  if (solid.length <= MAX_LINES) return [chart];
  return numberedParts(solid, chart.title).map(({ title, part }) => ({
    ...chart,
    title,
    lines: chart.lines.filter((line) => line.isDashed || part.includes(line)),
  }));
}

/** Spreads the lines, or what becomes lines, over as many charts as they need, and gives each chart a title. */
export function numberedParts<Value>(values: readonly Value[], title: string): { title: string; part: Value[] }[] {
  const length = Math.ceil(values.length / MAX_LINES);
  return Array.from({ length }, (_, at) => ({
    title: length > 1 ? `${title} (${at + 1} of ${length})` : title,
    part: values.slice(at * MAX_LINES, (at + 1) * MAX_LINES),
  }));
}
