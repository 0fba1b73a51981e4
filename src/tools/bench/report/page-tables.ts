import { html } from "hono/html";
import type { BenchResult, Figure } from "../harness/document.ts";
import { isVirtualResult } from "../harness/virtual.ts";
import { type FigureColumn, type ResultTable, spreadOf, tablesOf, withoutShared } from "./table.ts";

/** As many columns fit a window of 1,280 pixels. */
const MAX_COLUMNS = 13;
const MIN_FIGURES = 4;

/** Renders the tables of a report, each under a heading of its own. */
export function drawTables(results: readonly BenchResult[]) {
  const benches = Map.groupBy(tablesOf(results), (table) => table.results[0]?.bench);
  return [...benches].flatMap(([bench, tables]) =>
    tables.map((table, at) => {
      const subject = tables.length > 1 ? `, table ${at + 1}: ${subjectOf(table)}` : "";
      const time = table.results.every(isVirtualResult) ? " (virtual time)" : "";
      return html`<h3>${bench}${subject}${time}</h3>\n${drawParts(table)}`;
    }),
  );
}

function subjectOf({ results: [first], figures }: ResultTable): string {
  return first?.timeline ? "whole runs" : (figures[0]?.name ?? "no figures");
}

/** If a table is too wide, the parameters that all rows share move to a caption. Then it is split between its figures. */
function drawParts(table: ResultTable) {
  const { figures } = table;
  if (table.labels.length + figures.length <= MAX_COLUMNS) return drawTable(table);
  const { labels, settings } = withoutShared(table);
  const length = Math.max(1, Math.ceil(figures.length / Math.max(MIN_FIGURES, MAX_COLUMNS - labels.length)));
  const size = Math.ceil(figures.length / length);
  const parts = Array.from({ length }, (_, at) => figures.slice(at * size, (at + 1) * size));
  return html`${settings && html`<p>${settings}</p>\n`}${parts.map((figures) => drawTable({ ...table, labels, figures }))}`;
}

function drawTable({ results, labels, figures }: ResultTable) {
  const names = [...labels.map(([name]) => name), ...figures.map((column) => column.heading)];
  const rows = results.map((result) => {
    const cells = labels.map(([, cell]) => html`<td>${cell(result)}</td>`);
    const values = figures.map(({ name, format }) => figureCell(result.figures[name], format));
    return html`<tr>${cells}${values}</tr>\n`;
  });
  return html`<div class="table"><table><tr>${names.map((name) => html`<th>${name}</th>`)}</tr>\n${rows}</table></div>\n`;
}

function figureCell(figure: Figure | undefined, format: FigureColumn["format"]) {
  if (figure === undefined) return html`<td></td>`;
  const spread = spreadOf(figure, format);
  return html`<td>${format(figure.median)}${spread && html` <span class="spread">${spread}</span>`}</td>`;
}
