import type { IndexInfo } from "../../../index.ts";
import type { Context } from "../context.ts";
import { classOf } from "../data/app.ts";
import { indexOf, rangeIn, scopeParams } from "../data/index-search.ts";
import { fromStart, isOfOtherRelease } from "../data/lists/release.ts";
import { pick } from "../http/params.ts";
import {
  actionLink,
  buttons,
  type Content,
  input,
  link,
  loadCard,
  note,
  searchForm,
  table,
  tabs,
} from "../view/elements.ts";
import { warning } from "../view/filter.ts";
import { heading, page } from "../view/layout.ts";
import { showValue } from "../view/value.ts";
import { filteredList } from "./filtered-list.ts";

const PAGE_SIZE = 50;

/** The objects of a class: all, those that pass a filter, or those in a range of an index. */
export async function classPage(context: Context): Promise<Response> {
  const { app, params } = context;
  const names = app.classes().map(({ name }) => name);
  const info = classOf(app, params.get("class") ?? names[0] ?? "");
  const { name, indexes, methods } = info;
  if (isOfOtherRelease(params, app.objects(name))) return otherReleasePage(context, name);
  const index = params.has("index") ? indexOf(info, params.get("index") ?? "") : undefined;
  const list = index ? undefined : await filteredList(context, info, () => listIds(context, name));
  return page(
    context,
    { title: name, section: "Objects", status: list?.status ?? 200, continuesAt: list?.continuesAt },
    heading(
      name,
      names.length > 1 &&
        tabs(
          context,
          names.map((one) => [one, ["objects", { class: one }], one === name]),
        ),
    ),
    indexes.length > 0 &&
      tabs(
        context,
        [undefined, ...indexes].map((one) => [
          one?.name ?? "By id",
          ["objects", { class: name, index: one?.name }],
          one === index,
        ]),
      ),
    index
      ? indexForm(context, name, index)
      : searchForm(context, ["object", { class: name, typed: 1 }], input("Id", "id", ""), "Open"),
    methods.length > 0 && context.canWrite && buttons(actionLink(context, ["call", { class: name }], "Call a method…")),
    index ? await loadCard("Objects", findByIndex(context, name, index)) : list?.content,
  );
}

function otherReleasePage(context: Context, name: string): Promise<Response> {
  return page(
    context,
    { title: name, section: "Objects", status: 409 },
    heading(name),
    warning(
      `Another release of ${name} began this count or list. It cannot continue here, since it would mix the values of both.`,
    ),
    note("If a deploy is in progress, wait until only one release is running."),
    buttons(link(context, ["objects", fromStart(context.params)], "Begin again", "button")),
  );
}

function indexForm(context: Context, name: string, index: IndexInfo): Content {
  const field = (label: string, param: string) => input(label, param, context.params.get(param));
  const fields = [
    index.fields.map((path, at) => field(path, `key${at}`)),
    field("From", "from"),
    field("Before", "to"),
  ];
  return [
    searchForm(context, ["objects", { class: name, index: index.name }], fields, "Find"),
    note(
      "Fill in fields from the left. The range applies to the first empty one. Write dates as 2026-12-24 10:15, in UTC.",
    ),
  ];
}

/** Loads no object, since each may have 64 MiB. */
async function listIds(context: Context, name: string): Promise<Content> {
  const { ids, next } = await context.app
    .objects(name)
    .list({ ...pick(context.params, ["prefix", "after"]), limit: 2 * PAGE_SIZE });
  if (ids.length === 0) return note("No objects.");
  return [
    buttons(ids.map((id) => link(context, ["object", { class: name, id }], id, "button chip"))),
    nextLink(context, next),
  ];
}

async function findByIndex(context: Context, name: string, index: IndexInfo): Promise<Content> {
  const objects = context.app.objects(name);
  const { range, warnings } = await rangeIn(context.params, objects, index);
  const select = [...new Set(index.fields.map((path) => path.replace(/\..*/s, "")))];
  const { items, next } = await objects.find(index.name, {
    ...range,
    ...pick(context.params, ["after"]),
    select,
    limit: PAGE_SIZE,
  });
  const rows = items.map(({ id, fields }) => [
    link(context, ["object", { class: name, id }], id),
    ...select.map((field) => showValue(fields[field], 100)),
  ]);
  return [
    warnings.map(warning),
    rows.length === 0 ? note("No objects match.") : table(["Id", ...select], rows, "wide"),
    nextLink(context, next, objects.release()),
    note(
      link(
        context,
        ["objects", { class: name, ...scopeParams(context.params), within: index.name }],
        "Count, total or download",
      ),
    ),
  ];
}

/** @param release for a position that holds values; see data/lists/release.ts. */
function nextLink(context: Context, after: string | undefined, release?: string): Content {
  const query = { ...fromStart(context.params), after, release };
  return after && note(link(context, ["objects", query], "Next objects"));
}
