import { isObject } from "../../../base/is-object.ts";
import { KINDS_OF_BYTES } from "../../../encoding/values/encoder.ts";
import { isTagged, type Json, type Tagged } from "../../../encoding/values/format.ts";
import { quote } from "../common/limits.ts";

const LOCKS: readonly unknown[] = [undefined, "freeze", "seal", "preventExtensions"];
const PROPERTIES: readonly string[] = ["$", "of", "class", "length", "lock"];

/** What `of` holds in each kind of values/format.ts. */
const KINDS = new Map<unknown, readonly [expected: string, test: (tagged: Tagged) => boolean]>([
  ["undefined", ["no `of`", ({ of }) => of === undefined]],
  ["number", ['"NaN", "Infinity", "-Infinity" or "-0"', ({ of }) => matches(/^(NaN|-?Infinity|-0)$/, of)]],
  ["bigint", ["digits in a string", ({ of }) => matches(/^-?\d+$/, of)]],
  ["ref", ["an integer", ({ of }) => Number.isSafeInteger(of)]],
  ["Object", ["an object", ({ of }) => isRecord(of)]],
  ["dictionary", ["an object", ({ of }) => isRecord(of)]],
  ["instance", ["a class and an object", ({ of, class: name }) => typeof name === "string" && isRecord(of)]],
  ["Array", ["an array", ({ of }) => Array.isArray(of)]],
  ["sparse", ["a length and an object", ({ of, length }) => Number.isSafeInteger(length) && isRecord(of)]],
  ["Map", ["pairs", ({ of }) => Array.isArray(of) && of.every((pair) => Array.isArray(pair) && pair.length === 2)]],
  ["Set", ["an array", ({ of }) => Array.isArray(of)]],
  ["Date", ["milliseconds since 1970", ({ of }) => of === null || new Date(of as number).getTime() === of]],
  ["bytes", ["a class and base64", ({ of, class: name }) => matches(KINDS_OF_BYTES, name) && isBase64(of)]],
]);

/**
 * Copies an encoded value, with each reference replaced by what `replace` returns for its id.
 * @throws Error if a part of it is not a valid encoding. The decoder would guess.
 */
export function mapReferences(json: Json, replace: (id: number) => Json): Json {
  if (!isObject(json)) return json;
  const map = (inner: Json) => mapReferences(inner, replace);
  const mapFields = (fields: object) => Object.fromEntries(Object.entries(fields).map(([key, of]) => [key, map(of)]));
  if (Array.isArray(json)) return json.map(map);
  if (!isTagged(json)) return mapFields(json);
  checkTagged(json);
  if (json.$ === "ref") return replace(json.of as number);
  return isObject(json.of) ? { ...json, of: Array.isArray(json.of) ? json.of.map(map) : mapFields(json.of) } : json;
}

/** Whether this is a JSON object, and not an array. */
export function isRecord(json: Json): json is Record<string, Json> & Partial<Tagged> & { readonly type?: Json } {
  return isObject(json) && !Array.isArray(json);
}

function checkTagged(tagged: Tagged): void {
  const [expected, test] = KINDS.get(tagged.$) ?? [];
  if (test === undefined || !Object.keys(tagged).every((name) => PROPERTIES.includes(name))) {
    throw new Error(
      `${quote(tagged)} is no kind of value; write an object with a field $ as {"$":"Object","of":{...}}`,
    );
  }
  if (!test(tagged)) throw new Error(`a value of the kind ${tagged.$}: expected ${expected}, got ${quote(tagged)}`);
  if (!LOCKS.includes(tagged.lock)) {
    throw new Error(`lock: expected one of ${LOCKS.slice(1).join(", ")}, got ${quote(tagged.lock)}`);
  }
}

function matches(pattern: RegExp, json: Json): boolean {
  return typeof json === "string" && pattern.test(json);
}

function isBase64(json: Json): boolean {
  return typeof json === "string" && Buffer.from(json, "base64").toString("base64") === json;
}
