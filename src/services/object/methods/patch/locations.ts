import { types } from "node:util";
import { isObject } from "../../../../base/is-object.ts";
import type { Classes } from "../../../../encoding/values/classes.ts";
import { ENCODED } from "../../../../encoding/values/format.ts";
import type { Optional } from "./changes.ts";

/** A property, element or key of a stored value. It is used as a method would, so that a large object tracks the access. */
export interface Location {
  readonly holder: object;
  /** The same for each spelling, such as 0 and "0" in an array, or 0 and -0 in a Map. */
  readonly key: unknown;
  read(): Optional;
  write(value: Optional): void;
}

/** Makes the error for a change that cannot be made. */
export type Refuse = (problem: string) => Error;

const REPLACE = "replace that value as a whole";

/** The location of a key within a value. Undefined if that is a primitive. */
export function locationIn(holder: unknown, key: unknown, classes: Classes, refuse: Refuse): Location | undefined {
  if (!isObject(holder)) return undefined;
  if (isOpaque(holder, classes)) throw refuse(`a path cannot enter a Date, bytes or an encoded instance; ${REPLACE}`);
  if (types.isMap(holder)) return inMap(holder as Map<unknown, unknown>, key);
  if (types.isSet(holder)) return inSet(holder as Set<unknown>, key, refuse);
  if (typeof key !== "string" && typeof key !== "number")
    throw refuse("a property's name must be a string or a number");
  const property = inObject(holder, String(key), refuse);
  return Array.isArray(holder) ? inArray(holder, String(key), property, refuse) : property;
}

/** Whether a value is stored by other means than its properties or entries. */
export function isOpaque(value: object, classes: Classes): boolean {
  if (types.isDate(value) || ArrayBuffer.isView(value) || classes.codecOf(value, true) !== undefined) return true;
  return classes.nameOf(Object.getPrototypeOf(value))?.endsWith(ENCODED) === true;
}

function inMap(map: Map<unknown, unknown>, key: unknown): Location {
  return {
    holder: map,
    key: key === 0 ? 0 : key,
    read: () => (map.has(key) ? [map.get(key)] : []),
    write: (value) => (value.length === 0 ? map.delete(key) : map.set(key, value[0])),
  };
}

function inSet(set: Set<unknown>, item: unknown, refuse: Refuse): Location {
  return {
    holder: set,
    key: item === 0 ? 0 : item,
    read: () => (set.has(item) ? [true] : []),
    write([value]) {
      if (value === true) set.add(item);
      else if (value === undefined) set.delete(item);
      else throw refuse("in a Set, `after` is true to add the item, and is left out to remove it");
    },
  };
}

function inObject(object: object, name: string, refuse: Refuse): Location {
  if (!Object.hasOwn(object, name) && name in object) {
    throw refuse(`${name} belongs to a prototype, as methods, getters and setters do; name only stored properties`);
  }
  return {
    holder: object,
    key: name,
    read: () => (Object.prototype.propertyIsEnumerable.call(object, name) ? [Reflect.get(object, name)] : []),
    write(value) {
      const isDone = value.length === 0 ? Reflect.deleteProperty(object, name) : Reflect.set(object, name, value[0]);
      if (!isDone) throw refuse(`the path ends in a frozen or sealed value; ${REPLACE}`);
    },
  };
}

/** An array grows and shrinks only at its end, so that it gets no holes, and the other paths keep their meaning. */
function inArray(array: unknown[], name: string, element: Location, refuse: Refuse): Location {
  if (!/^(0|[1-9]\d*)$/.test(name)) throw refuse("a key in an array must be an index, counted from 0");
  const index = Number(name);
  return {
    ...element,
    write(value) {
      const isRemoval = value.length === 0;
      if (isRemoval ? index < array.length - 1 : index > array.length) {
        throw refuse(`elements are added and removed only at the end of an array; ${REPLACE}`);
      }
      element.write(value);
      if (isRemoval) array.length = Math.min(array.length, index);
    },
  };
}
