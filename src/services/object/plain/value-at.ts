import { isObject } from "../../../base/is-object.ts";

/** The value of a field, or at a path such as `address.city`. */
export function valueAt(fields: Record<string, unknown>, path: string): unknown {
  if (Object.hasOwn(fields, path)) return fields[path];
  let value: unknown = fields;
  for (const step of path.split("."))
    value = isObject(value) && Object.hasOwn(value, step) ? Reflect.get(value, step) : undefined;
  return value;
}

/** The elements of an array or a Set, or else the value itself. */
export function elementsOf(value: unknown): unknown[] {
  return Array.isArray(value) || value instanceof Set ? [...value] : [value];
}
