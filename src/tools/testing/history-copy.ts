import { types } from "node:util";

/** An object of the same kind and class, for {@link fill}. Bytes and dates have their contents already. */
export function emptyLike(value: object): object {
  if (types.isTypedArray(value)) return Uint8Array.prototype.slice.call(value);
  if (types.isAnyArrayBuffer(value)) return value.slice(0);
  return Object.setPrototypeOf(containerLike(value) ?? {}, Object.getPrototypeOf(value));
}

function containerLike(value: object): object | undefined {
  if (Array.isArray(value)) return [];
  if (types.isMap(value)) return new Map();
  if (types.isSet(value)) return new Set();
  return types.isDate(value) ? new Date(value.getTime()) : undefined;
}

/** Gives `copy` the entries and properties of `source`, each passed through `map`. It calls no method of a subclass. */
export function fill(copy: object, source: object, map: (part: unknown) => unknown): object {
  if (types.isTypedArray(source)) return copy;
  if (types.isMap(source)) {
    Map.prototype.clear.call(copy);
    Map.prototype.forEach.call(source, (item, key) => Map.prototype.set.call(copy, map(key), map(item)));
  } else if (types.isSet(source)) {
    Set.prototype.clear.call(copy);
    Set.prototype.forEach.call(source, (item) => Set.prototype.add.call(copy, map(item)));
  }
  for (const key of Reflect.ownKeys(source)) {
    const { enumerable = false, configurable = true } = Object.getOwnPropertyDescriptor(source, key) ?? {};
    const value = map(Reflect.get(source, key));
    Object.defineProperty(copy, key, { value, enumerable, configurable, writable: true });
  }
  return copy;
}

/** All that a copy preserves of an object, one level deep, as a list to compare. */
export function partsOf(value: object): unknown[] {
  if (types.isAnyArrayBuffer(value)) return partsOf(new Uint8Array(value));
  if (types.isTypedArray(value)) return [Buffer.from(value.buffer, value.byteOffset, value.byteLength).toString("hex")];
  const parts = [Object.getPrototypeOf(value), types.isDate(value) && Date.prototype.getTime.call(value)];
  if (types.isMap(value)) Map.prototype.forEach.call(value, (item, key) => parts.push(key, item));
  if (types.isSet(value)) Set.prototype.forEach.call(value, (item) => parts.push(item));
  for (const key of Reflect.ownKeys(value)) parts.push(key, Reflect.get(value, key));
  return parts;
}

/** The prototypes of an object, nearest first, without those of `Object`, of bytes and of the built-in containers. */
export function classesOf(value: object): object[] {
  if (types.isTypedArray(value) || types.isAnyArrayBuffer(value)) return [];
  const chain: object[] = [];
  for (let next = Object.getPrototypeOf(value); next !== null; next = Object.getPrototypeOf(next)) chain.push(next);
  return chain.slice(0, containerLike(value) === undefined ? -1 : -2);
}

/**
 * Lets the methods and getters of a copy reach private state: they run on the original, to which `rollBack` gives its
 * former properties until they return. If that could not be undone, or would end too early, they run on the copy.
 */
export function forwardMethods(copy: object, original: object, rollBack: () => object): void {
  if (containerLike(copy) !== undefined) return;
  const forward = (method: () => unknown, ...args: unknown[]) => {
    const present = Object.getOwnPropertyDescriptors(original);
    const isFixed = !Object.isExtensible(original) || Object.values(present).some((one) => !one.configurable);
    if (isFixed || types.isProxy(original) || types.isGeneratorFunction(method)) return method.apply(copy, args as []);
    try {
      for (const key of Reflect.ownKeys(original)) Reflect.deleteProperty(original, key);
      return method.apply(rollBack(), args as []);
    } finally {
      for (const key of Reflect.ownKeys(original)) Reflect.deleteProperty(original, key);
      Object.defineProperties(original, present);
    }
  };
  for (const base of classesOf(copy)) {
    for (const key of Reflect.ownKeys(base).filter((name) => name !== "constructor" && !Object.hasOwn(copy, name))) {
      const { get, value } = Object.getOwnPropertyDescriptor(base, key) ?? {};
      if (get !== undefined) Object.defineProperty(copy, key, { get: () => forward(get) });
      if (typeof value === "function") Object.defineProperty(copy, key, { value: forward.bind(undefined, value) });
    }
  }
}
