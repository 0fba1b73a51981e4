import { types } from "node:util";
import { isObject } from "../base/is-object.ts";

/** The built-in classes whose contents {@link copyForHistory} copies. Names also match those of another realm. */
const CONTAINERS = new Set(["Object", "Array", "Map", "Set", "Date"]);
/** In the source of a class: a private member, `this` as a possible key of a WeakMap, or internal slots. */
const HIDDEN_STATE = /\.#|\(this[,)]|\[native code\]/;

/**
 * Copies a value deeply, with its cycles. Unlike `structuredClone`, it keeps prototypes and never throws: a part that
 * cannot be copied faithfully, such as a function or an instance with private fields, is shared with the original.
 */
export function copyForHistory<Value>(value: Value, copies?: Map<object, unknown>): Value {
  if (!isObject(value)) return value;
  if (copies?.has(value)) return copies.get(value) as Value;
  try {
    return copyObject(value, copies ?? new Map()) as Value;
  } catch {
    // A getter or a proxy has thrown.
    copies?.set(value, value);
    return value;
  }
}

function copyObject(value: object, copies: Map<object, unknown>): unknown {
  if (types.isTypedArray(value)) return Uint8Array.prototype.slice.call(value);
  if (types.isAnyArrayBuffer(value)) return value.slice(0);
  const prototype = Object.getPrototypeOf(value);
  if (hidesState(prototype)) return value;
  const copy = emptyLike(value);
  const inner = (part: unknown) => copyForHistory(part, copies);
  copies.set(value, copy);
  if (copy instanceof Map) for (const [key, item] of value as typeof copy) copy.set(inner(key), inner(item));
  if (copy instanceof Set) for (const item of value as typeof copy) copy.add(inner(item));
  for (const key of Reflect.ownKeys(value)) {
    const { enumerable = false, configurable = true } = Object.getOwnPropertyDescriptor(value, key) ?? {};
    const field = inner(Reflect.get(value, key));
    Object.defineProperty(copy, key, { value: field, enumerable, configurable, writable: true });
  }
  return Object.setPrototypeOf(copy, prototype);
}

function emptyLike(value: object): object {
  if (Array.isArray(value)) return [];
  if (types.isMap(value)) return new Map();
  if (types.isSet(value)) return new Set();
  return types.isDate(value) ? new Date(value.getTime()) : {};
}

/** Whether objects with this prototype may have state outside their properties, without which their methods fail. */
function hidesState(prototype: object | null): boolean {
  if (prototype === null) return false;
  const Class: unknown = Object.getOwnPropertyDescriptor(prototype, "constructor")?.value;
  // An iterator's prototype has no class.
  if (typeof Class !== "function") return true;
  if (!CONTAINERS.has(Class.name) && HIDDEN_STATE.test(Function.prototype.toString.call(Class))) return true;
  return hidesState(Object.getPrototypeOf(prototype));
}
