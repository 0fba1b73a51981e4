import { types } from "node:util";

/**
 * Whether the value is a date of any realm, and not an instance of the user's subclass. The subclasses with which tests
 * fake `Date` count as `Date`, also after the real one is back.
 */
export function isPlainDate(value: object): value is Date {
  if (!types.isDate(value)) return false;
  const prototype = Object.getPrototypeOf(value);
  return prototype === Date.prototype || standsForDate(value.constructor) || standsForDate(prototype?.constructor);
}

/** A fake has the name of `Date`, or its own copy of every static method, where a subclass inherits them. */
function standsForDate(Class: unknown): boolean {
  if (typeof Class !== "function") return false;
  return Class.name === "Date" || ["now", "parse", "UTC"].every((name) => Object.hasOwn(Class, name));
}
