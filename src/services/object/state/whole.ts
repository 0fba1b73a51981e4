import type { Classes } from "../../../encoding/values/classes.ts";
import { Decoder } from "../../../encoding/values/decoder.ts";
import type { Json } from "../../../encoding/values/format.ts";
import { areSameNames, type Fields } from "./properties.ts";
import { type Declaration, INSTANCE_ID } from "./rows.ts";

/*
 * A small object is stored whole, in one row with the empty key:
 *
 *     [version, fields]
 *     [version, fields, declared, ...shared]
 *
 * `declared` is null, or left out, if it lists exactly the fields. Values are the JSON of values/format.ts. From
 * format 11 on, `[version, compatibleSince]` stands in the place of `version` if there is a `compatibleSince`.
 */

/** A whole object as JSON. */
export interface Whole extends Declaration {
  readonly fields: Readonly<Record<string, Json>>;
  /** The objects that are encoded by reference. Their ids are their 1-based positions. Id 0 is the instance. */
  readonly shared?: readonly Json[] | undefined;
}

type Versions = number | [version: number, compatibleSince: number];

/** The text of its row. */
export function stringifyWhole({ version, compatibleSince, fields, declared, shared }: Whole): string {
  const versions: Versions = compatibleSince === undefined ? version : [version, compatibleSince];
  const others = areSameNames(declared, Object.keys(fields)) ? null : declared;
  if (shared === undefined) return JSON.stringify(others === null ? [versions, fields] : [versions, fields, others]);
  return JSON.stringify([versions, fields, others, ...shared]);
}

/** The text before each value, by the names of the fields. */
const labels = new WeakMap<readonly string[], readonly string[]>();
/** What `JSON.stringify` may escape. */
const ESCAPED = /[^ !#-[\]-\ud7ff]/;

/**
 * Like {@link stringifyWhole} for an object with exactly its declared fields, and at less than half the cost.
 * @returns undefined unless all values are primitives that JSON can express.
 */
export function stringifyFlat(
  { version, compatibleSince, declared: names }: Declaration,
  fields: Fields,
): string | undefined {
  let before = labels.get(names);
  if (before === undefined) {
    before = names.map((name, at) => `${at === 0 ? "" : ","}${JSON.stringify(name)}:`);
    labels.set(names, before);
  }
  let text = compatibleSince === undefined ? `[${version},{` : `[[${version},${compatibleSince}],{`;
  let at = 0;
  for (const name in fields) {
    const value = fields[name];
    if (typeof value === "string") text += before[at++] + (ESCAPED.test(value) ? JSON.stringify(value) : `"${value}"`);
    else if (isLiteral(value)) text += `${before[at++]}${value}`;
    else return undefined;
  }
  text += "}]";
  // This makes V8 flatten the string, whose parts would otherwise take several times the memory.
  Number(text);
  return text;
}

function isLiteral(value: unknown): boolean {
  return (Number.isFinite(value) && !Object.is(value, -0)) || typeof value === "boolean" || value === null;
}

/** Reads the text of a row, without decoding its values. */
export function parseWhole(text: string): Whole {
  const json: [Versions, Whole["fields"], (string[] | null)?, ...Json[]] = JSON.parse(text);
  const [versions, fields, declared] = json;
  return {
    version: typeof versions === "number" ? versions : versions[0],
    compatibleSince: typeof versions === "number" ? undefined : versions[1],
    fields,
    declared: declared ?? Object.keys(fields),
    shared: json.length > 3 ? json.slice(3) : undefined,
  };
}

/** The values of the fields, for this instance. They reuse the JSON. @throws TypeError if a codec fails. */
export function decodeFields({ fields, shared = [] }: Whole, instance: object, classes: Classes): Fields {
  const decoder = new Decoder(classes, (id): object => (id === INSTANCE_ID ? instance : (nodes[id - 1] as object)));
  const nodes = shared.map((json) => decoder.allocate(json));
  for (let at = 0; at < nodes.length; at++) decoder.fill(nodes[at] as object, shared[at]);
  const values: Fields = fields;
  for (const name of Object.keys(values)) values[name] = decoder.decode(values[name]);
  return values;
}
