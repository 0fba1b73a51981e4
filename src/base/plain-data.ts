import { inspect } from "node:util";

/** Whether objects with this prototype are plain: neither arrays nor instances of a class. */
export function isPlain(prototype: unknown): boolean {
  // The last case is the Object.prototype of another realm. Test runners have several realms.
  return prototype === Object.prototype || prototype === null || Object.getPrototypeOf(prototype) === null;
}

/** Formats an index, or the key of an object or a Map, as a path segment. */
export function pathStep(key: unknown): string {
  if (typeof key !== "string") return `[${inspect(key, { depth: 0, breakLength: Number.POSITIVE_INFINITY })}]`;
  return /^[A-Za-z_$][\w$]*$/.test(key) ? `.${key}` : `[${JSON.stringify(key)}]`;
}
