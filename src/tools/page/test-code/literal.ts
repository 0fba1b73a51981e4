import { inspect, types } from "node:util";
import { isPlain } from "../../../base/plain-data.ts";

/**
 * The JavaScript expression of a command, or of a machine's options. A part that has none, such as shared memory or a
 * circular reference, becomes `undefined` with a comment.
 */
export function literalOf(value: unknown, parents: readonly object[] = []): string {
  if (typeof value === "string") return JSON.stringify(value);
  if (typeof value !== "object" || value === null) return inspect(value, { numericSeparator: false });
  if (parents.includes(value)) return missing("a circular reference");
  const inner = (part: unknown) => literalOf(part, [...parents, value]);
  if (Array.isArray(value)) return `[${Array.from(value, inner).join(", ")}]`;
  if (types.isDate(value)) return `new Date(${value.getTime()})`;
  if (types.isRegExp(value)) return String(value);
  if (types.isMap(value)) return `new Map(${inner([...value])})`;
  if (types.isSet(value)) return `new Set(${inner([...value])})`;
  if (types.isArrayBuffer(value)) return `${inner(new Uint8Array(value))}.buffer`;
  if (types.isTypedArray(value)) return `new ${value[Symbol.toStringTag]}(${inner([...value])})`;
  // A thread gets an instance of the app's own class as a plain object.
  const tag = Object.prototype.toString.call(value).slice("[object ".length, -1);
  if (tag !== "Object" && !isPlain(Object.getPrototypeOf(value))) return missing(`an instance of ${tag}`);
  const fields = Object.entries(value).map(([key, part]) => `${keyOf(key)}: ${inner(part)}`);
  return fields.length === 0 ? "{}" : `{ ${fields.join(", ")} }`;
}

function keyOf(key: string): string {
  if (key === "__proto__") return '["__proto__"]';
  return /^[A-Za-z_$][\w$]*$/.test(key) ? key : JSON.stringify(key);
}

function missing(what: string): string {
  return `undefined /* ${what} */`;
}
