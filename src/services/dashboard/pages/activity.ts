import { html } from "hono/html";
import { formatCount, formatLatency, formatRounded, formatShare } from "../../../base/quantities.ts";
import type { ActivityRow } from "../../../index.ts";
import type { Context } from "../context.ts";
import {
  type Comparison,
  dayBefore,
  nowOf,
  OTHER,
  PERIODS,
  type Range,
  readComparisons,
  readSteps,
  readStepsBefore,
  type Span,
  type Subject,
  slowdownOf,
  spanOf,
} from "../data/activity.ts";
import { READ } from "../data/app.ts";
import { HttpError } from "../http/errors.ts";
import { required } from "../http/params.ts";
import { explainTurnedOff, recentCallTables, subjectCharts, totalCharts, unitOf } from "../view/activity.ts";
import { badge, type Content, card, link, note, table, tabs } from "../view/elements.ts";
import { heading, page } from "../view/layout.ts";
import { cut, formatTimeOfDay } from "../view/text.ts";

const KINDS = { call: "method", timer: "timer", task: "queue", consumer: "consumer" };
const MAX_SLOWER = 5;

export async function activityPage(context: Context): Promise<Response> {
  const { app, params } = context;
  const period = keyOf(PERIODS, "period", params.get("period") ?? "hour");
  const subject = params.has("name")
    ? { kind: keyOf(KINDS, "kind", required(params, "kind")), name: required(params, "name") }
    : undefined;
  const span = spanOf(PERIODS[period], nowOf(app));
  const periods = Object.entries(PERIODS).map(
    ([name, { label }]) => [label, ["activity", { ...subject, period: name }], name === period] as const,
  );
  const recent = subject?.kind === "call" && app.recentCalls(subject.name, READ).then(recentCallTables);
  const content = await Promise.all([readComparisons(app, span), chartCard(context, span, subject), recent]).then(
    ([all, charts, calls]) => [
      tabs(context, periods),
      verdict(context, span, all),
      charts,
      card("Run time and errors", calls),
      card("Slowest first", comparisonTable(context, span, all)),
    ],
    explainTurnedOff,
  );
  return page(context, { title: "Activity", section: "Activity", refreshSeconds: 15 }, heading("Activity"), content);
}

function keyOf<Key extends string>(choices: Record<Key, unknown>, name: string, value: string): Key {
  if (Object.hasOwn(choices, value)) return value as Key;
  const known = Object.keys(choices).join(", ");
  throw new HttpError(400, `The parameter "${name}" must be one of ${known}, not ${JSON.stringify(value)}.`);
}

async function chartCard(context: Context, span: Span, subject: Subject | undefined): Promise<Content> {
  const { app, params } = context;
  if (subject === undefined) return card(`The last ${span.label}`, totalCharts(span, await readSteps(app, span)));
  const [steps, before] = await Promise.all([readSteps(app, span, subject), readStepsBefore(app, span, subject)]);
  const back = link(context, ["activity", { period: params.get("period") ?? undefined }], "Chart all activity");
  return card(`The ${KINDS[subject.kind]} ${cut(subject.name, 200)} in the last ${span.label}`, [
    subjectCharts(span, subject, steps, before),
    note(back),
  ]);
}

/** Names what has become slower, which need not be among the slowest. */
function verdict(context: Context, span: Span, all: readonly Comparison[]): Content {
  if (!all.some(({ current }) => current)) return false;
  if (!all.some(({ current, before }) => current && before))
    return note("The same hours of the day before have no figures to compare with.");
  const lines = all.flatMap((one) => {
    const rise = slowdownOf(one);
    if (rise === undefined) return [];
    return html`\n${nameOf(context, one)}: the ${rise.percentile} rose from ${formatLatency(rise.fromMs)} to <b>${formatLatency(rise.toMs)}</b>.`;
  });
  if (lines.length === 0) return note(`In the last ${span.label}, nothing was much slower than the day before.`);
  const more = lines.length > MAX_SLOWER && `\nThe table marks ${formatCount(lines.length - MAX_SLOWER)} more.`;
  return html`<p class="notice warning"><b>Slower than the day before</b>${lines.slice(0, MAX_SLOWER)}${more}</p>`;
}

function comparisonTable(context: Context, span: Span, all: readonly Comparison[]): Content {
  const earlier = dayBefore(span);
  // At least a step has passed, unless a virtual clock has just started in 1970.
  const elapsed = { from: span.from, to: Math.max(span.now, span.from + span.stepMs) };
  const rateOf = (row: ActivityRow | undefined, { from, to }: Range) =>
    formatRounded(((row?.count ?? 0) * span.stepMs) / (to - from));
  const rows = all.map((one) => {
    const { kind, current, before } = one;
    const cell = (value: Content, was: string) => [value, before && html` <small>was ${was}</small>`];
    const failures = current?.failed
      ? html`<b class="error">${shareOf(current)} (${formatCount(current.failed)})</b>`
      : shareOf(current);
    return [
      [nameOf(context, one), html` <small>${KINDS[kind]}</small> `, slowdownOf(one) && badge("slower", "warning")],
      cell(rateOf(current, elapsed), rateOf(before, earlier)),
      cell(failures, shareOf(before)),
      cell(latencyOf(current), latencyOf(before)),
    ];
  });
  const hours = `${formatTimeOfDay(earlier.from)} to ${formatTimeOfDay(earlier.to)} UTC`;
  return (
    rows.length > 0 && [
      table(["Name", `Per ${unitOf(span)}`, "Failed", "p99"], rows, "figures"),
      note(
        `“Was” is the day before, from ${hours}. The p99 is the time within which 99% finish. Choose a name to chart it.`,
      ),
    ]
  );
}

function nameOf(context: Context, { kind, name }: Subject): Content {
  const period = context.params.get("period") ?? undefined;
  return name === OTHER ? name : link(context, ["activity", { kind, name, period }], cut(name, 200));
}

function shareOf(row: ActivityRow | undefined): string {
  return row === undefined ? "–" : formatShare(row.failed, row.count);
}

function latencyOf(row: ActivityRow | undefined): string {
  return row === undefined ? "–" : formatLatency(row.p99Ms);
}
