import type { IndexInfo, IndexValue, RangeOptions } from "../../index.ts";
import { HttpError } from "../http/errors.ts";
import type { Query } from "../http/params.ts";
import type { AnyObjects } from "./app.ts";
import { expected, parseBigInt, parseDate, parseJson, parseNumber } from "./value-types.ts";

// An index never converts types, and a form has only text. So the index is asked which meaning of a text it holds.

const EARLIEST = new Date(-8.64e15);
const DAY_MS = 86_400_000;
const PARSERS: readonly ((text: string) => unknown)[] = [
  (text) => text,
  (text) => text.trim(),
  parseNumber,
  parseBigInt,
  parseDate,
  (text) => parseDate(text).getTime(),
  parseJson,
];

/** The keys that a text may mean, beginning with the text itself. */
function meaningsOf(text: string): IndexValue[] {
  const meanings = PARSERS.flatMap((parse) => {
    try {
      return [parse(text)];
    } catch {
      return [];
    }
  });
  const isKey = (value: unknown) =>
    typeof value === "object" ? value === null || value instanceof Date : !Number.isNaN(value);
  return [...new Set(meanings)].filter(isKey) as IndexValue[];
}

/** The range of the keys that have this one's type. */
function rangeOfType(key: IndexValue): RangeOptions {
  if (typeof key === "string") return { from: "" };
  if (key instanceof Date) return { from: EARLIEST, to: "" };
  if (typeof key === "bigint") return { from: -(2n ** 256n), to: EARLIEST };
  if (typeof key === "number") return { from: Number.NEGATIVE_INFINITY, to: Number.POSITIVE_INFINITY };
  return { from: false, to: Number.NEGATIVE_INFINITY };
}

/** The ranges that a date without a time may mean: of Dates, and of milliseconds. */
function rangesOfDay(text: string): RangeOptions[] {
  const from = meaningsOf(text).find((key) => key instanceof Date);
  if (from === undefined || !/^\d+-\d+-\d+$/.test(text.trim())) return [];
  const end = from.getTime() + DAY_MS;
  return [
    { from, to: new Date(end) },
    { from: from.getTime(), to: end },
  ];
}

/** The query that the parameters `key0`, `key1` and so on, `from` and `to` describe. */
export async function rangeIn(params: URLSearchParams, objects: AnyObjects, index: IndexInfo): Promise<RangeOptions> {
  const where: IndexValue[] = [];
  const hasAny = async (range: RangeOptions) =>
    (await objects.find(index.name, { where: [...where], ...range, limit: 1, select: [] })).items.length > 0;
  const choose = async (text: string, rangeOf: (key: IndexValue) => RangeOptions) => {
    for (const key of meaningsOf(text)) if (await hasAny(rangeOf(key))) return key;
    return undefined;
  };
  const conditions = [...index.fields.map((_, at) => `key${at}`), "from", "to"];
  for (const [at, field] of index.fields.entries()) {
    const text = params.get(`key${at}`);
    if (text === null) continue;
    if (where.length < at)
      throw new HttpError(400, `To search by ${field}, fill in ${index.fields[where.length]} too.`);
    // Only the last condition can be a range.
    if (conditions.findLast((name) => params.has(name)) === `key${at}`)
      for (const day of rangesOfDay(text)) if (await hasAny(day)) return { where, ...day };
    const key = await choose(text, (meaning) => ({ where: [...where, meaning] }));
    where.push(key === undefined ? text : key);
  }
  const bound = async (text: string | null) => {
    if (text === null) return undefined;
    const field = index.fields[where.length];
    if (field === undefined) throw new HttpError(400, "A range applies to the first empty field, so leave one empty.");
    const key = await choose(text, rangeOfType);
    if (key === undefined && (await hasAny({ from: false })))
      throw expected(`a value of the type that ${field} has`, text);
    return key ?? text;
  };
  return { where, from: await bound(params.get("from")), to: await bound(params.get("to")) };
}

/** The same search as the parameters of a filter. */
export function asFilter(params: URLSearchParams, { fields, each }: IndexInfo): Query {
  const keys = fields.map((_, at) => params.get(`key${at}`));
  const ranged = fields[keys.indexOf(null)];
  const conditions = [
    ...fields.map((field, at) => [field, field === each ? "has" : "is", keys[at]]),
    [ranged, "min", params.get("from")],
    [ranged, "below", params.get("to")],
  ].filter(([field, , text]) => field && text);
  return Object.fromEntries(
    conditions.flatMap((parts, at) => ["field", "test", "value"].map((name, part) => [name + at, String(parts[part])])),
  );
}
