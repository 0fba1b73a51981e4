import { html } from "hono/html";
import { formatCount, formatDuration, plural } from "../../../base/quantities.ts";
import type { Health, HealthProblem } from "../../../index.ts";
import type { Context } from "../context.ts";
import { nowOf, PERIODS, readSteps, spanOf } from "../data/activity.ts";
import type { Target } from "../http/params.ts";
import { explainTurnedOff, totalCharts } from "../view/activity.ts";
import { actionLink, badge, buttons, type Content, card, link, loadCard, note, table } from "../view/elements.ts";
import { page } from "../view/layout.ts";
import { cut } from "../view/text.ts";
import { showDate } from "../view/value.ts";
import { pauseLink } from "../view/work.ts";

const MAX_ROWS = 50;
const TITLES = { ok: "Healthy", warning: "Needs attention", failing: "Failing" };

export async function healthJson({ app, overdueMs }: Context): Promise<Response> {
  const health = await app.health({ overdueMs });
  return Response.json(health, { status: health.status === "failing" ? 503 : 200 });
}

export async function overviewPage(context: Context): Promise<Response> {
  const [health, activity, queues, consumers] = await Promise.all([
    context.app.health({ overdueMs: context.overdueMs }),
    loadCard("The last 24 hours", activityCharts(context).catch(explainTurnedOff)),
    loadCard("Queues", queueTable(context)),
    loadCard("Consumers", consumerTable(context)),
  ]);
  const { status, problems, unseen } = health;
  const now = showDate(new Date(Math.floor(nowOf(context.app) / 1_000) * 1_000));
  return page(
    context,
    { title: TITLES[status], section: "Overview", refreshSeconds: 5 },
    html`<div class="health ${status}"><h1>${summaryOf(health)}</h1><small>Checked at ${now}</small></div>`,
    card(
      "Problems",
      paged(context, "problems", problems, (some) => some.map((one) => problemItem(context, one, problems))),
    ),
    activity,
    queues,
    html`<div class="columns">${card("Classes", classTable(context))}${consumers}</div>`,
    card("Storage", storage(context, health)),
    card("Not visible from this process", unseen.length > 0 && unseen.map(note)),
    note(["For a monitor: ", link(context, ["health.json"], "health.json")]),
  );
}

function summaryOf({ status, problems: { length } }: Health): string {
  if (status === "ok") return "Everything is working.";
  if (status === "failing") return "The service is failing: it cannot handle requests.";
  return `The service is running, but ${plural(length, "problem needs", "problems need")} attention.`;
}

/** Shows a page of a list. The parameter `name` is its offset. */
function paged<Item>(context: Context, name: string, all: readonly Item[], show: (some: Item[]) => Content): Content {
  const from = Number(context.params.get(name)) || 0;
  const to = from + MAX_ROWS;
  const more = to < all.length && note(link(context, ["", { [name]: to }], `${formatCount(all.length - to)} more`));
  return all.length > 0 && [show(all.slice(from, to)), more];
}

function problemItem(context: Context, problem: HealthProblem, all: readonly HealthProblem[]): Content {
  const { code, status, message, advice, queue } = problem;
  const target = targetOf(problem);
  const text = html`<div>${badge(status)} <b>${cut(message, 1_000)}</b>${note(advice)}</div>`;
  const isPaused = all.some((one) => one.code === "queue-paused" && one.queue === queue);
  const pause = code === "tasks-failing" && queue !== undefined && !isPaused && pauseLink(context, queue, false);
  const actions = target && buttons(link(context, target, `Show ${target[0]}`, "button"), pause);
  return html`<article><header>${text}${actions}</header></article>`;
}

function targetOf({ code, queue, class: name, method }: HealthProblem): Target | undefined {
  if (method !== undefined) return ["activity", { kind: "call", name: method }];
  if (code === "tasks-failing") return ["tasks", { queue, state: "retrying" }];
  if (code === "timers-failing") return ["timers", { class: name, state: "retrying" }];
  const state = code.endsWith("-failed") ? "failed" : "waiting";
  if (queue !== undefined) return ["tasks", { queue, state }];
  return code.startsWith("timers-") ? ["timers", { state }] : undefined;
}

async function activityCharts(context: Context): Promise<Content> {
  const span = spanOf(PERIODS.day, nowOf(context.app));
  const charts = totalCharts(span, await readSteps(context.app, span));
  return [charts, note(link(context, ["activity"], "Compare with the day before"))];
}

async function queueTable(context: Context): Promise<Content> {
  const queues = (await context.app.queues()).toSorted((one, other) => other.failed - one.failed);
  const rowOf = ({ name: queue, pending, failed, isPaused, overdueMs }: (typeof queues)[number]) => [
    [
      link(context, ["tasks", { queue }], queue),
      isPaused && [" ", badge("paused")],
      overdueMs >= 10_000 && html` <small>${formatDuration(overdueMs)} behind</small>`,
    ],
    formatCount(pending),
    failed === 0 ? "0" : link(context, ["tasks", { queue, state: "failed" }], badge(formatCount(failed), "failed")),
    buttons(pauseLink(context, queue, isPaused)),
  ];
  const headings = ["Queue", "Pending", "Failed", ""];
  return paged(context, "queues", queues, (some) => table(headings, some.map(rowOf))) || note("No queue has tasks.");
}

async function consumerTable(context: Context): Promise<Content> {
  const consumers = await context.app.consumers();
  const rowOf = ({ name, lag, next }: (typeof consumers)[number]) => [
    name,
    lag === 0 ? "up to date" : plural(lag, "event"),
    buttons(next !== undefined && actionLink(context, ["skip", { consumer: name, position: next }], "Skip event…")),
  ];
  return paged(context, "consumers", consumers, (some) => table(["Consumer", "Lag", ""], some.map(rowOf)));
}

function classTable(context: Context): Content {
  const rows = context.app
    .classes()
    .map(({ name, indexes, hasHistory }) => [
      link(context, ["objects", { class: name }], name),
      indexes.map((index) => index.name).join(", ") || "none",
      hasHistory ? "yes" : "no",
    ]);
  return rows.length > 0 && table(["Class", "Indexes", "History"], rows);
}

function storage(context: Context, { archiveLagMs: lag }: Health): Content {
  const state = lag ? `${formatDuration(Math.max(lag, 1_000))} behind` : "up to date";
  const archive = lag === undefined ? "This process sees no archive." : `The archive is ${state}.`;
  return [
    html`<header><span>${archive}</span>${actionLink(context, ["purge"], "Purge…")}</header>`,
    context.runs
      .unfinished()
      .map(([run, { name, progress }]) =>
        note([badge("running"), " ", link(context, ["progress", { run }], name), ` ${progress}`]),
      ),
  ];
}
