import { html, raw } from "hono/html";
import { warningsOf } from "../harness/busy.ts";
import type { BenchDocument } from "../harness/document.ts";
import { incidentKinds } from "../harness/incidents.ts";
import { machineLine } from "../harness/machine.ts";
import { chartsOf } from "./charts.ts";
import { drawTables } from "./page-tables.ts";
import { isSingleRun, SINGLE_RUN, supportedPart } from "./supported.ts";

const STYLE = `body{font:15px/1.45 system-ui,sans-serif;margin:32px auto;max-width:1160px;padding:0 16px;color:#1c1c1c;background:#fff}
p{max-width:860px;overflow-wrap:anywhere}figure{margin:24px 0 36px}figcaption{font-weight:600;margin-bottom:6px}
svg{width:100%;max-width:860px;display:block}.table{overflow-x:auto}table{border-collapse:collapse;font-size:13px;margin:12px 0 20px}
th,td{padding:3px 9px;text-align:right;vertical-align:top;border-bottom:1px solid #eee}th{font-weight:600;vertical-align:bottom}
td:first-child,th:first-child{text-align:left}code{font:13px ui-monospace,monospace}.spread{display:block;white-space:nowrap;color:#666;font-size:11px}
.warning{padding:10px 14px;border-left:4px solid #d55e00;background:#fdf0e6}`;

/** Only a report has this title. */
export const TITLE = "<title>flotilla bench</title>";
const SEVERAL_RUNS = "A figure with a spread below it is the median of several runs.";

/** Renders the report as one self-contained HTML file: the charts, all figures with their spread, and then the setup. */
export function drawReport(document: BenchDocument): string {
  const { machine, command, at, skipped } = document;
  const results = document.results.map(supportedPart);
  const names = [...new Set(results.map(({ bench }) => bench))];
  const notes = [...new Set(results.flatMap((result) => result.notes ?? []))];
  const parameters = results.flatMap((result) => Object.keys(result.parameters));
  // The first chart cannot be read without the meaning of its parameters.
  const meanings = notes.filter((note) => parameters.some((name) => note.startsWith(`"${name}" is `)));
  const missing = skipped.map(({ bench, reason }) => `${bench} was not run: ${reason.split("\n")[0] ?? ""}`);
  const versions = Object.entries(machine.versions).map(([name, version]) => `${name} ${version}`);
  const kinds = incidentKinds(results);
  const spoiled = kinds === "" ? [] : [`Some runs were spoiled (${kinds}): see "incidents" in the tables.`];
  const [answer, ...charts] = chartsOf(document).map(
    ({ title, svg }) => html`<figure><figcaption>${title}</figcaption>\n${raw(svg)}</figure>\n`,
  );
  return String(html`<!doctype html>
<html lang="en"><head><meta charset="utf-8"><meta name="viewport" content="width=device-width">
${raw(TITLE)}<style>${raw(STYLE)}</style></head><body>
<h1>${names.length === 1 ? names[0] : "flotilla bench"}</h1>
<p><code>${command}</code></p>
${[...warningsOf(document), ...spoiled].map((text) => html`<p class="warning"><strong>Warning.</strong> ${text}</p>\n`)}
${answer}${[...meanings, ...missing].map((text) => html`<p>${text}</p>\n`)}${charts}
<h2>All figures</h2>
<p>${isSingleRun(results) ? SINGLE_RUN : SEVERAL_RUNS}</p>
${drawTables(results)}
${notes.filter((note) => !meanings.includes(note)).map((note) => html`<p>${note}</p>\n`)}
<h2>Machine and versions</h2>
<p>Measured at ${at}. Figures in real time say little about another machine.</p>
<p>${machineLine(machine)}</p>
<p>${versions.join(", ")}</p>
</body></html>
`);
}
