import { warningsAbout } from "../harness/busy.ts";
import type { BenchDocument, BenchResult, Figure } from "../harness/document.ts";
import { machineLine } from "../harness/machine.ts";
import { drawCharts } from "./charts.ts";
import { isSingleRun, SINGLE_RUN, supportedPart } from "./supported.ts";
import { escapeText } from "./svg.ts";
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
  return `<!doctype html>
<html lang="en"><head><meta charset="utf-8"><meta name="viewport" content="width=device-width">
<title>flotilla bench</title><style>${STYLE}</style></head><body>
<h1>flotilla bench</h1>
<p>${escapeText(at)}: <code>${escapeText(command)}</code><br>${escapeText(machineLine(machine))}<br>${escapeText(versions.join(", "))}</p>
${[...warningsAbout(machine), ...(results.some(({ incidents }) => incidents) ? [SPOILED] : [])]
  .map((text) => `<p class="warning"><strong>Warning.</strong> ${escapeText(text)}</p>`)
  .join("\n")}
<p>${isSingleRun(results) ? SINGLE_RUN : SEVERAL_RUNS} Figures of one machine say little about another.</p>
${drawCharts(results)
  .map(({ title, svg }) => `<figure><figcaption>${escapeText(title)}</figcaption>\n${svg}</figure>`)
  .join("\n")}
<h2>All figures</h2>
${tables(results).join("\n")}
${[...notes, ...missing].map((note) => `<p>${escapeText(note)}</p>`).join("\n")}
</body></html>
`;
}

function tables(results: readonly BenchResult[]): string[] {
  return tablesOf(results).map(({ results: group, labels, figures }) => {
    const heading = [...labels.map(([name]) => name), ...figures.map((column) => column.heading)]
      .map((name) => `<th>${escapeText(name)}</th>`)
      .join("");
    const rows = group.map((result) => {
      const cells = labels.map(([, cell]) => `<td>${escapeText(cell(result))}</td>`);
      const values = figures.map(({ name, format }) => figureCell(result.figures[name], format));
      return `<tr>${cells.join("")}${values.join("")}</tr>`;
    });
    return `<h3>${escapeText(group[0]?.bench ?? "")}</h3>\n<table><tr>${heading}</tr>\n${rows.join("\n")}</table>`;
  });
}

function figureCell(figure: Figure | undefined, format: FigureColumn["format"]): string {
  if (figure === undefined) return "<td></td>";
  const spread = spreadOf(figure, format);
  return `<td>${format(figure.median)}${spread && ` <span class="spread">${spread}</span>`}</td>`;
}
