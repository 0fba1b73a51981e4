import { types } from "node:util";
import { isObject } from "../../base/is-object.ts";
import { defineField } from "../../encoding/values/decoder.ts";

// A deploy may add keys to the initial state. A stored state lacks those, but also the keys that commands have deleted.
// To tell them apart, a snapshot records the keys of the initial state of the code that has written it.

/**
 * The keys of an initial state: a record for each of its objects, with the root first. A key has the position of the
 * record of its value, or null if that is no object. Positions allow shared objects and cycles.
 */
export type Keys = readonly KeysOfObject[];
type KeysOfObject = Readonly<Record<string, number | null>>;

/** The keys of an initial state. */
export function keysOf(initial: unknown): Keys {
  const positions = new Map<object, number>(isObject(initial) ? [[initial, 0]] : []);
  const positionOf = (value: unknown) => (isObject(value) ? positions.getOrInsert(value, positions.size) : null);
  // The iteration includes what is added during it.
  return Array.from(positions.keys(), (holder) => {
    const members = [...membersOf(holder)].filter(([, value]) => isRecord(holder) || isObject(value));
    return Object.fromEntries(members.map(([key, value]) => [key, positionOf(value)]));
  });
}

/**
 * Gives the plain records of a stored state the keys that are new in `initial`, unless they have them. The values are not
 * copied.
 * @param known the keys of the initial state of the code that has stored it.
 */
export function fillNewKeys(state: unknown, initial: unknown, known: Keys): void {
  const visited = new Map<object, Set<object>>();
  const places: [stored: unknown, fresh: unknown, keys: KeysOfObject | undefined][] = [[state, initial, known[0]]];
  // The loop also visits the places that it adds.
  for (const [stored, fresh, keys = {}] of places) {
    if (!isObject(stored) || !isObject(fresh)) continue;
    const counterparts = visited.getOrInsert(fresh, new Set());
    if (counterparts.has(stored)) continue;
    counterparts.add(stored);
    const members = membersOf(stored);
    for (const [key, value] of membersOf(fresh)) {
      const position = Object.hasOwn(keys, key) ? keys[key] : undefined;
      if (members.has(key)) places.push([members.get(key), value, known[position ?? -1]]);
      else if (position === undefined && isRecord(stored) && isRecord(fresh)) defineField(stored, key, value);
    }
  }
}

/** What a path can lead to from an object: its properties, or the values of a Map whose keys are no objects. */
function membersOf(holder: object): Map<string, unknown> {
  if (ArrayBuffer.isView(holder)) return new Map();
  if (!types.isMap(holder)) return new Map(Object.entries(holder));
  const entries = holder.entries().filter(([key]) => !isObject(key));
  return new Map(entries.map(([key, value]) => [`${typeof key} ${String(key)}`, value]));
}

function isRecord(value: object): boolean {
  const prototype: object | null = Object.getPrototypeOf(value);
  return prototype === null || prototype === Object.prototype;
}
