import { isPrimitive, type Json } from "../../../../encoding/values/format.ts";
import { isRecord } from "../../values/references.ts";
import type { StoredObject } from "../stored-object.ts";
import { areEqual, type Copy, copyOf, MAX_TABLE_LENGTH, valueText } from "./copies.ts";

/** The rows of a large object that may differ between two of its states, directly or in a node that they refer to. */
export interface Affected {
  has(fieldRow: string): boolean;
  /** The texts of a table's entries among them, before and after. */
  entriesOf(table: number): readonly (readonly [before: string | undefined, after: string | undefined])[];
}

/** A Map or a Set. It is either a table with this id, or has its entries as `[key, value]` or `[item]`. */
type Collection = { readonly kind: Json } & (
  | { readonly table: number }
  | { readonly table?: undefined; readonly entries: readonly Json[][] }
);

/**
 * The `StoredChange`s that lead from one stored form of an object to another, as JSON.
 * @param before undefined if the object is absent, like `after`.
 * @param affected limits the work to those rows. Without it, all fields are compared.
 */
export function changesBetween(
  before: StoredObject | undefined,
  after: StoredObject | undefined,
  affected?: Affected,
): string {
  // A value with an affected row has changed if it is too long to compare. Any other needs the whole comparison.
  const maxLength = before && after && !affected ? Number.POSITIVE_INFINITY : MAX_TABLE_LENGTH;
  const copy = (object: StoredObject | undefined, json: Json): Copy | undefined =>
    json === undefined ? undefined : copyOf(object as StoredObject, json, maxLength);

  /** @returns undefined if the values are equal. */
  const changeOf = (field: string, one: Json, other: Json, key?: string): string | undefined => {
    if (one === other) return undefined;
    const [first, second] = [copy(before, one), copy(after, other)];
    if (first && second && areEqual(first, second)) return undefined;
    return `[${JSON.stringify(field)},${valueText(first)},${valueText(second)}${key === undefined ? "" : `,${key}`}]`;
  };

  /** @returns undefined unless both are collections of one kind, which differ only in entries with primitive keys. */
  const keyedChanges = (field: string, one: Json, other: Json): (string | undefined)[] | undefined => {
    const [first, second] = [collectionOf(before, one), collectionOf(after, other)];
    if (!first || !second || first.kind !== second.kind) return undefined;
    const rows = first.table !== undefined && first.table === second.table && affected?.entriesOf(first.table);
    const sideOf = (side: 0 | 1, object: StoredObject | undefined, collection: Collection) =>
      byKey(rows ? rows.flatMap((texts) => parsed(texts[side])) : entriesOf(object as StoredObject, collection));
    const [old, next] = [sideOf(0, before, first), sideOf(1, after, second)];
    if (changeOf(field, old.others, next.others) !== undefined) return undefined;
    const keys = new Set([...next.values.keys(), ...old.values.keys()]);
    return Array.from(keys, (key) => changeOf(field, old.values.get(key), next.values.get(key), key));
  };

  const isWanted = affected && ((row: string) => affected.has(row));
  const [old, next] = [before?.fields(isWanted) ?? new Map(), after?.fields(isWanted) ?? new Map()];
  const changes = [...new Set([...next.keys(), ...old.keys()])].flatMap((field) => {
    const [one, other] = [old.get(field), next.get(field)];
    return keyedChanges(field, one, other) ?? changeOf(field, one, other);
  });
  return `[${changes.filter((change) => change !== undefined).join()}]`;
}

function collectionOf(object: StoredObject | undefined, json: Json): Collection | undefined {
  const value = isRecord(json) ? object?.resolved(json) : undefined;
  if (!isRecord(json) || !isRecord(value)) return undefined;
  if (value.$ === "table") return { kind: value.of, table: json.of as number };
  if (value.$ === "Map") return { kind: value.$, entries: value.of as Json[][] };
  return value.$ === "Set" ? { kind: value.$, entries: (value.of as Json[]).map((item) => [item]) } : undefined;
}

function entriesOf(object: StoredObject, collection: Collection): readonly Json[][] {
  if (collection.table === undefined) return collection.entries;
  return Array.from(object.entriesOf(collection.table), ([, text]) => JSON.parse(text));
}

function parsed(text: string | undefined): Json[][] {
  return text === undefined ? [] : [JSON.parse(text)];
}

/** The values by the JSON of their primitive keys, and the entries whose keys are objects. The values of a Set are true. */
function byKey(entries: readonly Json[][]): { values: Map<string, Json>; others: Json[][] } {
  const values = new Map<string, Json>();
  const others: Json[][] = [];
  for (const entry of entries) {
    const [key, value = true] = entry;
    if (isPrimitive(key)) values.set(JSON.stringify(key), value);
    else others.push(entry);
  }
  return { values, others };
}
