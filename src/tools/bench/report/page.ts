import { html, raw } from "hono/html";
import { warningsOf } from "../harness/busy.ts";
import type { BenchDocument, BenchResult, Figure } from "../harness/document.ts";
import { machineLine } from "../harness/machine.ts";
import { drawCharts } from "./charts.ts";
import { isSingleRun, SINGLE_RUN, supportedPart } from "./supported.ts";
import { type FigureColumn, spreadOf, tablesOf } from "./table.ts";

const STYLE = `body{font:15px/1.45 system-ui,sans-serif;margin:32px auto;max-width:1040px;padding:0 16px;color:#1c1c1c;background:#fff}
figure{margin:24px 0 36px}figcaption{font-weight:600;margin-bottom:6px}svg{width:100%;max-width:860px;display:block}
table{border-collapse:collapse;font-size:13px;margin:12px 0 20px;display:block;overflow-x:auto}
th,td{padding:3px 9px;text-align:right;border-bottom:1px solid #eee;white-space:nowrap}th{font-weight:600}
td:first-child,th:first-child{text-align:left}code{font:13px ui-monospace,monospace}.spread{color:#777}
.warning{padding:10px 14px;border-left:4px solid #d55e00;background:#fdf0e6}`;

const SPOILED = 'Some runs were spoiled: see "incidents" in the tables.';
const SEVERAL_RUNS = "A figure with a spread, in grey or as a bar, is the median of several runs.";

/** Renders the report as one self-contained HTML file: the charts, then all figures with their spread. */
export function drawReport(document: BenchDocument): string {
  const { machine, command, at, skipped } = document;
  const results = document.results.map(supportedPart);
  const notes = [...new Set(results.flatMap((result) => result.notes ?? []))];
  const missing = skipped.map(({ bench, reason }) => `${bench} was not run: ${reason.split("\n")[0] ?? ""}`);
  const versions = Object.entries(machine.versions).map(([name, version]) => `${name} ${version}`);
  const warnings = [...warningsOf(document), ...(results.some(({ incidents }) => incidents) ? [SPOILED] : [])];
  return String(html`<!doctype html>
<html lang="en"><head><meta charset="utf-8"><meta name="viewport" content="width=device-width">
<title>flotilla bench</title><style>${raw(STYLE)}</style></head><body>
<h1>flotilla bench</h1>
<p>${at}: <code>${command}</code><br>${machineLine(machine)}<br>${versions.join(", ")}</p>
${warnings.map((text) => html`<p class="warning"><strong>Warning.</strong> ${text}</p>\n`)}
<p>${isSingleRun(results) ? SINGLE_RUN : SEVERAL_RUNS} Figures of one machine say little about another.</p>
${drawCharts(results).map(({ title, svg }) => html`<figure><figcaption>${title}</figcaption>\n${raw(svg)}</figure>\n`)}
<h2>All figures</h2>
${tables(results)}
${[...notes, ...missing].map((note) => html`<p>${note}</p>\n`)}
</body></html>
`);
}

function tables(results: readonly BenchResult[]) {
  return tablesOf(results).map(({ results: group, labels, figures }) => {
    const names = [...labels.map(([name]) => name), ...figures.map((column) => column.heading)];
    const heading = names.map((name) => html`<th>${name}</th>`);
    const rows = group.map((result) => {
      const cells = labels.map(([, cell]) => html`<td>${cell(result)}</td>`);
      const values = figures.map(({ name, format }) => figureCell(result.figures[name], format));
      return html`<tr>${cells}${values}</tr>\n`;
    });
    return html`<h3>${group[0]?.bench}</h3>\n<table><tr>${heading}</tr>\n${rows}</table>\n`;
  });
}

function figureCell(figure: Figure | undefined, format: FigureColumn["format"]) {
  if (figure === undefined) return html`<td></td>`;
  const spread = spreadOf(figure, format);
  return html`<td>${format(figure.median)}${spread && html` <span class="spread">${spread}</span>`}</td>`;
}
