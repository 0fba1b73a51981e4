import { isDeepStrictEqual } from "node:util";
import type { FieldChange } from "flotilla";

/**
 * Within a method: gives each path its value `before`. No change may be omitted.
 * @throws Error if a path does not have its value `after`. The call then changes nothing.
 */
export function revert(object: object, changes: readonly FieldChange[]): void {
  for (const change of changes) {
    const [field, key] = change.path;
    const value: unknown = Reflect.get(object, field);
    if (change.path.length === 1) {
      check(change, Object.hasOwn(object, field), value);
      if ("before" in change) Reflect.set(object, field, change.before);
      else Reflect.deleteProperty(object, field);
    } else if (value instanceof Map || value instanceof Set) {
      check(change, value.has(key), value instanceof Map ? value.get(key) : true);
      if (!("before" in change)) value.delete(key);
      else if (value instanceof Map) value.set(key, change.before);
      else value.add(key);
    } else throw new Error(`${field} is not a Map or a Set`);
  }
}

/** It cannot tell apart values that differ only in private fields. Compare those with their own method. */
function check(change: FieldChange, isPresent: boolean, value: unknown): void {
  const isAsLeft = "after" in change ? isPresent && isDeepStrictEqual(value, change.after) : !isPresent;
  if (!isAsLeft) throw new Error(`${change.path.join(".")} has another value`);
}
