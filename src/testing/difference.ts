import { types } from "node:util";
import { isObject } from "../base/is-object.ts";

/** A difference between two pieces of plain data. */
export interface Difference {
  /** Where they differ: for example `.after[0].message.term`. Empty if they differ as a whole. */
  readonly path: string;
  readonly expected: unknown;
  readonly actual: unknown;
}

/** The first difference between two pieces of plain data. A property that is undefined equals one that is missing. */
export function findDifference(expected: unknown, actual: unknown, path = ""): Difference | undefined {
  if (Object.is(expected, actual)) return undefined;
  if (!isObject(expected) || !isObject(actual)) return { path, expected, actual };
  if (types.isUint8Array(expected) && types.isUint8Array(actual)) {
    return Buffer.compare(expected, actual) === 0 ? undefined : { path, expected, actual };
  }
  for (const key of new Set([...Object.keys(expected), ...Object.keys(actual)])) {
    const step = Array.isArray(expected) ? `[${key}]` : `.${key}`;
    const found = findDifference(Reflect.get(expected, key), Reflect.get(actual, key), path + step);
    if (found !== undefined) return found;
  }
  return undefined;
}
