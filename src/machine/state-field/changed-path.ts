import { inspect, isDeepStrictEqual, types } from "node:util";
import { isObject } from "../../base/is-object.ts";
import { pathStep } from "../../base/plain-data.ts";

/** Where a state has changed. */
export interface ChangedPath {
  /** The steps from the root, such as `.carts` and `.get('ada')`. Empty if no part differs but in its identity or class. */
  readonly steps: readonly string[];
  /** Whether the object at that path has the same keys as before, in another order. */
  readonly isReordered: boolean;
}

/** Finds a change with a shortest path. @param before and `after` are results of `contentOf`. */
export function changedPath(before: unknown, after: unknown): ChangedPath {
  const visited = new Set<object>();
  const places: [one: unknown, other: unknown, steps: string[]][] = [[before, after, []]];
  // The loop also visits the places that it adds.
  for (const [one, other, steps] of places) {
    if (Object.is(one, other)) continue;
    if (!isObject(one) || !isObject(other) || !areAlike(one, other)) return { steps, isReordered: false };
    if (visited.has(one)) continue;
    visited.add(one);
    const [old, now] = [membersOf(one), membersOf(other)];
    const [unmatched] = new Set(old.keys()).symmetricDifference(now);
    if (unmatched !== undefined) return { steps: [...steps, unmatched], isReordered: false };
    if (!isDeepStrictEqual([...old.keys()], [...now.keys()])) return { steps, isReordered: true };
    for (const [step, value] of old) places.push([value, now.get(step), [...steps, step]]);
  }
  return { steps: [], isReordered: false };
}

/** Whether two objects are equal in everything that has no path of its own. */
function areAlike(one: object, other: object): boolean {
  if (tagOf(one) !== tagOf(other) || Object.isExtensible(one) !== Object.isExtensible(other)) return false;
  if (isEncoded(one)) return Reflect.get(one, "encoded") === Object.values(other)[0];
  return types.isDate(one) || types.isTypedArray(one) ? isDeepStrictEqual(one, other) : true;
}

/** The parts of an object, by the step that leads to each. An item that has no key is named by its position. */
function membersOf(holder: object): Map<string, unknown> {
  if (isEncoded(holder) || types.isTypedArray(holder)) return new Map();
  if (types.isSet(holder)) return new Map(holder.values().map((item, at) => [`[${at}]`, item]));
  if (types.isMap(holder)) {
    const memberOf = ([key, value]: [unknown, unknown], at: number): [string, unknown] =>
      isObject(key) ? [`[${at}]`, [key, value]] : [`.get(${inspect(key)})`, value];
    return new Map(holder.entries().map(memberOf));
  }
  const stepOf = (key: string) => (Array.isArray(holder) ? `[${key}]` : pathStep(key));
  return new Map(Object.entries(holder).map(([key, value]) => [stepOf(key), value]));
}

/** Whether this is the placeholder for an instance with a codec, whose only field is the text `encoded`. */
function isEncoded(value: object): boolean {
  return "encoded" in Object(Object.getPrototypeOf(value));
}

function tagOf(value: object): string {
  return Object.prototype.toString.call(value);
}
