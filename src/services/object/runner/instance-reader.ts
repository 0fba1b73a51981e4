import { types } from "node:util";
import { isObject } from "../../../base/is-object.ts";
import type { Classes } from "../../../encoding/values/classes.ts";
import { type FieldReader, stepsOf } from "../classes/index-key.ts";

/** Reads an instance whose method is running, and which therefore has no rows yet, as `StoredObject` would read those. */
export function readerOf(instance: object, classes: Classes): FieldReader {
  const isEncoded = (value: object) => classes.hasCodecs && classes.codecOf(value, true) !== undefined;
  const valueAt = (path: string): unknown => {
    let value: unknown = instance;
    for (const step of stepsOf(path)) {
      if (!isObject(value) || ArrayBuffer.isView(value)) return undefined;
      if (value !== instance && isEncoded(value)) return value;
      value = Object.hasOwn(value, step) ? Reflect.get(value, step) : undefined;
    }
    return value;
  };
  return {
    valueAt,
    elementsAt(path) {
      const value = valueAt(path);
      if (!isObject(value) || isEncoded(value)) return undefined;
      if (types.isSet(value)) return [...Set.prototype.values.call(value)];
      if (!Array.isArray(value)) return undefined;
      // An array may be very sparse, and its own properties may hide its methods.
      const elements: unknown[] = [];
      Array.prototype.forEach.call(value, (element) => elements.push(element));
      return elements;
    },
  };
}
