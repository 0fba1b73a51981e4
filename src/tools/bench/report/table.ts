import { foldWords, splitTable, transpose } from "../../text/table.ts";
import type { BenchResult, Figure } from "../harness/document.ts";
import { short } from "../harness/figures.ts";
import { NO_LEADER, OVERLOADED, TIMEOUTS } from "../harness/incidents.ts";

/** How many columns a table may have where no terminal limits it. */
const DEFAULT_WIDTH = 120;

type Label = readonly [heading: string, cell: (result: BenchResult) => string];

/** How a table shows the figure `name`. */
export interface FigureColumn {
  readonly name: string;
  readonly heading: string;
  readonly format: (value: number) => string;
}

/** The results that belong in one table, and its columns. */
export interface ResultTable {
  readonly results: readonly BenchResult[];
  /** The columns before the figures. */
  readonly labels: readonly Label[];
  readonly figures: readonly FigureColumn[];
}

/** Divides results into tables: one for each benchmark, set of parameters and first figure. */
export function tablesOf(all: readonly BenchResult[]): ResultTable[] {
  const shapeOf = ({ bench, parameters }: BenchResult) => [bench, Object.keys(parameters)].join("\n");
  const kindOf = (result: BenchResult) => {
    const isModel = (other: BenchResult) => shapeOf(other) === shapeOf(result) && !mayLackFigures(other);
    // A row that may lack its first figure joins the table of the row above, or else of the one below.
    const model = all.slice(0, all.indexOf(result) + 1).findLast(isModel) ?? all.find(isModel);
    return `${shapeOf(result)}\n${Object.keys(model?.figures ?? {})[0]}`;
  };
  return Array.from(Map.groupBy(all, kindOf).values(), (results) => ({
    // The rivals of one load are neighbours, in whichever order they were measured.
    results: [...Map.groupBy(results, ({ parameters }) => JSON.stringify(parameters)).values()].flat(),
    labels: labelsOf(results),
    figures: figureNames(results).map((name) => figureColumn(name, results)),
  }));
}

/** Whether a row is overloaded or has timeouts, or none of its calls has succeeded. */
function mayLackFigures({ incidents = [], distribution }: BenchResult): boolean {
  return distribution?.count === 0 || incidents.some(({ kind }) => [OVERLOADED, TIMEOUTS, NO_LEADER].includes(kind));
}

/** A figure that is whole in every run is a count, and has no decimals. */
function figureColumn(name: string, results: readonly BenchResult[]): FigureColumn {
  const isAlsoParameter = results.some(({ parameters }) => name in parameters);
  const isCount = results.flatMap(({ figures }) => figures[name]?.runs ?? []).every(Number.isInteger);
  const format = (value: number) => (isCount && Number.isInteger(value) ? value.toLocaleString("en") : short(value));
  return { name, heading: isAlsoParameter ? `${name} (measured)` : name, format };
}

function labelsOf(results: readonly BenchResult[]): ResultTable["labels"] {
  const parameter = (name: string) => [name, ({ parameters }: BenchResult) => String(parameters[name] ?? "")] as const;
  const incidentsOf = ({ incidents = [] }: BenchResult) =>
    incidents.map(({ kind, count }) => (count > 1 ? `${kind} ×${count}` : kind)).join(", ");
  return [
    ["", ({ series }) => series],
    ...Object.keys(results[0]?.parameters ?? {}).map(parameter),
    ...(results.some(incidentsOf) ? [["incidents", incidentsOf] as const] : []),
  ];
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

/** Formats results as text. The tables show medians, and the spread of the first figure. */
export function resultTables(results: readonly BenchResult[], width = DEFAULT_WIDTH): string {
  return tablesOf(results)
    .flatMap((table) => partsOf(table, width))
    .map((lines) => lines.join("\n"))
    .join("\n\n");
}

/**
 * The lines of each part of a table. If it is too wide, the parameters that all rows share move to a caption. Then it
 * is transposed if the series can head its columns and all fit side by side, or else split between its figures.
 */
function partsOf(table: ResultTable, width: number): string[][] {
  const fits = (parts: string[][]) => parts.length === 1 && parts.flat().every(({ length }) => length <= width);
  const whole = splitTable(cellsOf(table), table.labels.length, width, "right");
  if (fits(whole)) return whole;

  const { results } = table;
  const { labels, settings } = withoutShared(table);
  const caption = settings === "" ? [] : [foldWords(settings, width)];
  const cells = cellsOf({ ...table, labels });
  const upright = splitTable(cells, labels.length, width, "right");
  const transposed = splitTable(transpose(cells), 1, width, "right");
  const hasDistinctSeries = new Set(results.map(({ series }) => series)).size === results.length;
  return [...caption, ...(!fits(upright) && hasDistinctSeries && fits(transposed) ? transposed : upright)];
}

/** The labels that differ among the rows of a table, and a caption with the others, or "" if there are none. */
export function withoutShared({ results, labels }: ResultTable): { labels: Label[]; settings: string } {
  const valuesOf = (cell: Label[1]) => [...new Set(results.map(cell))];
  const shared = labels.filter(([heading, cell]) => heading !== "" && valuesOf(cell).length === 1);
  const settings = shared.map(([heading, cell]) => `${heading} ${valuesOf(cell)[0]}`).join(", ");
  return { labels: labels.filter((label) => !shared.includes(label)), settings: settings && `${settings}:` };
}

function cellsOf({ results, labels, figures }: ResultTable): string[][] {
  const columns = figures.flatMap(({ name, heading, format }, at): Label[] => {
    const median = (result: BenchResult) => {
      const figure = result.figures[name];
      return figure === undefined ? "" : format(figure.median);
    };
    const spread = (result: BenchResult) => spreadOf(result.figures[name], format);
    const column: Label = [heading, median];
    return at === 0 && results.some(spread) ? [column, ["spread", spread]] : [column];
  });
  return transpose([...labels, ...columns].map(([heading, cell]) => [heading, ...results.map(cell)]));
}

/** The lowest and the highest value of a figure, or "" unless it has several runs. */
export function spreadOf(figure: Figure | undefined, format: FigureColumn["format"]): string {
  if (figure === undefined || figure.runs.length < 2) return "";
  return `${format(figure.low)}–${format(figure.high)}`;
}
