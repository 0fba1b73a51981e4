import { periodOf } from "../../../../base/time/parse-time.ts";
import type { ClassInfo, IndexInfo, IndexValue, RangeOptions } from "../../../../index.ts";
import { performance } from "../../../../timers.ts";
import { type AnyObjects, READ } from "../app.ts";
import type { Condition } from "./conditions.ts";
import { until } from "./deadline.ts";
import { ALL_KEYS, compare, includes, intersectionOf, rangesOf, spanOf, spanOfType } from "./keys.ts";
import type { ListQuery } from "./query.ts";
import { type Item, readerOf } from "./read.ts";

// Finds the candidates of a query: the ranges of an index that holds every match once, or else all objects by id.

const PLAN_MS = 200;
/** A longer value may exceed the limit of a key. */
const MAX_KEY_BYTES = 300;

export interface IndexPlan {
  readonly index: IndexInfo;
  /** Disjoint ranges. */
  readonly ranges: readonly RangeOptions[];
  /** Whether all objects in the ranges match, apart from those in `inexact`. */
  readonly isExact: boolean;
  /** The ranges of texts, if those are compared as times. */
  readonly inexact: readonly RangeOptions[];
  /** Whether an object without the first field can match. The index omits those. */
  readonly needsAll: boolean;
}

/** Where a scan continues. */
export interface Position {
  readonly range: number;
  readonly after?: string | undefined;
}

export const START: Position = { range: 0 };

export function planOf(index: IndexInfo, { conditions }: ListQuery): IndexPlan {
  const usable = conditions.filter(
    ({ spans, text, index: only = index.name }) =>
      spans !== undefined && only === index.name && Buffer.byteLength(text) <= MAX_KEY_BYTES,
  );
  const leading = usable.filter(({ path }) => path === index.fields[0]);
  const spans = intersectionOf([[ALL_KEYS], ...leading.map((one) => one.spans ?? [])]);
  // Only the values in an index are certain to be keys, which are all that its filter can compare.
  const filter = new Map(
    usable
      .filter(({ path }) => index.fields.includes(path, 1))
      .flatMap((one) => (keysOf(one) ? [[one.path, keysOf(one) as IndexValue[]] as const] : [])),
  );
  return {
    index,
    ranges: spans
      .flatMap(rangesOf)
      .map((span) => ({ ...span, ...(filter.size > 0 && { filter: Object.fromEntries(filter) }) })),
    isExact: leading.length + filter.size === conditions.length,
    inexact: leading.some(({ text }) => periodOf(text)) ? intersectionOf([spans, [spanOfType("")]]) : [],
    needsAll: includes(spans, null) && leading.every((one) => one.index === undefined),
  };
}

/** The keys that pass, if they can be listed. */
function keysOf({ spans = [] }: Condition): IndexValue[] | undefined {
  return spans.every(({ from, to }) => compare(spanOf(from).to, to) === 0) ? spans.map(({ from }) => from) : undefined;
}

/**
 * The best index for a query, if one can answer now. One with `each` is never used, since it may list an object twice.
 * @returns also how many objects it omits, if they could be counted quickly.
 */
export async function choosePlan(
  objects: AnyObjects,
  { indexes }: ClassInfo,
  query: ListQuery,
): Promise<{ plan: IndexPlan; omitted: number | undefined } | undefined> {
  const scoreOf = ({ index, needsAll }: IndexPlan) =>
    (needsAll ? 0 : 40) +
    (query.conditions.some(({ path, test }) => path === index.fields[0] && test === "is")
      ? 20 + Number(index.unique) * 10
      : 0) +
    index.fields.filter((path) => query.paths.includes(path)).length;
  const [plan] = indexes
    .filter(({ each }) => each === undefined)
    .map((index) => planOf(index, query))
    .sort((one, other) => scoreOf(other) - scoreOf(one));
  if (plan === undefined || query.paths.length === 0 || query.prefix !== undefined) return undefined;
  return until(performance.now() + PLAN_MS, async (signal) => {
    try {
      const select = query.paths.map((path) => path.replace(/\..*/s, ""));
      await objects.find(plan.index.name, { limit: 1, select, signal });
    } catch {
      // It is being built or has faulty keys, or the query is refused, as for a field that the class does not declare.
      return undefined;
    }
    const omitted = await countOmitted(objects, plan.index.name, signal).catch(() => undefined);
    return plan.needsAll && omitted !== 0 ? undefined : { plan, omitted };
  });
}

/** Undefined if the number of entries changes meanwhile. */
async function countOmitted(objects: AnyObjects, index: string, signal: AbortSignal): Promise<number | undefined> {
  const entries = await objects.count(index, { signal });
  let count = 0;
  for await (const ids of allIds(objects, undefined, signal)) count += ids.length;
  return count >= entries && entries === (await objects.count(index, { signal })) ? count - entries : undefined;
}

export async function* allIds(
  objects: AnyObjects,
  prefix: string | undefined,
  signal: AbortSignal,
): AsyncGenerator<string[]> {
  let after: string | undefined;
  do {
    const page = await objects.list({ prefix, after, signal });
    yield page.ids;
    after = page.next;
  } while (after !== undefined);
}

/** A part of the candidates. */
export interface Step {
  readonly items: readonly Item[];
  /** Undefined after the last step. */
  readonly next: Position | undefined;
}

/** The objects in the ranges of an index, with the fields in `select`. */
export async function* indexSteps(
  objects: AnyObjects,
  { index, ranges }: IndexPlan,
  select: readonly string[],
  from: Position,
): AsyncGenerator<Step> {
  if (ranges.length === 0) return yield { items: [], next: undefined };
  for (let at: Position | undefined = from; at !== undefined;) {
    const { range, after }: Position = at;
    const { items, next } = await objects.findStep(index.name, {
      ...ranges[range],
      after,
      select,
      limit: 1_000,
      ...READ,
    });
    at = next !== undefined ? { range, after: next } : range + 1 < ranges.length ? { range: range + 1 } : undefined;
    yield { items, next: at };
  }
}

/** All objects by id. It loads none for a query that reads no field. */
export async function* idSteps(
  objects: AnyObjects,
  { prefix, paths }: ListQuery,
  from: Position,
): AsyncGenerator<Step> {
  const read = readerOf(objects);
  for (let { after } = from; ;) {
    const { ids, next } = await objects.list({ prefix, after, ...READ });
    if (paths.length === 0 || ids.length === 0) {
      yield {
        items: ids.map((id) => ({ id, fields: {} })),
        next: next === undefined ? next : { range: 0, after: next },
      };
    } else {
      for await (const { items, last } of read(ids))
        yield { items, next: next === undefined && last === ids.at(-1) ? undefined : { range: 0, after: last } };
    }
    if (next === undefined) return;
    after = next;
  }
}
