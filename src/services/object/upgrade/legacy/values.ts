import { types } from "node:util";
import { isPlain, pathStep } from "../../../../base/plain-data.ts";
import { MAX_DEPTH } from "../../../../machine/codec/codec.ts";
import { isWellFormed } from "../../../../machine/codec/well-formed.ts";

// The values that fields, arguments and results may hold, and the single traversal over them.

/** How deep values may nest. A call, a result or a snapshot adds a few levels to those of the value. */
const MAX_VALUE_DEPTH = MAX_DEPTH - 6;

/**
 * How `copyValue` builds copies: one function per kind of object, which receives the copied contents and the original
 * as `from`.
 */
export interface Form {
  readonly array: (items: unknown[], from: object) => unknown;
  readonly object: (fields: Record<string, unknown>, from: object) => unknown;
  readonly map: (entries: [key: unknown, value: unknown][], from: object) => unknown;
  readonly set: (items: unknown[], from: object) => unknown;
  readonly date: (time: number, from: object) => unknown;
  readonly bytes: (bytes: NodeJS.TypedArray) => unknown;
  readonly bigint: (value: bigint) => unknown;
}

/**
 * The path of the value being copied, for errors: a name, then a key for each level. Elements beyond that are stale.
 */
const steps: unknown[] = [];

/**
 * Deep-copies a value, normalising whatever would be lost on the way to another peer or in a snapshot: -0 becomes 0,
 * array holes become `undefined`, and symbol keys are dropped.
 * @param name the start of the path in errors.
 * @param key the next step of that path, if the value is in a collection of this name.
 * @throws TypeError with the path, for anything but plain data: a class instance, a function, a symbol or a cycle.
 */
export function copyValue(value: unknown, name: string, form: Form, key?: unknown): unknown {
  steps[0] = name;
  steps[1] = key;
  return copy(value, key === undefined ? 1 : 2, form);
}

/** Checks the key of a `Map`, or an element of a `Set`. @returns it. @throws TypeError with the path */
export function checkKey(key: unknown, name: string): unknown {
  steps[0] = name;
  return copyKey(key, 1, (value) => value);
}

function copy(value: unknown, depth: number, form: Form): unknown {
  switch (typeof value) {
    case "number":
      return value === 0 ? 0 : value;
    case "string":
      return checkText(value, depth);
    case "boolean":
    case "undefined":
      return value;
    case "bigint":
      return form.bigint(value);
    case "object":
      return value === null ? null : copyObject(value, depth, form);
    default:
      throw refused(`a ${typeof value}`, depth);
  }
}

function copyObject(value: object, depth: number, form: Form): unknown {
  if (depth > MAX_VALUE_DEPTH) throw refused(`an object nested more than ${MAX_VALUE_DEPTH} deep, or in a cycle,`, 2);
  if (Array.isArray(value)) {
    const items: unknown[] = [];
    for (let at = 0; at < value.length; at++) {
      steps[depth] = at;
      items.push(copy(value[at], depth + 1, form));
    }
    return form.array(items, value);
  }
  if (isPlain(Object.getPrototypeOf(value))) {
    const fields: Record<string, unknown> = {};
    for (const key of Object.keys(value)) {
      steps[depth] = checkText(key, depth);
      if (key === "__proto__") throw refused('a field "__proto__"', depth);
      fields[key] = copy((value as Record<string, unknown>)[key], depth + 1, form);
    }
    return form.object(fields, value);
  }
  if (types.isMap(value)) {
    const entries: [unknown, unknown][] = [];
    for (const [key, inner] of value) {
      const copiedKey = copyKey(key, depth, form.bigint);
      steps[depth] = key;
      entries.push([copiedKey, copy(inner, depth + 1, form)]);
    }
    return form.map(entries, value);
  }
  if (types.isSet(value))
    return form.set(
      Array.from(value, (item) => copyKey(item, depth, form.bigint)),
      value,
    );
  if (types.isDate(value)) return form.date(value.getTime(), value);
  if (types.isTypedArray(value)) return form.bytes(value);
  const { name } = value.constructor ?? {};
  throw refused(`an instance of ${name || "a class"}`, depth);
}

/** An object cannot be a key: every peer has its own copy, with which it would not find the entry. */
function copyKey(key: unknown, depth: number, bigint: Form["bigint"]): unknown {
  if (typeof key === "string") return checkText(key, depth);
  if (typeof key === "number") return key === 0 ? 0 : key;
  if (key === undefined || key === null || typeof key === "boolean") return key;
  if (typeof key === "bigint") return bigint(key);
  const kind = typeof key === "object" ? "an object" : `a ${typeof key}`;
  throw refused(`${kind} as a key of a Map or an element of a Set`, depth);
}

function checkText(text: string, depth: number): string {
  if (isWellFormed(text)) return text;
  throw refused("a string with half a surrogate pair", depth);
}

function refused(what: string, depth: number): TypeError {
  const path = steps.slice(1, depth).map(pathStep);
  return new TypeError(`${steps[0]}${path.join("")}: ${what} cannot be a part of a replicated object`);
}
