import { html } from "hono/html";
import { formatCount, plural } from "../../../base/quantities.ts";
import type { Context } from "../context.ts";
import { countWork, scanWork } from "../data/scans.ts";
import type { Tally } from "../data/tally.ts";
import { type Selection, selectionIn, type WorkKind } from "../data/work.ts";
import { statusOf } from "../http/errors.ts";
import {
  actionLink,
  badge,
  buttons,
  type Content,
  card,
  chip,
  failure,
  input,
  link,
  note,
  searchForm,
  tabs,
} from "../view/elements.ts";
import { heading, page } from "../view/layout.ts";
import { conditionsOf, continueCount, formatTally, pauseLink, scheduledList, workList } from "../view/work.ts";

const PAGE_SIZE = 25;
const STATES = {
  Failed: "failed",
  Waiting: "waiting",
  Retrying: "retrying",
  Scheduled: "scheduled",
  Running: "running",
  All: undefined,
};

export async function workPage(context: Context, kind: WorkKind): Promise<Response> {
  const isTyped = context.params.has("typed");
  const selection = isTyped ? await typedSelection(context) : selectionIn(context.params);
  return listPage(context, kind, selection).catch((error: unknown) => {
    if (!isTyped || statusOf(error) !== 400) throw error;
    const options = { title: kind.title, section: kind.title, status: 400 };
    return page(context, options, heading(kind.title), failure(error), filters(context, kind, selection, true));
  });
}

async function listPage(context: Context, kind: WorkKind, selection: Selection): Promise<Response> {
  const { app, params } = context;
  const [found, tally, queue] = await Promise.all([
    scanWork(app, kind, selection, PAGE_SIZE, params.get("after") ?? undefined),
    countWork(app, kind, selection, params.get("counted")),
    selection.queue && queueState(context, selection.queue),
  ]);
  // The API refuses a bulk action without a filter.
  const hasBulk = Object.keys(selection).length > 0 && (tally.total > 0 || tally.next !== undefined);
  return page(
    context,
    { title: kind.title, section: kind.title },
    heading(kind.title, hasBulk && bulkActions(context, kind, selection, " all…", mayRetry(selection, tally))),
    tabs(
      context,
      statesOf(kind, selection).map(([label, state]) => [
        label,
        [kind.page, { ...selection, state }],
        state === selection.state,
      ]),
    ),
    filters(context, kind, selection),
    card("Queue", queue),
    continueCount(context, kind.page, tally),
    card("Most frequent errors", errorGroups(context, kind, selection, tally)),
    card("Scheduled", scheduledList(context, kind, selection, tally)),
    card(`Found ${formatTally(tally, kind.noun)}`, workList(context, kind, selection, found)),
  );
}

/** The tabs. Only links lead to all waiting work, and a timer is never running. */
function statesOf({ noun }: WorkKind, selection: Selection): [label: string, state: string | undefined][] {
  const isRare = (state?: string) => state === "waiting" || (state === "running" && noun === "timer");
  return Object.entries(STATES).filter(([, state]) => !isRare(state) || state === selection.state);
}

/** Drops the spaces around an error, and around a name unless a queue or class has them. */
async function typedSelection({ app, params }: Context): Promise<Selection> {
  const { error = "", ...rest } = selectionIn(params);
  const selection = { ...rest, ...(error.trim() !== "" && { error: error.trim() }) };
  for (const field of ["queue", "class"] as const) {
    const text = selection[field];
    if (text === undefined || text === text.trim()) continue;
    const known = field === "queue" ? await app.queues() : app.classes();
    if (!known.some(({ name }) => name === text)) selection[field] = text.trim() || text;
  }
  return selection;
}

/** A queue can be paused here even while it is empty, and so is not on the overview. */
async function queueState(context: Context, queue: string): Promise<Content> {
  const { isPaused = false, pending = 0 } = (await context.app.queues()).find(({ name }) => name === queue) ?? {};
  return html`<header><span><b>${queue}</b> has ${plural(pending, "pending task")} ${isPaused && badge("paused")}</span>${pauseLink(context, queue, isPaused)}</header>`;
}

function mayRetry({ state }: Selection, { failed, retrying, next }: Tally): boolean {
  return failed + retrying > 0 || (next !== undefined && state !== "scheduled" && state !== "running");
}

function bulkActions(
  context: Context,
  kind: WorkKind,
  selection: Selection,
  suffix: string,
  hasRetry: boolean,
): Content {
  return buttons(
    hasRetry && actionLink(context, [`retry-${kind.page}`, selection], `Retry${suffix}`),
    actionLink(context, [`cancel-${kind.page}`, selection], `Cancel${suffix}`, "danger"),
  );
}

/**
 * A form that adds conditions, and a link that removes each.
 * @param isRefused whether the form has its own conditions in its fields, so that the user can correct them.
 */
function filters(context: Context, kind: WorkKind, selection: Selection, isRefused = false): Content {
  const inputs = [
    kind.noun === "task" ? (["queue", "Queue"] as const) : (["class", "Class"] as const),
    ["error", "Error contains"],
    ["from", "Failed since (UTC)", "YYYY-MM-DD hh:mm"],
    ["to", "Failed before (UTC)", "YYYY-MM-DD hh:mm"],
  ] as const;
  const fields = inputs.map(([name, label, format]) =>
    input(label, name, (isRefused && selection[name]) || "", format),
  );
  const isInField = (name: string) => isRefused && inputs.some(([one]) => one === name);
  const kept: Selection = Object.fromEntries(Object.entries(selection).filter(([name]) => !isInField(name)));
  const { state: _state, ...conditions } = kept;
  const chips = conditionsOf(isRefused ? kept : conditions).map(([name, label, value]) => {
    const rest = { ...kept, [name]: undefined, ...(name === "class" && { id: undefined }) };
    return chip(context, [kind.page, rest], name === "error" ? name : label, value);
  });
  return [
    searchForm(context, [kind.page, { ...kept, typed: 1 }], fields, "Filter"),
    chips.length > 0 && buttons(chips),
  ];
}

function errorGroups(context: Context, kind: WorkKind, selection: Selection, tally: Tally): Content {
  const { errors, otherErrors, next } = tally;
  // A continued count has forgotten the rare errors of its earlier pages.
  const isExact = next === undefined && !(context.params.has("counted") && otherErrors > 0);
  const groups = errors.map(([error, count]) => {
    const group = { ...selection, errorGroup: error };
    const size = badge(`${formatCount(count)}${isExact ? "" : "+"}`, "failed");
    const label = link(context, [kind.page, group], html`<code>${error}</code>`);
    return html`<article><header><div>${size} ${label}</div>${bulkActions(context, kind, group, " these…", selection.state !== "running")}</header></article>`;
  });
  const others = otherErrors > 0 && note(`Other errors: ${plural(otherErrors, kind.noun)}.`);
  return groups.length > 0 && [groups, others];
}
