import type { ClassInfo, IndexValue } from "../../../../index.ts";
import { performance } from "../../../../timers.ts";
import { valueAt } from "../../../object/plain/value-at.ts";
import { HttpError } from "../../http/errors.ts";
import type { AnyObjects, Fields } from "../app.ts";
import { doubtOf } from "./conditions.ts";
import { cellOf } from "./csv.ts";
import { until } from "./deadline.ts";
import { add, type Decimal, decimalOf, ZERO } from "./decimal.ts";
import { type Kind, keyOf, kindOf } from "./keys.ts";
import { choosePlan, type IndexPlan, idSteps, indexSteps, type Position, planOf, START } from "./plan.ts";
import { type ListQuery, matches } from "./query.ts";

/** A page begins no further step this long after its request, and so answers within a second. */
const BUDGET_MS = 550;
const PAGE_SIZE = 50;
const MAX_GROUPS = 10_000;
const MAX_KEY_LENGTH = 1_000;

export interface Total {
  readonly count: number;
  readonly sum: Decimal;
}

/** What the objects that have been read have at one path. */
export interface Seen {
  kinds: Kind[];
  /** How many lack it. */
  lacking: number;
  /** A stored text that differs from a typed one only in letter case. */
  otherCase?: string;
  /** The first result of {@link doubtOf}. */
  doubt?: string | undefined;
}

/** Where a page of matches begins: after `skip` matches from a position. */
export interface PageStart {
  readonly at: Position;
  readonly skip: number;
}

/** A query's result so far. It is complete if `next` is undefined. */
export interface Summary {
  /** The index that is being read. */
  readonly index: string | undefined;
  /** Set for a later page of matches, which has no totals. */
  readonly skip: number | undefined;
  next: Position | undefined;
  read: number;
  count: number;
  /** By {@link groupOf}. Without `by`, there is one group. */
  groups: Map<string, Total>;
  /** How many matches have a value that cannot be added. */
  notNumbers: number;
  /** In the order of the query's paths. */
  readonly seen: Seen[];
  /** The first matches. */
  readonly ids: string[];
  more: PageStart | undefined;
}

type Totals = Pick<Summary, "groups" | "notNumbers">;

export interface Search {
  readonly objects: AnyObjects;
  readonly info: ClassInfo;
  readonly query: ListQuery;
  readonly sample: readonly Fields[];
  /** When the request began, by `performance.now`. */
  readonly since: number;
}

export function emptySummary({ paths }: ListQuery, index: string | undefined, page?: PageStart): Summary {
  const seen = paths.map(() => ({ kinds: [], lacking: 0 }));
  const totals = { read: 0, count: 0, groups: new Map(), notNumbers: 0 };
  return { index, skip: page?.skip, next: page?.at ?? START, ...totals, seen, ids: [], more: undefined };
}

/** Begins or continues a summary, until it is complete or the time is up. */
export async function summarize(search: Search, resumed?: Summary): Promise<Summary> {
  const { objects, info, query, sample, since } = search;
  const chosen = resumed ? undefined : await choosePlan(objects, info, query);
  const summary = resumed ?? emptySummary(query, chosen?.plan.index.name);
  const index = info.indexes.find(({ name }) => name === summary.index);
  if (summary.index !== index?.name) throw new HttpError(400, "The class's indexes have changed. Filter again.");
  const plan = index && planOf(index, query);
  for (const fields of sample) observe(summary, query, fields);
  const first = summary.seen[query.paths.indexOf(index?.fields[0] ?? "")];
  if (first !== undefined) first.lacking += chosen?.omitted ?? 0;

  const rootOf = (path: string) => (sample.some((one) => Object.hasOwn(one, path)) ? path : path.replace(/\..*/s, ""));
  const select = [...new Set(query.paths.map(rootOf))];
  let at = summary.next ?? START;
  // The store would also count the values that another release has given to a field which this one does not declare.
  let mayAsk = chosen?.plan.isExact === true && select.every((field) => objects.declares(field));
  for await (const { items, next } of plan ? indexSteps(objects, plan, select, at) : idSteps(objects, query, at)) {
    let skip = 0;
    for (const { id, fields } of items) {
      const isMatch = matches(query, fields);
      observe(summary, query, fields);
      for (const [place, path] of query.paths.entries()) {
        const matters = isMatch || query.conditions.some((one) => one.path === path);
        if (matters && valueAt(fields, path) === undefined) (summary.seen[place] as Seen).lacking++;
      }
      if (!isMatch) continue;
      if (summary.ids.length === PAGE_SIZE) summary.more ??= { at, skip };
      else if (summary.count >= (summary.skip ?? 0)) summary.ids.push(id);
      skip++;
      addMatch(summary, search, fields);
    }
    summary.read += items.length;
    summary.next = summary.skip !== undefined && summary.more !== undefined ? undefined : next;
    if (plan && mayAsk && summary.more && summary.next && summary.seen.every(({ kinds }) => kinds.length > 0)) {
      mayAsk = false;
      // The scan continues where the store runs out of time, or refuses a value.
      await until(since + BUDGET_MS, (signal) => askStore(search, plan, summary, signal)).catch(() => {});
    }
    if (summary.next === undefined || performance.now() > since + BUDGET_MS) break;
    at = summary.next;
  }
  return summary;
}

function observe({ seen }: Summary, { paths, conditions }: ListQuery, fields: Fields): void {
  for (const [place, path] of paths.entries()) {
    const [value, one] = [valueAt(fields, path), seen[place] as Seen];
    if (value === undefined && !Object.hasOwn(fields, path)) continue;
    const kind = kindOf(keyOf(value));
    if (!one.kinds.includes(kind)) one.kinds.push(kind);
    for (const condition of conditions) if (condition.path === path) one.doubt ??= doubtOf(condition, value);
    if (typeof value !== "string" || value.length > MAX_KEY_LENGTH) continue;
    for (const { text } of conditions.filter((each) => each.path === path && ["is", "not"].includes(each.test)))
      if (value !== text && value !== text.trim() && value.trim().toLowerCase() === text.trim().toLowerCase())
        one.otherCase = value;
  }
}

function addMatch(summary: Summary, search: Search, fields: Fields): void {
  const at = (path: string | undefined) => (path === undefined ? null : valueAt(fields, path));
  summary.count++;
  if (summary.skip === undefined) addValues(summary, search, at(search.query.by), at(search.query.sum), 1);
}

/** The one summation, with and without an index. Adds `count` matches that have the same group and value. */
function addValues(totals: Totals, { info, query }: Search, key: unknown, value: unknown, count: number): void {
  const amount = decimalOf(value ?? 0);
  if (amount === undefined) totals.notNumbers += count;
  const group = groupOf(key, info);
  if (group.length > MAX_KEY_LENGTH)
    throw new HttpError(400, `A value of ${query.by} has more than 1,000 characters. Group by a shorter field.`);
  const [digits, scale] = amount ?? ZERO;
  addTotal(totals.groups, group, { count, sum: [digits * BigInt(count), scale] });
}

function addTotal(groups: Map<string, Total>, group: string, { count, sum }: Total): void {
  const before = groups.get(group) ?? { count: 0, sum: ZERO };
  if (groups.set(group, { count: before.count + count, sum: add(before.sum, sum) }).size > MAX_GROUPS)
    throw new HttpError(
      400,
      "There are more than 10,000 groups. Add a condition, or group by a field with fewer values.",
    );
}

/** The name of a value's group: its kind and its text. */
function groupOf(value: unknown, { codecs }: ClassInfo): string {
  const key = keyOf(value);
  return `${kindOf(key)} ${key === undefined ? cellOf(value, codecs) : key instanceof Date ? key.getTime() : key}`;
}

/** The inverse of {@link groupOf}. A value that is no key stays a text. */
export function keyOfGroup(group: string): IndexValue {
  const [kind] = group.split(" ", 1);
  const text = group.slice(group.indexOf(" ") + 1);
  if (kind === "null" || kind === "boolean") return JSON.parse(text);
  if (kind === "date") return new Date(Number(text));
  return kind === "number" ? Number(text) : kind === "bigint" ? BigInt(text) : text;
}

/**
 * Completes a summary with the store's counts, which are several times as fast as a scan, but cannot be continued. The store
 * counts each value of `sum`, since its own sum is one of binary fractions.
 */
async function askStore(search: Search, plan: IndexPlan, summary: Summary, signal: AbortSignal): Promise<void> {
  const { objects, query } = search;
  const { sum, by, paths } = query;
  const { name } = plan.index;
  for (const range of plan.inexact)
    if ((await objects.find(name, { ...range, limit: 1, select: [], signal })).items.length > 0) return;
  const grouped = [...new Set([by, sum])].filter((path) => path !== undefined);
  const totals: Totals = { groups: new Map(), notNumbers: 0 };
  let lacking = 0;
  for (const range of plan.ranges) {
    const found =
      grouped.length === 0
        ? [{ key: [], count: await objects.count(name, { ...range, signal }) }]
        : await objects.groups(name, { ...range, signal, by: grouped });
    for (const { key, count } of found.filter((one) => one.count > 0)) {
      const value = sum === undefined ? 0 : key.at(-1);
      if (value === null && !query.conditions.some(({ path }) => path === sum)) lacking += count;
      addValues(totals, search, by === undefined ? null : key[0], value, count);
    }
  }
  // What the scan has counted is only a part.
  for (const [place, seen] of summary.seen.entries())
    if (paths[place] !== plan.index.fields[0]) seen.lacking = paths[place] === sum ? lacking : 0;
  summary.count = summary.read = [...totals.groups.values()].reduce((all, { count }) => all + count, 0);
  Object.assign(summary, totals);
  summary.next = undefined;
}
