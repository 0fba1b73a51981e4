import { html } from "hono/html";
import { formatCount, formatDuration, plural } from "../../../base/quantities.ts";
import type { ScheduledWork } from "../../../index.ts";
import type { Context } from "../context.ts";
import type { FoundWork } from "../data/scans.ts";
import { encodeTally, otherMessages, type Tally } from "../data/tally.ts";
import { type Selection, selectionOf, stateOf, type WorkItem, type WorkKind } from "../data/work.ts";
import { queryOf, type Target } from "../http/params.ts";
import { actionLink, badge, buttons, type Content, link, note, postForm, table } from "./elements.ts";
import { cut } from "./text.ts";
import { showTime, showValue } from "./value.ts";

export function workList(
  context: Context,
  kind: WorkKind,
  selection: Selection,
  { items, next, isPartial }: FoundWork,
): Content {
  const hint = selection.state === "failed" ? " Those that have attempts left are under Retrying." : "";
  const more = (label: string) => link(context, [kind.page, { ...selection, after: next }], label);
  return [
    items.map((item) => workItem(context, item, controls(context, kind, item, selection))),
    next === undefined
      ? items.length === 0 && note(`No ${context.params.has("after") ? "more " : ""}${kind.page}.${hint}`)
      : note(isPartial ? ["The scan has not finished. ", more("Continue")] : more(`Next ${kind.page}`)),
  ];
}

function controls(context: Context, kind: WorkKind, item: WorkItem, list: Selection): Content {
  const selection = { ...selectionOf(item), list: `?${queryOf(list)}` };
  const state = stateOf(item);
  const retry = [`retry-${kind.page}`, selection] as const;
  return buttons(
    (state === "failed" || state === "retrying") &&
      // A timer that repeats may catch up on many runs, which the preview counts.
      ("every" in item && (item.every ?? item.cron) !== undefined
        ? actionLink(context, retry, "Retry…")
        : postForm(context, retry, html`<button>Retry</button>`)),
    state === "scheduled" && actionLink(context, [`run-${kind.page}`, selection], "Run now…"),
    actionLink(context, [`cancel-${kind.page}`, { ...selection, state: item.state }], "Cancel…"),
  );
}

export function workItem(context: Context, item: WorkItem, actions?: Content): Content {
  const { state, key, origin, due, failures, failedAt, error, stack, cause } = item;
  const own =
    "queue" in item
      ? { Input: showValue(item.input), Group: item.group }
      : {
          Arguments: item.args.length > 0 && showValue(item.args),
          Repeats:
            item.every === undefined
              ? item.cron && `${item.cron} ${item.timeZone ?? ""}`
              : `every ${formatDuration(item.every)}`,
        };
  const facts: Record<string, Content> = {
    ...own,
    "Not decoded": item.decodeError && cut(item.decodeError, 1_000),
    Due: state === "waiting" && due && showTime(due),
    Attempts: failures > 0 && [`${formatCount(failures)} failed`, failedAt && [", the last at ", showTime(failedAt)]],
    Error: error && [
      html`<code class="error">${cut(error, 1_000)}</code>`,
      stack && html`<details><summary>Stack</summary><pre>${cut(stack, 8_000)}</pre></details>`,
    ],
    Cause: cause !== undefined && showValue(cause),
  };
  const name = "queue" in item ? item.queue : `${item.method}()`;
  const object = origin?.id && link(context, ["object", { ...origin }], `${origin.class} ${origin.id}`);
  const rows = Object.entries(facts).filter(([, fact]) => fact);
  return html`<article><header><div>${badge(stateOf(item))} <b>${name}</b> ${object} <small>${key}</small></div>${actions}</header>${table([], rows, "pairs")}</article>\n`;
}

const CONDITIONS: Readonly<Record<string, string>> = {
  error: "error contains",
  exactError: "error is",
  errorGroup: "error is like",
};

/** The conditions of a selection, with their labels. */
export function conditionsOf(selection: Selection): [name: string, label: string, value: string][] {
  return Object.entries(selection).map(([name, value]) => [name, CONDITIONS[name] ?? name, value]);
}

/** A count cuts a message to this length, or to one less within a surrogate pair. */
const MESSAGE_LENGTH = 200;

/** The distinct errors of the counted work, each with a link to the items that have it. */
export function messageList(context: Context, kind: WorkKind, selection: Selection, tally: Tally): Content {
  const others = otherMessages(tally);
  const isExact = tally.next === undefined && others === 0;
  const rows = tally.messages.map(([error, count]) => {
    const size = badge(`${formatCount(count)}${isExact ? "" : "+"}`, "failed");
    const label = link(context, [kind.page, { ...selection, exactError: error }], html`<code>${error}</code>`);
    return html`<article>${size} ${label}</article>\n`;
  });
  const mayBeCut = tally.messages.some(([error]) => error.length >= MESSAGE_LENGTH - 1);
  return (
    rows.length > 0 && [
      rows,
      others > 0 && note(`Not listed: the errors of ${plural(others, `more ${kind.noun}`)}.`),
      mayBeCut && note(`Only the first ${MESSAGE_LENGTH} characters are compared, so the rest may differ.`),
      rows.length > 1 && note("To act on only some of them, choose a message."),
    ]
  );
}

/** The scheduled work by queue or method, each with a link that runs it early. */
export function scheduledList(context: Context, kind: WorkKind, selection: Selection, tally: Tally): Content {
  const rows = tally.scheduled.map(({ filter, count, lastDue }) => {
    const own = { ...selection, ...filter, state: "scheduled" };
    const size = badge(`${formatCount(count)}${tally.next === undefined ? "" : "+"}`, "scheduled");
    const label = link(context, [kind.page, own], scheduledName(filter));
    const run = actionLink(context, [`run-${kind.page}`, own], "Run early…");
    return html`<article><header><div>${size} ${label} <small>the last is due at ${showTime(new Date(lastDue))}</small></div>${run}</header></article>`;
  });
  const others = tally.scheduled.reduce((rest, { count }) => rest - count, tally.waiting - tally.retrying);
  return (
    rows.length > 0 && [rows, others > 0 && note(`${plural(others, `more ${kind.noun}`)}. Add a filter to see them.`)]
  );
}

export function scheduledName(filter: ScheduledWork["filter"]): string {
  return "queue" in filter ? filter.queue : `${filter.class && `${filter.class}.`}${filter.method}()`;
}

export function pauseLink(context: Context, queue: string, isPaused: boolean): Content {
  return actionLink(context, [isPaused ? "resume" : "pause", { queue }], isPaused ? "Resume…" : "Pause…");
}

export function formatTally({ total, isExact }: Tally, noun: string): string {
  if (isExact) return plural(total, noun);
  return total === 0 ? `an unknown number of ${noun}s` : `at least ${plural(total, noun)}`;
}

/** The current page, with a count that goes on from this one. */
export function continuationOf({ params }: Context, page: string, tally: Tally): Target {
  return [page, { ...Object.fromEntries(params), done: undefined, counted: encodeTally(tally) }];
}

/** Offers to continue a count on the current page, if it has not finished. */
export function continueCount(context: Context, page: string, tally: Tally): Content {
  if (tally.next === undefined) return false;
  return note([
    `The count ${tally.isExact ? "by error " : ""}has not finished. `,
    link(context, continuationOf(context, page, tally), "Continue counting"),
  ]);
}
