import { types } from "node:util";
import { isObject } from "../../../../base/is-object.ts";
import { objectsOf } from "../../state/detach.ts";
import type { Classes } from "../../values/classes.ts";

/** Like `objectsIn` and several times as fast, for a value just loaded, which has no getter or hidden property. */
export function childrenOf(part: object): object[] {
  if (ArrayBuffer.isView(part)) return [];
  if (types.isMap(part)) return [...Map.prototype.keys.call(part), ...Map.prototype.values.call(part)].filter(isObject);
  return (types.isSet(part) ? [...Set.prototype.values.call(part)] : Object.values(part)).filter(isObject);
}

export function partsOf(root: object, instance: object): ReadonlySet<object> {
  return objectsOf(root, instance, childrenOf);
}

/** The objects of a value, without those within an instance that has a codec. Such objects may belong to a library. */
export function storedPartsOf(value: unknown, instance: object, classes: Classes): object[] {
  const storedChildrenOf = (part: object) => (classes.codecOf(part, true) === undefined ? childrenOf(part) : []);
  return [...objectsOf([value], instance, storedChildrenOf)].slice(1);
}

/** The objects in the collections of these values, at any depth. A collection counts only as a tuple of primitives. */
export function itemsIn(values: unknown[], instance: object): object[] {
  const collections = [...partsOf(values, instance)].slice(1).filter(isCollection);
  const isItem = (part: object) => !isCollection(part) || (sizeOf(part) > 0 && childrenOf(part).length === 0);
  return collections.flatMap(childrenOf).filter(isItem);
}

export function isCollection(part: object): boolean {
  return Array.isArray(part) || types.isMap(part) || types.isSet(part);
}

/** Whether a probe cannot watch the writes to an object. */
export function isOpaque(part: object, classes: Classes): boolean {
  return ArrayBuffer.isView(part) || classes.codecOf(part, true) !== undefined || !Object.isExtensible(part);
}

/** NaN unless the value is a collection. */
export function sizeOf(value: unknown): number {
  return Array.isArray(value) ? value.length : types.isMap(value) || types.isSet(value) ? value.size : Number.NaN;
}

/** A large object tracks only the entries that a transaction has obtained. */
export function track(parts: Iterable<object>): void {
  for (const part of parts) if (types.isMap(part) || types.isSet(part)) part.forEach(() => {});
}
