import { isDeepStrictEqual } from "node:util";
import { messageOf } from "../../../base/errors/thrown.ts";
import { periodOf } from "../../../base/time/parse-time.ts";
import { HttpError } from "../http/errors.ts";

/** How values of one type are written in a form. Both functions may throw. */
interface ValueType {
  readonly label: string;
  format(value: unknown): string;
  parse(text: string): unknown;
}

const toJson = (value: unknown) => JSON.stringify(value, undefined, 2);
const toList = (value: unknown) => toJson([...(value as Iterable<unknown>)]);

export const VALUE_TYPES = new Map<string, ValueType>([
  // Browsers send each line break as CRLF.
  ["text", { label: "Text", format: String, parse: (text) => text.replace(/\r\n?/g, "\n") }],
  ["number", { label: "Number", format: (value) => (Object.is(value, -0) ? "-0" : String(value)), parse: parseNumber }],
  ["date", { label: "Date", format: (value) => (value as Date).toISOString(), parse: parseDate }],
  ["bigint", { label: "BigInt", format: String, parse: parseBigInt }],
  ["json", { label: "JSON, also true, false and null", format: toJson, parse: parseJson }],
  ["set", { label: "Set, as a JSON array", format: toList, parse: (text) => new Set(parseList(text)) }],
  ["map", { label: "Map, as a JSON array of pairs", format: toList, parse: parseMap }],
  ["undefined", { label: "undefined, with no text", format: () => "", parse: parseUndefined }],
]);

/** Even in the longest encoding, such a form stays below the 100 kB that Express accepts by default. */
const MAX_EDITED_LENGTH = 10_000;

/** The first type in which a value passes through a form unchanged, and its text. Undefined if there is none. */
export function editableAs(value: unknown): { type: string; text: string } | undefined {
  for (const [type, { format, parse }] of VALUE_TYPES) {
    try {
      const text = format(value);
      // HTML can hold neither NUL nor a lone surrogate.
      const fits = text.length <= MAX_EDITED_LENGTH && !/[\0\p{Surrogate}]/u.test(text);
      if (fits && isDeepStrictEqual(parse(text), value)) return { type, text };
    } catch {
      // The value has another type.
    }
  }
  return undefined;
}

export function expected(what: string, text: string): HttpError {
  return new HttpError(400, `Expected ${what}, got ${JSON.stringify(text.slice(0, 100))}.`);
}

function parseUndefined(text: string): undefined {
  if (text.trim() !== "") throw expected("no text for undefined (or choose another type)", text);
  return undefined;
}

export function parseNumber(text: string): number {
  const trimmed = text.trim();
  if (!/^([+-]?((\d+(\.\d*)?|\.\d+)([eE][+-]?\d+)?|Infinity)|NaN)$/.test(trimmed))
    throw expected("a number such as 12.5", text);
  if (isTooLarge(trimmed)) throw expected("a number that needs no rounding (or choose BigInt)", text);
  return Number(trimmed);
}

/** Whether a literal would become another integer, or overflow. */
function isTooLarge(literal: string): boolean {
  const number = Number(literal);
  if (/^[+-]?\d+$/.test(literal)) return !Number.isSafeInteger(number) && String(number) !== literal;
  return /\d/.test(literal) && !Number.isFinite(number);
}

export function parseBigInt(text: string): bigint {
  const [, digits] = /^([+-]?\d+)n?$/.exec(text.trim()) ?? [];
  if (digits === undefined) throw expected("a whole number", text);
  return BigInt(digits);
}

/** Without a zone it is in UTC, like all times on the pages. */
export function parseDate(text: string): Date {
  const period = periodOf(text);
  if (period !== undefined) return new Date(period.from);
  throw expected("a date such as 2026-12-24 or 2026-12-24 10:15", text);
}

export function parseJson(text: string): unknown {
  let value: unknown;
  const numbers: string[] = [];
  try {
    value = JSON.parse(text, (_key, parsed: unknown, { source = "" }: { source?: string } = {}) => {
      if (typeof parsed === "number") numbers.push(source);
      return parsed;
    });
  } catch (error) {
    throw new HttpError(400, `This is not JSON: ${messageOf(error)}. A text needs straight double quotes, as in "A7".`);
  }
  const rounded = numbers.find(isTooLarge);
  if (rounded !== undefined) throw expected("a number that needs no rounding", rounded);
  return value;
}

export function parseList(text: string): unknown[] {
  const list = parseJson(text);
  if (!Array.isArray(list)) throw expected('a JSON array such as ["A7", 2]', text);
  return list;
}

function parseMap(text: string): Map<unknown, unknown> {
  const pairs = parseList(text);
  if (!pairs.every((pair) => Array.isArray(pair) && pair.length === 2))
    throw expected('pairs such as [["A7", 2]]', text);
  const map = new Map(pairs as [unknown, unknown][]);
  if (map.size < pairs.length) throw expected("each key only once", text);
  return map;
}
