import { html } from "hono/html";
import { plural } from "../../../base/quantities.ts";
import type { HistoryEntry } from "../../../index.ts";
import type { Context } from "../context.ts";
import { type Fields, intendedId, objectIn, READ } from "../data/app.ts";
import { canTakeBack, latestEntries } from "../data/history.ts";
import { scanWork } from "../data/scans.ts";
import { TASKS, TIMERS, type WorkKind } from "../data/work.ts";
import { statusOf } from "../http/errors.ts";
import {
  actionLink,
  badge,
  buttons,
  type Content,
  card,
  failure,
  link,
  loadCard,
  note,
  table,
} from "../view/elements.ts";
import { heading, page, redirect } from "../view/layout.ts";
import { showMigration } from "../view/migration.ts";
import { cut } from "../view/text.ts";
import { showChanges, showTime, showValue } from "../view/value.ts";
import { workList } from "../view/work.ts";

const MAX_FIELDS = 200;
const MAX_WORK = 10;
const MAX_ENTRIES = 20;

/** An object with its work and history. Those may outlive it, so an absent object has a page too. */
export async function objectPage(context: Context): Promise<Response> {
  if (!context.params.has("id")) return redirect(context, ["objects", Object.fromEntries(context.params)]);
  const { info, objects, id, address, title } = objectIn(context);
  const intended = await intendedId(context);
  if (intended !== id) return redirect(context, ["object", { ...address, id: intended }]);
  const work = async (kind: WorkKind) =>
    workList(context, kind, address, await scanWork(context.app, kind, address, MAX_WORK));
  const pending = objects.pendingMigration(id, READ);
  // An edit or a call loads the object first, so neither can work if that fails.
  const loading = pending.then(
    (found) => ({ canLoad: true, migrated: found?.migrated }),
    () => ({ canLoad: false, migrated: {} }),
  );
  const [{ canLoad }, { status, content }, migration, ...cards] = await Promise.all([
    loading,
    Promise.all([objects.fields(id, READ), loading]).then(
      ([fields, { migrated }]) => ({ status: 200, content: fields && fieldTable(context, fields, migrated ?? fields) }),
      (error: unknown) => ({ status: statusOf(error), content: failure(error) }),
    ),
    pending.then(
      (found) => showMigration(found, "Its fields are shown as they are stored. The next call or edit migrates it."),
      failure,
    ),
    loadCard("Timers", work(TIMERS)),
    loadCard("Tasks", work(TASKS)),
    loadCard("History", history(context)),
  ]);
  const actions = buttons(
    canLoad && info.methods.length > 0 && actionLink(context, ["call", address], "Call a method…"),
    actionLink(context, ["erase", address], "Erase…", "danger"),
  );
  return page(
    context,
    { title, section: "Objects", status },
    heading([link(context, ["objects", { class: info.name }], info.name), " ", id], actions),
    status === 200 && migration,
    card("Fields", content ?? absence(context)),
    cards,
  );
}

function absence(context: Context): Content {
  const { info, id } = objectIn(context);
  const similar = link(
    context,
    ["objects", { class: info.name, prefix: id.trim() }],
    `List the ids that begin with “${id.trim()}”`,
  );
  return note(["No object with this id exists. ", similar]);
}

/** @param migrated the fields after the object's pending migration. An edit migrates first, so only those have a button. */
function fieldTable(context: Context, fields: Fields, migrated: Fields): Content {
  const { address } = objectIn(context);
  const all = Object.keys({ ...fields, ...migrated });
  const rows = all
    .slice(0, MAX_FIELDS)
    .map((field) => [
      cut(field, 80),
      Object.hasOwn(fields, field) ? showValue(fields[field]) : note("The migration adds it."),
      Object.hasOwn(migrated, field) && buttons(actionLink(context, ["edit", { ...address, field }], "Edit")),
    ]);
  if (rows.length === 0) return note("No fields.");
  return [
    table([], rows, "pairs"),
    all.length > rows.length && note(`And ${plural(all.length - rows.length, "more field")}.`),
  ];
}

async function history(context: Context): Promise<Content> {
  const { info, objects, id, address } = objectIn(context);
  const entries = await latestEntries(objects, id, MAX_ENTRIES + 1, Number(context.params.get("before")) || undefined);
  if (entries.length === 0)
    return note(info.hasHistory ? "No entries." : `${info.name} does not declare static history.`);
  const shown = entries.slice(0, MAX_ENTRIES);
  return [
    shown.map((entry) => ("kind" in entry ? historyItem(context, entry) : failure(entry))),
    entries.length > shown.length &&
      note(link(context, ["object", { ...address, before: shown.at(-1)?.position }], "Older entries")),
  ];
}

function historyItem(context: Context, entry: HistoryEntry): Content {
  const { address } = objectIn(context);
  const { kind, at, by, position, changes } = entry;
  const { method, ...caller } = entry.call;
  const isOwn = caller.class === address.class && caller.id === address.id;
  const origin = !isOwn && ["of ", link(context, ["object", caller], `${caller.class} ${caller.id}`)];
  const call = entry.isTakeBack
    ? [badge("take-back"), " ", html`<b>An earlier change was taken back</b>`]
    : [badge(kind), " ", html`<b>${method}()</b>`];
  const summary = html`<div>${call} ${origin} ${by && html`<span>by ${by}</span>`} <small>${showTime(at)}</small></div>`;
  const action = canTakeBack(entry) && actionLink(context, ["take-back", { ...address, position }], "Take back…");
  return html`<article><header>${summary}${action}</header>${showChanges(changes, 200)}</article>\n`;
}
