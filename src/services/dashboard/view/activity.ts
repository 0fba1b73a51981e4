import { html } from "hono/html";
import { formatCount, formatLatency, formatRounded } from "../../../base/quantities.ts";
import type { ActivityRow, RecentCalls } from "../../../index.ts";
import { HOUR_MS, isTurnedOff, type Span, type Step, type Subject } from "../data/activity.ts";
import { type Bar, barChart } from "./chart.ts";
import { badge, type Content, note, table } from "./elements.ts";
import { formatTimeOfDay } from "./text.ts";

const COUNTS = { minTop: 10, format: formatCount, formatTick: formatRounded };
const LATENCIES = { minTop: 10, format: formatLatency, formatTick: formatLatency };

/** Handles the failure of a read: says that activity is turned off, or throws the error again. */
export function explainTurnedOff(error: unknown): Content {
  if (!isTurnedOff(error)) throw error;
  return note(html`Activity is turned off: this process has the option <code>activity: false</code>.`);
}

export function unitOf({ stepMs }: Span): string {
  return stepMs === HOUR_MS ? "hour" : "minute";
}

/** The calls, the attempts of all other kinds, and the failures of both. */
export function totalCharts(span: Span, steps: readonly Step[]): Content {
  if (steps.every(({ rows }) => rows.length === 0)) return note(`No calls or attempts in the last ${span.label}.`);
  const calls = barsOf(steps, ({ kind }) => kind === "call");
  const attempts = barsOf(steps, ({ kind }) => kind !== "call");
  const failures = barsOf(steps).map(({ at, failed }) => ({ at, value: failed, failed }));
  return charts(
    span,
    [
      countChart(span, "Calls", calls),
      countChart(span, "Attempts", attempts),
      countChart(span, "Failures", failures, `${formatCount(sum(failures, "value"))} in all`),
    ],
    "Attempts are those of tasks, timers and consumers.",
  );
}

export function subjectCharts(
  span: Span,
  { kind }: Subject,
  steps: readonly Step[],
  before: readonly (ActivityRow | undefined)[],
): Content {
  const bars = steps.map(({ at, rows }, index) => ({ at, value: rows[0]?.p99Ms ?? 0, before: before[index]?.p99Ms }));
  const highest = Math.max(...bars.map(({ value }) => value));
  const summary = highest > 0 ? `up to ${formatLatency(highest)}` : "none";
  return charts(
    span,
    [
      barChart({ ...LATENCIES, title: `p99 of each ${unitOf(span)}`, summary, stepMs: span.stepMs, bars }),
      countChart(span, kind === "call" ? "Calls" : "Attempts", barsOf(steps)),
    ],
    before.some(Boolean) && html`<span class="key before">p99 the day before</span>`,
  );
}

export function recentCallTables({ waited, ran, errors }: RecentCalls): Content {
  const times = Object.entries({ "The method ran": ran, "Its callers waited": waited }).flatMap(([label, ms]) =>
    ms === undefined ? [] : [[label, formatLatency(ms.p50Ms), formatLatency(ms.p99Ms)]],
  );
  const rows = errors.map(({ text, at, count, isFault }) => [
    [isFault && [badge("fault", "warning"), " "], text],
    formatCount(count),
    `${formatTimeOfDay(at.getTime())} UTC`,
  ]);
  return [
    times.length > 0 ? table(["", "Median", "p99"], times, "figures") : note("This process has made no calls."),
    rows.length > 0 && table(["Most frequent errors", "Calls", "Latest"], rows),
    note(
      "These are the last hour's calls in this process's memory. Callers also wait for other methods and for the commit. An erasure or a purge drops the errors.",
    ),
  ];
}

function charts(span: Span, figures: Content, remark: Content): Content {
  return html`<div><div class="charts">${figures}</div>${note(html`<span class="key failed">failed</span> ${remark} <span>The last ${unitOf(span)} is still in progress.</span>`)}</div>`;
}

function countChart(span: Span, noun: string, bars: readonly Bar[], summary = summaryOf(bars)): Content {
  return barChart({ ...COUNTS, title: `${noun} per ${unitOf(span)}`, summary, stepMs: span.stepMs, bars });
}

function summaryOf(bars: readonly Bar[]): string {
  return `${formatCount(sum(bars, "value"))} in all, ${formatCount(sum(bars, "failed"))} failed`;
}

function barsOf(steps: readonly Step[], includes: (row: ActivityRow) => boolean = () => true) {
  return steps.map(({ at, rows }) => {
    const included = rows.filter(includes);
    return { at, value: sum(included, "count"), failed: sum(included, "failed") };
  });
}

function sum<Field extends string>(items: readonly { readonly [Name in Field]?: number }[], field: Field): number {
  return items.reduce((total, item) => total + (item[field] ?? 0), 0);
}
