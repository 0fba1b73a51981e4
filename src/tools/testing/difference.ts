import { types } from "node:util";
import { equalBytes } from "../../base/bytes/bytes.ts";
import { isObject } from "../../base/is-object.ts";
import { pathStep } from "../../base/plain-data.ts";
import type { Applied } from "../../machine/apply.ts";
import { inspectShort } from "./inspect-short.ts";

/** A difference between two pieces of plain data. */
export interface Difference {
  /** Where they differ: for example `.after[0].message.term`. Empty if they differ as a whole. */
  readonly path: string;
  readonly expected: unknown;
  readonly actual: unknown;
}

/** How two results or answers differ, in words for an error message. */
export interface Mismatch {
  /** The first field in which they differ, such as `.locks[0].token`. Empty if they differ as a whole. */
  readonly path: string;
  /** The first outcome, shortened: `returned { token: 2 }` or `threw RangeError: 'too many'`. */
  readonly one: string;
  /** The second outcome, in the same form. */
  readonly other: string;
  /** A sentence such as `They first differ in .token: 2 and 1.` Empty if `one` and `other` say it all. */
  readonly detail: string;
}

/** How many characters or bytes are shown on either side of the first one that differs. */
const CONTEXT = 20;
const MAX_SHOWN_LENGTH = 300;

/** Stands for a field or an item that only the other value has. */
const MISSING = Symbol("missing");

/** Reads a field of an object or an item of an array. */
type Read = (parent: object, key: string) => unknown;

const readStrictly: Read = (parent, key) => (Object.hasOwn(parent, key) ? Reflect.get(parent, key) : MISSING);

/** The first difference between two pieces of plain data. A property that is undefined equals one that is missing. */
export function findDifference(expected: unknown, actual: unknown, path = ""): Difference | undefined {
  return search(expected, actual, path, Reflect.get);
}

/**
 * Compares two decoded outcomes of a command or query. The order of an object's keys does not matter, and errors are
 * compared by their message.
 * @returns undefined if they are equal.
 */
export function compareOutcomes(one: Applied, other: Applied): Mismatch | undefined {
  const found =
    one.threw === undefined && other.threw === undefined
      ? search(one.result, other.result, "", readStrictly)
      : search(one.threw?.message, other.threw?.message, "", readStrictly);
  if (found === undefined) return undefined;
  const { path, expected, actual } = found;
  const whole = { path, one: describeOutcome(one), other: describeOutcome(other), detail: detailOf(found) };
  if (whole.one !== whole.other || path === "") return whole;
  // Shortening has hidden the difference.
  return { ...whole, one: `returned ${show(expected)} in ${path}`, other: `returned ${show(actual)} in ${path}` };
}

function search(expected: unknown, actual: unknown, path: string, read: Read): Difference | undefined {
  if (Object.is(expected, actual)) return undefined;
  const whole = { path, expected, actual };
  if (!isObject(expected) || !isObject(actual) || kindOf(expected) !== kindOf(actual)) return whole;
  if (types.isUint8Array(expected)) return equalBytes(expected, actual as Uint8Array) ? undefined : whole;
  if (types.isDate(expected)) return Object.is(expected.getTime(), (actual as Date).getTime()) ? undefined : whole;
  if (Error.isError(expected)) return expected.message === (actual as Error).message ? undefined : whole;
  if (types.isMap(expected) || types.isSet(expected)) {
    return search(inOrder(expected), inOrder(actual as Iterable<unknown>), path, read) && whole;
  }
  for (const key of new Set([...Object.keys(expected), ...Object.keys(actual)])) {
    const step = Array.isArray(expected) ? `[${key}]` : pathStep(key);
    const found = search(read(expected, key), read(actual, key), path + step, read);
    if (found !== undefined) return found;
  }
  return undefined;
}

/** Such as `[object Date]`. Unlike the prototype, it is the same in every realm, and for a Buffer and a Uint8Array. */
function kindOf(value: object): string {
  return Object.prototype.toString.call(value);
}

/** The entries of a Map or the items of a Set, in an order that does not depend on the order of insertion. */
function inOrder(collection: Iterable<unknown>): unknown[] {
  const items = Array.from(collection, (item) => ({ item, text: inspectShort(item) }));
  return items.sort((a, b) => Number(a.text > b.text) - Number(a.text < b.text)).map(({ item }) => item);
}

/** An outcome in the words of a {@link Mismatch}. */
export function describeOutcome({ result, threw }: Applied): string {
  return threw === undefined ? `returned ${show(result)}` : `threw ${threw.name}: ${show(threw.message)}`;
}

function detailOf({ path, expected, actual }: Difference): string {
  const field = path === "" ? "" : ` in ${path}`;
  if (!isSequence(expected) || !isSequence(actual) || Math.max(expected.length, actual.length) <= 2 * CONTEXT) {
    return field && `They first differ${field}: ${show(expected)} and ${show(actual)}.`;
  }
  // The shortened values may look the same, so show where they differ.
  let at = 0;
  while (at < expected.length && expected[at] === actual[at]) at++;
  const around = (value: string | Uint8Array) => show(value.slice(Math.max(0, at - CONTEXT), at + CONTEXT));
  return `They first differ${field} at offset ${at}, around which they have ${around(expected)} and ${around(actual)}.`;
}

function isSequence(value: unknown): value is string | Uint8Array {
  return typeof value === "string" || types.isUint8Array(value);
}

function show(value: unknown): string {
  if (value === MISSING) return "nothing";
  const text = types.isUint8Array(value) ? showBytes(value) : inspectShort(value);
  return text.length > MAX_SHOWN_LENGTH ? `${text.slice(0, MAX_SHOWN_LENGTH)}...` : text;
}

function showBytes(bytes: Uint8Array): string {
  const hex = Buffer.from(bytes.subarray(0, 2 * CONTEXT)).toString("hex");
  return `<bytes ${hex}${bytes.length > 2 * CONTEXT ? "..." : ""}>`;
}
