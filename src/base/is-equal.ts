import { isDeepStrictEqual, types } from "node:util";
import { equalBytes } from "./bytes/bytes.ts";
import { isObject } from "./is-object.ts";

/**
 * Compares by structure, whatever the order of keys. For the values that a command can hold, the answer is the same on
 * every version of Node.js, unlike that of `isDeepStrictEqual`. Invalid dates are equal.
 */
export function isEqual(one: unknown, other: unknown): boolean {
  if (Object.is(one, other)) return true;
  if (!isObject(one) || !isObject(other)) return false;
  const prototype: unknown = Object.getPrototypeOf(one);
  if (prototype !== Object.getPrototypeOf(other)) return false;
  if (Array.isArray(one)) return Array.isArray(other) && areItemsEqual(one, other);
  if (types.isDate(one)) return types.isDate(other) && Object.is(one.getTime(), other.getTime());
  if (types.isUint8Array(one)) return types.isUint8Array(other) && equalBytes(one, other);
  // No command holds an instance of a class, but a machine that wraps the key-value map can pass it one.
  if (prototype !== null && Object.getPrototypeOf(prototype) !== null) return isDeepStrictEqual(one, other);
  const keys = Object.keys(one);
  if (keys.length !== Object.keys(other).length) return false;
  return keys.every((key) => Object.hasOwn(other, key) && isEqual(Reflect.get(one, key), Reflect.get(other, key)));
}

function areItemsEqual(one: readonly unknown[], other: readonly unknown[]): boolean {
  // Unlike `every`, `findIndex` visits holes.
  return one.length === other.length && one.findIndex((item, at) => !isEqual(item, other[at])) === -1;
}
