import { unlessThrown } from "../../../base/errors/thrown.ts";
import type { ClassInfo, IndexInfo, IndexValue, RangeOptions } from "../../../index.ts";
import { typedRange } from "../../object/plain/typed-range.ts";
import { elementsOf } from "../../object/plain/value-at.ts";
import { HttpError } from "../http/errors.ts";
import { pick, type Query } from "../http/params.ts";
import type { AnyObjects } from "./app.ts";
import type { Condition } from "./lists/conditions.ts";
import { ALL_KEYS, includes, KINDS, keyOf, rangesOf, spanOf, spanOfType } from "./lists/keys.ts";
import { expected, parseBigInt, parseJson, parseNumber } from "./value-types.ts";

// An index never converts types, and a form has only text. So the index is asked which meaning of a text it holds.

const PARSERS: readonly ((text: string) => unknown)[] = [
  (text) => text,
  (text) => text.trim(),
  parseNumber,
  parseBigInt,
  parseJson,
];

/** The keys that a text may mean, beginning with the text itself. */
function meaningsOf(text: string): IndexValue[] {
  const meanings = PARSERS.map((parse) => unlessThrown(() => parse(text))).filter((value) => value !== undefined);
  const isKey = (value: unknown) => (typeof value === "object" ? value === null : !Number.isNaN(value));
  return [...new Set(meanings)].filter(isKey) as IndexValue[];
}

/** @throws HttpError unless the class has this index. */
export function indexOf(info: ClassInfo, name: string): IndexInfo {
  const index = info.indexes.find((one) => one.name === name);
  if (index === undefined) throw new HttpError(404, `${info.name} has no index "${name}".`);
  return index;
}

/** The range that the parameters `key0`, `key1` and so on, `from` and `to` describe, and what it may get wrong. */
export async function rangeIn(params: URLSearchParams, objects: AnyObjects, { name, fields }: IndexInfo) {
  const texts = fields.map((_, at) => params.get(`key${at}`));
  const where = texts.filter((text) => text !== null);
  const [gap, last] = [texts.indexOf(null), texts.findLastIndex((text) => text !== null)];
  if (last >= where.length) throw new HttpError(400, `To search by ${fields[last]}, fill in ${fields[gap]} too.`);
  if (gap < 0 && (params.has("from") || params.has("to")))
    throw new HttpError(400, "A range applies to the first empty field, so leave one empty.");
  const hasAny = async (range: RangeOptions) =>
    (await objects.find(name, { ...range, limit: 1, select: [] })).items.length > 0;
  const choose = async (text: string, fixed: readonly IndexValue[], isBound: boolean) => {
    if (isBound && /^".*"$/s.test(text)) return text.slice(1, -1);
    for (const key of meaningsOf(text))
      if (await hasAny(isBound ? { where: fixed, ...spanOfType(key) } : { where: [...fixed, key] })) return key;
    for (const range of isBound ? rangesOf({ from: false, to: undefined }) : []) {
      if (await hasAny({ where: fixed, ...range }))
        throw expected(`a value of the type that ${fields[fixed.length]} has`, text);
    }
    return text;
  };
  const warnings = new Set<string>();
  const range = await typedRange(
    { fields, find: (page) => objects.find(name, page), keyOf: choose, warn: (text) => warnings.add(text) },
    { where, ...pick(params, ["from", "to"]) },
  );
  return { range, warnings: [...warnings] };
}

/** The parameters that limit a filter to the search of an index. */
export function scopeParams(params: URLSearchParams): Query {
  return Object.fromEntries([...params].filter(([name]) => /^(within|key\d+|from|to)$/.test(name)));
}

/** The conditions that hold for just the objects that the index `within` lists for the same parameters. */
export async function scopeIn(params: URLSearchParams, objects: AnyObjects, info: ClassInfo) {
  const name = params.get("within");
  if (name === null) return { scope: [], warnings: [] };
  const index = indexOf(info, name);
  const { range, warnings } = await rangeIn(params, objects, index);
  const spans = range.where.map(spanOf);
  const bound = range.from === undefined ? range.to : range.from;
  if (bound !== undefined) {
    const whole = bound === null ? ALL_KEYS : spanOfType(bound);
    const { from = whole.from, to = whole.to } = range;
    spans.push({ from, to });
  }
  const scope = index.fields.flatMap((path, at): Condition[] => {
    const isEach = path === index.each;
    if (at > 0 && at >= spans.length && !isEach) return [];
    const own = [spans[at] ?? ALL_KEYS];
    const mayLack = at > 0 && !isEach;
    const isListed = (value: unknown) => (mayLack || value !== undefined) && includes(own, keyOf(value));
    const passes = (value: unknown) => (isEach ? value !== null && elementsOf(value).some(isListed) : isListed(value));
    const only = !mayLack && includes(own, null) ? name : undefined;
    const text = `${name} ${params.get(`key${at}`) ?? [params.get("from"), params.get("to")]}`;
    return [{ path, test: "filled", text, kinds: KINDS, spans: isEach ? undefined : own, index: only, passes }];
  });
  return { scope, warnings };
}
