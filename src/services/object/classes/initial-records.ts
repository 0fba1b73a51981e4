import { isObject } from "../../../base/is-object.ts";
import { quote } from "../common/limits.ts";

/** A plain object within the fields of an object. */
export interface FoundRecord {
  /** Such as `stats` or `players[at].score`, which stands for all elements. */
  readonly path: string;
  readonly keys: readonly string[];
}

/** A record in the initial value of a field. */
export interface InitialRecord extends FoundRecord {
  /** For each key, the statement that gives it to a stored record. */
  readonly statements: readonly string[];
}

/** Other keys, such as dates and numbers, are data. So are those of a larger record. */
const NAME = /^[\p{ID_Start}$_][\p{ID_Continue}$]*$/u;
const MAX_KEYS = 64;
/** How many paths with objects are visited. It also ends cycles. */
const MAX_PATHS = 256;

/** The records of a class. @param construct makes another sample, since a key that is drawn at random does not count. */
export function initialRecordsOf(sample: object | undefined, construct: () => object | undefined): InitialRecord[] {
  if (sample === undefined || recordsIn([sample]).length === 0) return [];
  return recordsIn([sample, construct() ?? sample]).map(({ path, keys, example }) => ({
    path,
    keys,
    statements: keys.map((key) =>
      Object.isExtensible(example)
        ? `this.${path}.${key} ??= ${quote(example[key])}`
        : `this.${path} = { ${key}: ${quote(example[key])}, ...this.${path} }`,
    ),
  }));
}

type Fields = Record<string, unknown>;

/** The records within these objects, each with the keys that have a value in all records at its path. */
export function recordsIn(objects: readonly object[]): (FoundRecord & { readonly example: Fields })[] {
  const found = [];
  const places: [path: string, values: object[]][] = [];
  const add = (path: string, values: unknown[]) => {
    if (places.length < MAX_PATHS && values.some(isObject)) places.push([path, [...new Set(values.filter(isObject))]]);
  };
  const valuesOf = (holders: readonly object[], key: string) =>
    holders.map((holder) => Object.getOwnPropertyDescriptor(holder, key)?.value);
  for (const field of Object.keys(objects[0] ?? {})) add(field, valuesOf(objects, field));
  // The loop also visits the places that it adds.
  for (const [path, values] of places) {
    add(`${path}[at]`, values.filter(Array.isArray).flat());
    add(
      `${path}.get(key)`,
      values.flatMap((value) => (value instanceof Map ? [...value.values()] : [])),
    );
    const records = values.filter(isRecord);
    const [example] = records;
    if (example === undefined || Object.keys(example).length > MAX_KEYS) continue;
    const keys = Object.keys(example).filter((key) => NAME.test(key) && !valuesOf(records, key).includes(undefined));
    found.push({ path, keys, example });
    for (const key of keys) add(`${path}.${key}`, valuesOf(records, key));
  }
  return found;
}

/** A plain object of any realm, or one without a prototype. */
function isRecord(value: object): value is Fields {
  const prototype = Object.getPrototypeOf(value);
  return prototype === null || Object.getPrototypeOf(prototype) === null;
}
