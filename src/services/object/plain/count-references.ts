import { types } from "node:util";
import { isObject } from "../../../base/is-object.ts";

/**
 * The objects that can be reached from a value, each with the number of references to it. The value itself begins with one.
 * @param isLeaf selects objects whose contents are ignored.
 */
export function countReferences(root: unknown, isLeaf?: (value: object) => boolean): Map<object, number> {
  const counts = new Map<object, number>();
  const count = (value: unknown) => isObject(value) && counts.set(value, (counts.get(value) ?? 0) + 1);
  count(root);
  // The loop also visits the objects that it adds.
  for (const value of counts.keys()) {
    if (ArrayBuffer.isView(value) || isLeaf?.(value)) continue;
    if (types.isMap(value)) for (const key of value.keys()) count(key);
    for (const part of types.isMap(value) || types.isSet(value) ? value.values() : Object.values(value)) count(part);
  }
  return counts;
}
