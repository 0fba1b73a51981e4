import type { BenchResult, Figure } from "../harness/document.ts";
import { short } from "../harness/figures.ts";
import { groupBy } from "./group.ts";

/** Formats rows as text with aligned columns. The first row is the heading. */
function table(rows: readonly (readonly string[])[]): string {
  const widths = (rows[0] ?? []).map((_, column) => Math.max(...rows.map((row) => (row[column] ?? "").length)));
  return rows.map((row) => row.map((cell, column) => cell.padStart(widths[column] ?? 0)).join("  ")).join("\n");
}

/** The results that belong in one table, and its columns. */
export interface ResultTable {
  readonly results: readonly BenchResult[];
  readonly parameters: readonly string[];
  readonly figures: readonly string[];
}

/** Divides results into tables: one for each benchmark, set of parameters and first figure. */
export function tablesOf(all: readonly BenchResult[]): ResultTable[] {
  const kindOf = ({ bench, parameters, figures }: BenchResult) =>
    [bench, Object.keys(parameters), Object.keys(figures)[0]].join("\n");
  return groupBy(all, kindOf).map(([, results]) => ({
    results,
    parameters: Object.keys(results[0]?.parameters ?? {}),
    figures: figureNames(results),
  }));
}

/** The names of all figures. One that the first results lack keeps its place, so that p99 follows p50. */
function figureNames(results: readonly BenchResult[]): string[] {
  const names: string[] = [];
  for (const { figures } of results) {
    let at = -1;
    for (const name of Object.keys(figures)) {
      if (!names.includes(name)) names.splice(at + 1, 0, name);
      at = names.indexOf(name);
    }
  }
  return names;
}

/**
 * Formats results as text. The tables show medians, and the spread of the first figure.
 * @param maxWidth a table with longer lines is transposed, if that makes it narrower.
 */
export function resultTables(results: readonly BenchResult[], maxWidth = Number.POSITIVE_INFINITY): string {
  const format = (rows: string[][]) => {
    const upright = table(rows);
    const transposed = table((rows[0] ?? []).map((_, column) => rows.map((row) => row[column] ?? "")));
    return upright.indexOf("\n") > Math.max(maxWidth, transposed.indexOf("\n")) ? transposed : upright;
  };
  return tablesOf(results).map(cellsOf).map(format).join("\n\n");
}

function cellsOf({ results, parameters, figures }: ResultTable): string[][] {
  const heading = ["", ...parameters, ...figures.flatMap((name, at) => (at === 0 ? [name, "spread"] : [name]))];
  const rows = results.map((result) => [
    result.series,
    ...parameters.map((name) => String(result.parameters[name] ?? "")),
    ...figures.flatMap((name, at) => {
      const found = result.figures[name];
      return at === 0 ? [medianOf(found), spreadOf(found)] : [medianOf(found)];
    }),
  ]);
  return [heading, ...rows];
}

function medianOf(figure: Figure | undefined): string {
  return figure === undefined ? "" : short(figure.median);
}

function spreadOf(figure: Figure | undefined): string {
  if (figure === undefined || figure.runs.length < 2) return "";
  return `${short(figure.low)}–${short(figure.high)}`;
}
