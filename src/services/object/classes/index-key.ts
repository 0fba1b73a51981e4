import { types } from "node:util";
import { exceedsBytes } from "../../../base/bytes/bytes.ts";
import { isWellFormed } from "../../../machine/codec/well-formed.ts";
import { MAX_ELEMENTS, MAX_INDEX_KEY_BYTES } from "../common/limits.ts";
import type { IndexDefinition } from "./index-definition.ts";

/*
 * The values of an index's fields as one text, which sorts as they do. No value's text is a prefix of another's.
 * This is a stored format.
 *
 *     a                  null
 *     b, c               false, true
 *     d<16 hex>          a number: its IEEE 754 bits, with all of them flipped if it is negative, and else its sign
 *     e<3 hex><hex>      a negative bigint: the number of its digits and the digits, both complemented
 *     f<3 hex><hex>      any other bigint
 *     g<16 hex>          a date, as its number
 *     s<text>\0          a string. \0 and \1 are written as \1\1 and \1\2
 */

const NULL = "a";
const MAX_DIGITS = 0xfff;
/** The digits of each byte. `toString(16)` of whole words was a sixth of a replica's work. */
const HEX = Array.from({ length: 256 }, (_, byte) => byte.toString(16).padStart(2, "0"));
const bits = new DataView(new ArrayBuffer(8));

/** Where an object belongs in an index. */
export interface Placement {
  /** Empty if `problem` is set. */
  readonly key: string;
  /** Whether no other object may have this key. */
  readonly isExclusive: boolean;
  /** Why its values cannot be a key. */
  readonly problem?: string;
  /** What exceeds a limit, if that is the problem. */
  readonly excess?: "length" | "elements";
}

/** Reads the fields of an object. */
export interface FieldReader {
  readonly valueAt: (path: string) => unknown;
  /** The elements of the array or Set at a path; undefined for any other value. */
  readonly elementsAt: (path: string) => readonly unknown[] | undefined;
}

/** For each path, the encoded values of which an object must have one. */
export type EncodedFilter = readonly (readonly [path: string, values: readonly string[]])[];

const NOWHERE: readonly Placement[] = [];

/** An object's places in an index, which have distinct keys. If any has a problem, that is the only one. */
export function placementsOf(index: IndexDefinition, { valueAt, elementsAt }: FieldReader): readonly Placement[] {
  const { each } = index;
  if (each === undefined) {
    const placement = placementOf(index, valueAt);
    return placement === undefined ? NOWHERE : [placement];
  }
  const values = new Map(index.fields.map((path) => [path, valueAt(path)]));
  const collection = values.get(each) ?? null;
  if (collection === null || values.get(index.fields[0] as string) === undefined) return NOWHERE;
  const elements = elementsAt(each);
  if (elements === undefined) return [misplaced(`${each} is ${describeValue(collection)}, and not an array or a Set`)];
  const byKey = new Map<string, Placement>();
  for (const element of elements) {
    if (element === undefined) continue;
    const placement = placementOf(index, (path) => (path === each ? element : values.get(path))) as Placement;
    if (encodeValue(element) === undefined) return [misplaced(`an element of ${each} is ${describe(element)}`)];
    if (placement.problem !== undefined) return [placement];
    if (byKey.set(placement.key, placement).size <= MAX_ELEMENTS) continue;
    return [{ ...misplaced(`${each} has more than ${MAX_ELEMENTS} distinct elements`), excess: "elements" }];
  }
  return [...byKey.values()];
}

/** The key of an object's entry within its index. */
export function entryOf({ key, isExclusive }: Placement, id: string): string {
  return isExclusive ? key : key + id;
}

/** The placements of the first list that the second lacks. */
export function placementsBeyond(some: readonly Placement[], others: readonly Placement[]): readonly Placement[] {
  if (some.length === 0 || others.length === 0) return some;
  if (others.length === 1) return some.filter((placement) => !isSamePlacement(placement, others[0] as Placement));
  const keys = new Set(others.map(({ key }) => key));
  return some.filter(({ key }) => !keys.has(key));
}

/**
 * Whether an object passes a filter. A missing value counts as null.
 * @returns the path of a list instead, if the object fails only where the filter compares a list with a value.
 */
export function testFilter(filter: EncodedFilter, reader: FieldReader): boolean | { readonly list: string } {
  let doubts: (readonly [path: string, value: unknown])[] | undefined;
  for (const [path, values] of filter) {
    const value = reader.valueAt(path);
    const text = encodeValue(value ?? null);
    if (values.includes(text as string)) continue;
    const mayMeetList = text === undefined || (value === undefined && path.includes("."));
    if (!mayMeetList || !wantsValue(values)) return false;
    doubts = [...(doubts ?? []), [path, value]];
  }
  if (doubts === undefined) return true;
  const lists = doubts.map(([path, value]) => listOn(path, value, reader));
  return lists.includes(undefined) ? false : { list: lists[0] as string };
}

/** Whether a condition has a value other than null. One that has none can tell a list from its absence. */
export function wantsValue(values: readonly string[]): boolean {
  return values.some((text) => text !== NULL);
}

/** The path of the list at which a path ends, or which it enters without naming a position. */
function listOn(path: string, value: unknown, reader: FieldReader): string | undefined {
  const steps = stepsOf(path);
  const entered = steps.flatMap((step, at) => (at === 0 || /^\d+$/.test(step) ? [] : [steps.slice(0, at).join(".")]));
  return (value === undefined ? entered : [path]).find((one) => reader.elementsAt(one) !== undefined);
}

function misplaced(problem: string): Placement {
  return { key: "", isExclusive: false, problem };
}

/**
 * Computes an object's index key.
 * @returns undefined if it lacks the first field. A later one that it lacks counts as null.
 */
export function placementOf(
  { fields, unique }: Pick<IndexDefinition, "fields" | "unique">,
  valueAt: (path: string) => unknown,
): Placement | undefined {
  let key = "";
  let isExclusive = unique;
  for (const path of fields) {
    const value = valueAt(path);
    if (value === undefined && key === "") return undefined;
    const text = encodeValue(value ?? null);
    if (text === undefined) return misplaced(`${path} is ${describe(value)}`);
    key += text;
    isExclusive &&= text !== NULL;
    if (isTooLong(key)) {
      const problem = `${path} makes the key ${Buffer.byteLength(key)} bytes long, and the limit is ${MAX_INDEX_KEY_BYTES}`;
      return { ...misplaced(problem), excess: "length" };
    }
  }
  return { key, isExclusive };
}

/** The names in a path. Most paths have one, and `split` is slow. */
export function stepsOf(path: string): readonly string[] {
  return path.includes(".") ? path.split(".") : [path];
}

function isSamePlacement(one: Placement, other: Placement): boolean {
  return one.key === other.key && one.problem === other.problem;
}

export function isTooLong(key: string): boolean {
  return exceedsBytes(key, MAX_INDEX_KEY_BYTES);
}

/** Undefined for a value that cannot be a key. */
export function encodeValue(value: unknown): string | undefined {
  if (typeof value === "string") return isWellFormed(value) ? `${encodePrefix(value)}\0` : undefined;
  if (typeof value === "number") return encodeNumber("d", value);
  if (typeof value === "boolean") return value ? "c" : "b";
  if (typeof value === "bigint") return encodeBigint(value);
  if (value === null) return NULL;
  return types.isDate(value) ? encodeNumber("g", Date.prototype.getTime.call(value)) : undefined;
}

/** The texts of all keys of this one's type are from the first text up to, but not including, the second. */
export function rangeOfType(key: boolean | number | bigint | Date | string): readonly [from: string, to: string] {
  if (typeof key === "boolean") return ["b", "d"];
  if (typeof key === "number") return ["d", "e"];
  if (typeof key === "bigint") return ["e", "g"];
  return typeof key === "string" ? ["s", "t"] : ["g", "h"];
}

/** How the texts of all strings with this prefix begin. */
export function encodePrefix(prefix: string): string {
  return `s${prefix.replaceAll("\x01", "\x01\x02").replaceAll("\0", "\x01\x01")}`;
}

function encodeNumber(tag: string, value: number): string | undefined {
  if (Number.isNaN(value)) return undefined;
  // The sum turns -0 into 0.
  bits.setFloat64(0, value + 0);
  const [high, low] = [bits.getUint32(0), bits.getUint32(4)];
  return value < 0 ? tag + hexOf(~high) + hexOf(~low) : tag + hexOf(high ^ (1 << 31)) + hexOf(low);
}

function hexOf(word: number): string {
  return `${HEX[word >>> 24]}${HEX[(word >>> 16) & 0xff]}${HEX[(word >>> 8) & 0xff]}${HEX[word & 0xff]}`;
}

function encodeBigint(value: bigint): string {
  const digits = (value < 0n ? -value : value).toString(16);
  // A longer bigint is rejected by the limit on key length.
  const text = Math.min(digits.length, MAX_DIGITS).toString(16).padStart(3, "0") + digits;
  return value < 0n ? `e${complement(text)}` : `f${text}`;
}

function complement(hex: string): string {
  return hex.replace(/./g, (digit) => (15 - Number.parseInt(digit, 16)).toString(16));
}

/** The text of one value of a key or an entry. @param position counts from 0. */
export function textInKey(key: string, position: number): string {
  const start = startOfValue(key, position);
  return key.slice(start, endOfValue(key, start));
}

/** One value of a key or an entry: the inverse of {@link encodeValue}. @param position counts from 0. */
export function valueInKey(key: string, position: number): unknown {
  const start = startOfValue(key, position);
  switch (key[start]) {
    case "d":
      return decodeNumber(key, start + 1);
    case "g":
      return new Date(decodeNumber(key, start + 1));
    case "s":
      return decodeString(key.slice(start + 1, endOfValue(key, start) - 1));
    case "e":
      return -BigInt(`0x${complement(key.slice(start + 4, endOfValue(key, start)))}`);
    case "f":
      return BigInt(`0x${key.slice(start + 4, endOfValue(key, start))}`);
    case NULL:
      return null;
    default:
      return key[start] === "c";
  }
}

function startOfValue(key: string, position: number): number {
  let start = 0;
  for (let skipped = 0; skipped < position; skipped++) start = endOfValue(key, start);
  return start;
}

function endOfValue(key: string, start: number): number {
  switch (key[start]) {
    case "s":
      return key.indexOf("\0", start) + 1;
    case "d":
    case "g":
      return start + 17;
    case "e":
      return start + 4 + MAX_DIGITS - integerOf(key, start + 1, 3);
    case "f":
      return start + 4 + integerOf(key, start + 1, 3);
    default:
      return start + 1;
  }
}

function decodeString(text: string): string {
  if (!text.includes("\x01")) return text;
  // From the left, each \x01 begins a pair.
  return text.replaceAll("\x01\x01", "\0").replaceAll("\x01\x02", "\x01");
}

function decodeNumber(key: string, at: number): number {
  const [high, low] = [integerOf(key, at, 8), integerOf(key, at + 8, 8)];
  const isNegative = high >= 0;
  bits.setInt32(0, isNegative ? ~high : high ^ (1 << 31));
  bits.setInt32(4, isNegative ? ~low : low);
  return bits.getFloat64(0);
}

/** Up to eight lower-case hexadecimal digits as a signed 32-bit integer. */
function integerOf(text: string, from: number, digits: number): number {
  let word = 0;
  for (let at = from; at < from + digits; at++) {
    const code = text.charCodeAt(at);
    word = (word << 4) | (code < 97 ? code - 48 : code - 87);
  }
  return word;
}

/** The kind of a stored value, for an error. */
export function describeValue(value: unknown): string {
  if (typeof value !== "object") return Number.isNaN(value) ? "NaN" : `a ${typeof value}`;
  return types.isDate(value) ? "a date" : "an object";
}

/** Why a value cannot be a key. The store keeps this text, so it must never change. */
function describe(value: unknown): string {
  if (typeof value === "string") return "a string with a lone surrogate";
  if (typeof value === "number") return "NaN";
  return types.isDate(value) ? "an invalid date" : "an object, or is within an instance that has `encode`";
}
