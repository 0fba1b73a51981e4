import { types } from "node:util";
import { isObject } from "../../base/is-object.ts";
import type { Classes } from "../../encoding/values/classes.ts";
import { defineField } from "../../encoding/values/decoder.ts";

// A deploy may add keys to the initial state. A stored state lacks those, but also the keys that commands have deleted.
// To tell them apart, a snapshot records the keys of the initial state of the code that has written it.

/**
 * The keys of an initial state: a record for each of its objects, with the root first. A key has the position of the
 * record of its value, or null if that is no object. Positions allow shared objects and cycles.
 */
export type Keys = readonly KeysOfObject[];
type KeysOfObject = Readonly<Record<string, number | null>>;

/** The kinds of objects, by the letters that snapshots record. The fields of the kind `c` belong to a codec. */
export const KINDS = {
  r: "a plain object",
  a: "an array",
  m: "a Map",
  s: "a Set",
  d: "a Date",
  t: "a typed array",
  A: "an Int8Array",
  B: "a Uint8Array",
  C: "a Uint8ClampedArray",
  D: "an Int16Array",
  E: "a Uint16Array",
  F: "an Int32Array",
  G: "a Uint32Array",
  H: "a Float16Array",
  I: "a Float32Array",
  J: "a Float64Array",
  K: "a BigInt64Array",
  L: "a BigUint64Array",
  p: "a primitive value",
  i: "an instance of a class",
  c: "an instance of a class",
} as const;
export type Kind = keyof typeof KINDS;

/** What a snapshot records of an initial state. */
export interface Outline {
  readonly keys: Keys;
  /** The {@link Kind} of the object at each position. */
  readonly kinds: string;
  /** The {@link blankOf} of each key of a record whose value is null or undefined, and so says nothing about its kind. */
  readonly blanks: readonly string[];
}

/** The outline of an initial state. */
export function outlineOf(initial: unknown, classes: Classes): Outline {
  const positions = new Map<object, number>(isObject(initial) ? [[initial, 0]] : []);
  const positionOf = (value: unknown) => (isObject(value) ? positions.getOrInsert(value, positions.size) : null);
  // The iteration includes what is added during it.
  const keys = Array.from(positions.keys(), (holder) => {
    const members = membersOf(holder).filter(({ value }) => isRecord(holder) || isObject(value));
    return Object.fromEntries(members.map(({ name, value }) => [name, positionOf(value)]));
  });
  const blanks = [...positions].flatMap(([holder, position]) =>
    isRecord(holder)
      ? Object.entries(holder).flatMap(([key, value]) => (value == null ? blankOf(position, key) : []))
      : [],
  );
  return { keys, kinds: Array.from(positions.keys(), (value) => kindOf(value, classes)).join(""), blanks };
}

/** The entry in `Outline.blanks` for this key of the object at `position`. */
export function blankOf(position: number, key: string): string {
  return `${position} ${key}`;
}

function kindOf(value: object, classes: Classes): Kind {
  if (isRecord(value)) return "r";
  if (classes.codecOf(value, false) !== undefined) return "c";
  if (Array.isArray(value)) return "a";
  if (types.isMap(value)) return "m";
  if (types.isSet(value)) return "s";
  if (types.isDate(value)) return "d";
  if (!ArrayBuffer.isView(value)) return "i";
  const type = ` ${Reflect.get(value, Symbol.toStringTag)}`;
  return (Object.keys(KINDS) as Kind[]).find((kind) => KINDS[kind].endsWith(type)) ?? "t";
}

/**
 * Gives the plain records of a stored state the keys that are new in `initial`, unless they have them. The values are not
 * copied.
 * @param known the keys of the initial state of the code that has stored it.
 * @param fillsItems whether to fill the items of arrays too, by their positions, which commands may have changed.
 * @returns the first key that was filled within an array, if any.
 */
export function fillNewKeys(state: unknown, initial: unknown, known: Keys, fillsItems: boolean): string | undefined {
  let keyOfItem: string | undefined;
  const visited = new Map<object, Set<object>>();
  const places: [stored: unknown, fresh: unknown, keys: KeysOfObject | undefined, isInArray: boolean][] = [
    [state, initial, known[0], false],
  ];
  // The loop also visits the places that it adds.
  for (const [stored, fresh, keys = {}, isInArray] of places) {
    if (!isObject(stored) || !isObject(fresh)) continue;
    const isArray = Array.isArray(stored) || Array.isArray(fresh);
    if (isArray && !fillsItems) continue;
    const counterparts = visited.getOrInsert(fresh, new Set());
    if (counterparts.has(stored)) continue;
    counterparts.add(stored);
    for (const { name, key, value } of membersOf(fresh)) {
      const position = Object.hasOwn(keys, name) ? keys[name] : undefined;
      // The stored object may be huge, so it is never listed.
      const member = memberAt(stored, key, types.isMap(fresh));
      if (member !== undefined) places.push([member.value, value, known[position ?? -1], isInArray || isArray]);
      else if (position === undefined && isRecord(stored) && isRecord(fresh)) {
        defineField(stored, name, value);
        if (isInArray) keyOfItem ??= name;
      }
    }
  }
  return keyOfItem;
}

/** The code that reads the entry of a Map, for its key in {@link Keys}. */
export function entryStep(key: string): string {
  const text = key.slice(key.indexOf(" ") + 1);
  return `.get(${key.startsWith("string ") ? JSON.stringify(text) : text}${key.startsWith("bigint ") ? "n" : ""})`;
}

interface Member {
  /** Its key in {@link Keys}. */
  readonly name: string;
  readonly key: unknown;
  readonly value: unknown;
}

/** What a path can lead to from an object: its properties, or the values of a Map whose keys are no objects. */
function membersOf(holder: object): Member[] {
  if (ArrayBuffer.isView(holder)) return [];
  if (!types.isMap(holder)) return Object.entries(holder).map(([key, value]) => ({ name: key, key, value }));
  const entries = holder.entries().filter(([key]) => !isObject(key));
  return Array.from(entries, ([key, value]) => ({ name: `${typeof key} ${String(key)}`, key, value }));
}

/** The entry of a Map with this key, or else the property. */
function memberAt(holder: object, key: unknown, isEntry: boolean): { readonly value?: unknown } | undefined {
  if (!isEntry) return Object.getOwnPropertyDescriptor(holder, key as string);
  return types.isMap(holder) && holder.has(key) ? { value: holder.get(key) } : undefined;
}

function isRecord(value: object): boolean {
  const prototype: object | null = Object.getPrototypeOf(value);
  return prototype === null || prototype === Object.prototype;
}
