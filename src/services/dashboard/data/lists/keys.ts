import { isObject } from "../../../../base/is-object.ts";
import type { IndexValue } from "../../../../index.ts";
import { DECIMAL } from "../../../object/plain/csv.ts";
import { describe, isComposite } from "../parts.ts";

// Compares values as an index does, so that a filter finds the same objects with and without one.

/** The types of keys in their order, and all other values. */
export const KINDS = ["null", "boolean", "number", "bigint", "date", "string", "other"] as const;
export type Kind = (typeof KINDS)[number];

/** The least key of each type. Bigints have none, but no typed value or amount comes near this one. */
const LEAST: readonly IndexValue[] = [null, false, Number.NEGATIVE_INFINITY, -(2n ** 256n), new Date(-8.64e15), ""];

/** The keys from `from` up to, but without, `to`. */
export interface Span {
  readonly from: IndexValue;
  /** Undefined if the span has no end. */
  readonly to: IndexValue | undefined;
}

export const ALL_KEYS: Span = { from: null, to: undefined };

/** The text of an instance that describes itself, such as a URL or a Decimal. Undefined for any other value. */
export function ownText(value: unknown): string | undefined {
  if (!isObject(value) || value instanceof Date || ArrayBuffer.isView(value) || isComposite(value)) return undefined;
  return Reflect.get(value, "toString") === Object.prototype.toString ? describe(value) : String(value);
}

/** A stored value as a key. A missing one is null. @returns undefined if it cannot be compared. */
export function keyOf(value: unknown): IndexValue | undefined {
  if (value instanceof Date) return Number.isNaN(value.getTime()) ? undefined : value;
  if (!isObject(value)) return Number.isNaN(value) ? undefined : ((value ?? null) as IndexValue);
  const text = ownText(value);
  return text !== undefined && DECIMAL.test(text) ? Number(text) : text;
}

export function kindOf(key: IndexValue | undefined): Kind {
  if (key === undefined) return "other";
  return key === null ? "null" : key instanceof Date ? "date" : (typeof key as Kind);
}

const rankOf = (key: IndexValue | undefined) => KINDS.indexOf(kindOf(key));

/** Undefined comes after all keys. */
export function compare(one: IndexValue | undefined, other: IndexValue | undefined): number {
  const [a, b] = [one ?? 0, other ?? 0];
  return rankOf(one) - rankOf(other) || (a < b ? -1 : a > b ? 1 : 0);
}

/** All keys of this one's type. */
export function spanOfType(key: IndexValue): Span {
  return { from: LEAST[rankOf(key)] ?? null, to: LEAST[rankOf(key) + 1] };
}

/** The ranges of an index that have the keys of a span. In a range, a lone bound other than null ends with its type. */
export function rangesOf({ from, to }: Span): Span[] {
  if (to !== undefined || from === null || typeof from === "string") return [{ from, to }];
  return [{ from, to: "" }, spanOfType("")];
}

/** The span that has only this key. */
export function spanOf(key: IndexValue): Span {
  return { from: key, to: successorOf(key) };
}

function successorOf(key: IndexValue): IndexValue | undefined {
  if (typeof key === "string") return `${key}\0`;
  if (typeof key === "bigint") return key + 1n;
  if (key instanceof Date) return new Date(key.getTime() + 1);
  if (typeof key !== "number" || key === Number.POSITIVE_INFINITY) return key === false ? true : spanOfType(key).to;
  const bits = new BigInt64Array(Float64Array.of(key + 0).buffer).map((all) => all + (key < 0 ? -1n : 1n));
  return new Float64Array(bits.buffer)[0];
}

export function includes(spans: readonly Span[], key: IndexValue | undefined): boolean {
  return key !== undefined && spans.some(({ from, to }) => compare(from, key) <= 0 && compare(key, to) < 0);
}

/** The keys that none of the spans has, as disjoint spans in their order. */
export function complementOf(spans: readonly Span[]): Span[] {
  const gaps: Span[] = [];
  let from: IndexValue | undefined = null;
  for (const span of [...spans].sort((one, other) => compare(one.from, other.from))) {
    if (from === undefined || compare(span.from, span.to) >= 0) continue;
    if (compare(from, span.from) < 0) gaps.push({ from, to: span.from });
    if (compare(from, span.to) < 0) from = span.to;
  }
  return from === undefined ? gaps : [...gaps, { from, to: undefined }];
}

/** The keys that each of the lists has, as disjoint spans in their order. */
export function intersectionOf(lists: readonly (readonly Span[])[]): Span[] {
  return complementOf(lists.flatMap(complementOf));
}
