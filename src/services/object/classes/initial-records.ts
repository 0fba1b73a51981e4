import { isObject } from "../../../base/is-object.ts";
import { quote } from "../common/limits.ts";

/** By the path of each plain object in the initial values, such as `stats.day`: its keys, each with the statement that adds it. */
export type InitialRecords = ReadonlyMap<string, ReadonlyMap<string, string>>;

/** Other keys, such as dates and numbers, are data. */
const NAME = /^[\p{ID_Start}$_][\p{ID_Continue}$]*$/u;
/** The most keys in a record, and the most records. A larger value is data too, or has a cycle. */
const LIMIT = 64;

/** The records that a sample has in its fields, or in other records. Keys without a value do not count. */
export function initialRecordsOf(sample: object = {}): InitialRecords {
  const records = new Map<string, Map<string, string>>();
  const places = entriesOf(sample);
  // The loop also visits the places that it adds.
  for (const [path, record] of places) {
    if (!isRecord(record) || records.size === LIMIT || Object.keys(record).length > LIMIT) continue;
    const entries = entriesOf(record);
    const adding = (key: string, value: string) =>
      Object.isExtensible(record)
        ? `this.${path}.${key} ??= ${value};`
        : `this.${path} = { ${key}: ${value}, ...this.${path} };`;
    records.set(path, new Map(entries.map(([key, value]) => [key, adding(key, quote(value))])));
    for (const [key, value] of entries) places.push([`${path}.${key}`, value]);
  }
  return records;
}

/** A plain object of any realm, or one without a prototype. */
function isRecord(value: unknown): value is object {
  return isObject(value) && Object.getPrototypeOf(Object.getPrototypeOf(value) ?? Object.prototype) === null;
}

function entriesOf(holder: object): [string, unknown][] {
  return Object.entries(Object.getOwnPropertyDescriptors(holder)).flatMap(([key, { value, enumerable }]) =>
    enumerable && value !== undefined && NAME.test(key) ? [[key, value]] : [],
  );
}
