import { html } from "hono/html";
import { plural } from "../../../base/quantities.ts";
import type { ClassInfo } from "../../../index.ts";
import { performance } from "../../../timers.ts";
import { valueAt } from "../../object/plain/value-at.ts";
import { type Context, urlOf } from "../context.ts";
import type { Fields } from "../data/app.ts";
import { scopeIn } from "../data/index-search.ts";
import { decodeSummary, encodeSummary } from "../data/lists/continuation.ts";
import { mistakesOf, warningsOf } from "../data/lists/doubts.ts";
import { queryIn } from "../data/lists/query.ts";
import { pathsIn, readerOf, sampleOf } from "../data/lists/read.ts";
import { fromStart } from "../data/lists/release.ts";
import { emptySummary, type Search, type Summary, summarize } from "../data/lists/summary.ts";
import { HttpError, statusOf } from "../http/errors.ts";
import type { Query, Target } from "../http/params.ts";
import { type Content, card, failure, link, loadCard, note, table } from "../view/elements.ts";
import { filterForm, groupTable, headline, warning } from "../view/filter.ts";
import { cut } from "../view/text.ts";
import { showValue } from "../view/value.ts";

/** How many fields a row shows, unless the query names more. */
const COLUMNS = 6;

interface List {
  readonly content: Content;
  readonly status?: number;
  /** The URL that the browser loads next. */
  readonly continuesAt?: string | undefined;
}

/** The form of a filter, and its totals and matches. @param allIds the list for a query that reads no field. */
export async function filteredList(context: Context, info: ClassInfo, allIds: () => Promise<Content>): Promise<List> {
  const since = performance.now();
  const { app, params } = context;
  const objects = app.objects(info.name);
  const sample = await sampleOf(objects);
  const form = filterForm(context, info, [...pathsIn(sample), ...info.indexes.flatMap(({ fields }) => fields)]);
  try {
    const { scope, warnings } = await scopeIn(params, objects, info);
    const search = { objects, info, query: queryIn(params, scope), sample, since };
    const counted = params.get("counted");
    const summary = await summarize(search, counted === null ? undefined : decodeSummary(app, search, counted));
    const mistakes = summary.skip === undefined ? mistakesOf(search, summary) : [];
    if (mistakes.length > 0 && summary.next === undefined) throw new HttpError(400, mistakes.join("\n"));
    const own = { ...fromStart(params), class: info.name };
    const targetOf = (state: Summary): Target => [
      "objects",
      { ...own, release: objects.release(), counted: encodeSummary(app, search, state) },
    ];
    const rest = summary.next && targetOf(summary);
    const onward: Target | undefined = rest && ["objects", { ...rest[1], auto: 1 }];
    const more = summary.more && targetOf(emptySummary(search.query, summary.index, summary.more));
    const progress =
      rest &&
      onward &&
      html`<p class="notice warning">This is not complete: it has read ${plural(summary.read, "object")} so far. ${
        params.has("auto")
          ? ["It continues by itself. ", link(context, rest, "Stop")]
          : link(context, onward, "Continue counting")
      }</p>`;
    const rows = search.query.paths.length === 0 ? allIds() : matchTable(context, search, summary, more);
    return {
      content: [
        form,
        progress,
        warnings.map(warning),
        result(context, search, summary, own, mistakes),
        await loadCard("Objects", rows),
      ],
      continuesAt: onward && params.has("auto") ? urlOf(context, onward) : undefined,
    };
  } catch (error) {
    return { content: [form, failure(error)], status: statusOf(error) };
  }
}

function result(context: Context, search: Search, summary: Summary, own: Query, mistakes: readonly string[]): Content {
  if (summary.skip !== undefined)
    return note(link(context, ["objects", own], "Back to the count and the first objects"));
  const { objects, query } = search;
  const csv = {
    ...own,
    sum: undefined,
    by: undefined,
    checked: mistakes.length === 0 ? objects.release() : undefined,
  };
  const doubts = mistakes.length > 0 ? mistakes : warningsOf(search, summary);
  return [
    doubts.map(warning),
    card("Result", [
      html`<header>${headline(query, summary)}${link(context, ["objects.csv", csv], "Download CSV", "button")}</header>`,
      groupTable(query, summary),
    ]),
  ];
}

async function matchTable(
  context: Context,
  search: Search,
  summary: Summary,
  more: Target | undefined,
): Promise<Content> {
  const { objects, info, query, sample } = search;
  if (summary.ids.length === 0)
    return note(summary.next === undefined ? "No objects match." : "No objects match so far.");
  const names = new Set([...query.paths, ...sample.flatMap((fields) => Object.keys(fields).slice(0, COLUMNS))]);
  const columns = [...names].slice(0, Math.max(COLUMNS, query.paths.length));
  const cellAt = (fields: Fields, path: string) =>
    valueAt(fields, path) !== undefined && showValue(valueAt(fields, path), 100);
  const rows: Content[][] = [];
  for await (const { items } of readerOf(objects)(summary.ids))
    for (const { id, fields } of items)
      rows.push([
        link(context, ["object", { class: info.name, id }], id),
        ...columns.map((path) => cellAt(fields, path)),
      ]);
  return [
    table(["Id", ...columns.map((path) => cut(path, 80))], rows, "wide"),
    more && note(link(context, more, "Next objects")),
  ];
}
