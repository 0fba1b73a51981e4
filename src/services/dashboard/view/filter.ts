import { html } from "hono/html";
import { formatCount, plural } from "../../../base/quantities.ts";
import type { ClassInfo } from "../../../index.ts";
import { type Context, urlOf } from "../context.ts";
import { scopeParams } from "../data/index-search.ts";
import { TESTS } from "../data/lists/conditions.ts";
import { add, formatDecimal, ZERO } from "../data/lists/decimal.ts";
import { compare } from "../data/lists/keys.ts";
import { type ListQuery, MAX_CONDITIONS, rowsIn } from "../data/lists/query.ts";
import { fromStart } from "../data/lists/release.ts";
import { keyOfGroup, type Summary } from "../data/lists/summary.ts";
import { pick } from "../http/params.ts";
import { buttons, type Content, carried, chip, input, link, note, table } from "./elements.ts";
import { cut } from "./text.ts";
import { showValue } from "./value.ts";

/** The conditions so far, a row for one more, and what to total. @param paths the suggestions for a field. */
export function filterForm(context: Context, info: ClassInfo, paths: readonly string[]): Content {
  const { params } = context;
  const className = info.name;
  const field = (label: string, name: string, value: string | null) =>
    html`<label>${label}<input name="${name}" value="${value}" list="fields" autocapitalize="off" autocomplete="off"></label>`;
  const filled = rowsIn(params);
  const rows = filled.length < MAX_CONDITIONS ? [...filled, { field: "", test: "is", value: "" }] : filled;
  const conditions = rows.map((row, at) => {
    const options = Object.entries(TESTS).map(
      ([name, label]) => html`<option value="${name}"${name === row.test && " selected"}>${label}</option>`,
    );
    const test = html`<select name="test${at}" aria-label="Test">${options}</select>`;
    return html`<div class="search">${field(at === 0 ? "Where the field" : "And the field", `field${at}`, row.field)}${test}${input("Value", `value${at}`, row.value)}</div>`;
  });
  const totals = html`<div class="search">${field("Total of the field", "sum", params.get("sum"))}${field("Grouped by the field", "by", params.get("by"))}<button>Filter</button></div>`;
  const suggestions = html`<datalist id="fields">${[...new Set(paths)].map((path) => html`<option value="${path}">`)}</datalist>`;
  const { within, ...search } = scopeParams(params);
  const back = link(context, ["objects", { class: className, index: within, ...search }], `the list of ${within}`);
  const scope = within !== undefined && note(html`Only the objects in ${back}${describeSearch(info, params)}.`);
  const prefix = params.get("prefix");
  const all = { ...fromStart(params), prefix: undefined };
  const ids = prefix !== null && buttons(chip(context, ["objects", all], "id begins with", prefix));
  return html`${scope}${ids}<form method="get" action="${urlOf(context, ["objects"])}">${carried({ class: className, within, ...search, ...pick(params, ["prefix"]) })}${conditions}${totals}${suggestions}</form>`;
}

/** The keys and the range to which the list of an index is limited. */
function describeSearch({ indexes }: ClassInfo, params: URLSearchParams): string {
  const fields = indexes.find(({ name }) => name === params.get("within"))?.fields ?? [];
  const ranged = fields.find((_, at) => !params.has(`key${at}`));
  const parts = [
    ...fields.map((path, at) => [`${path} is`, params.get(`key${at}`)]),
    [`${ranged} is from`, params.get("from")],
    [`${ranged} is before`, params.get("to")],
  ].flatMap(([label, value]) => (value === null ? [] : `${label} “${value}”`));
  return parts.length === 0 ? "" : `, where ${parts.join(" and ")}`;
}

export function warning(text: string | undefined): Content {
  return text !== undefined && html`<p class="notice warning">${cut(text, 1_000)}</p>`;
}

/** The count and the total. */
export function headline({ sum }: ListQuery, { count, groups, next }: Summary): Content {
  const soFar = next !== undefined && " so far";
  const total = [...groups.values()].reduce((all, one) => add(all, one.sum), ZERO);
  return html`<span>Found <b>${plural(count, "object")}</b>${soFar}.${sum !== undefined && html` Total of ${sum}${soFar}: <b>${formatDecimal(total)}</b>`}</span>`;
}

export function groupTable({ sum, by }: ListQuery, { groups, next }: Summary): Content {
  if (by === undefined || groups.size === 0) return false;
  const soFar = next === undefined ? "" : " so far";
  const rows = [...groups]
    .map(([group, total]) => ({ key: keyOfGroup(group), ...total }))
    .sort((one, other) => compare(one.key, other.key))
    .map((group) => [
      group.key === null ? html`<small>no value</small>` : showValue(group.key, 100),
      formatCount(group.count),
      ...(sum === undefined ? [] : [formatDecimal(group.sum)]),
    ]);
  return table([by, `Objects${soFar}`, ...(sum === undefined ? [] : [`Total of ${sum}${soFar}`])], rows);
}
