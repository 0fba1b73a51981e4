import { types } from "node:util";
import { RaftError } from "../errors/errors.ts";
import { unlessThrown } from "../errors/thrown.ts";
import { isPlainDate } from "../is-plain-date.ts";
import { isPlain, pathStep } from "../plain-data.ts";

const EXPECTED = "expected a value that keeps its class when it is copied to a thread";
const ADVICE = "pass plain data, and create the rest in the constructor";

/**
 * Checks that `structuredClone` copies every part of a value with its class. A Buffer may become a Uint8Array.
 * @param name the path of the option.
 * @throws RaftError `ERR_INVALID_OPTION` with the path of a part that fails. It quotes no value, since any may be a secret.
 */
export function checkCloneable(name: string, value: unknown): void {
  checkPart(name, value, new Set());
}

function checkPart(path: string, value: unknown, seen: Set<unknown>): void {
  if (typeof value === "function" || typeof value === "symbol") throw refusal(path, `a ${typeof value}`);
  if (typeof value !== "object" || value === null || seen.has(value)) return;
  seen.add(value);
  if (types.isProxy(value)) throw refusal(path, "a Proxy");
  if (types.isModuleNamespaceObject(value)) throw refusal(path, "a module");
  if (!keepsClass(value)) throw refusal(path, describeClass(value));
  const parts = unlessThrown(() => partsOf(value));
  if (parts === undefined) throw refusal(path, "an object with a getter that throws");
  for (const [step, part] of parts) checkPart(path + step, part, seen);
}

/** Classes are compared by name, since the value may come from another realm. */
function keepsClass(value: object): boolean {
  const name = classNameOf(value);
  if (Array.isArray(value)) return name === "Array";
  if (types.isMap(value)) return name === "Map";
  if (types.isSet(value)) return name === "Set";
  if (types.isUint8Array(value)) return name === "Uint8Array" || name === "Buffer";
  if (types.isDate(value)) return isPlainDate(value);
  if (isRecord(value)) return true;
  const copy = unlessThrown(() => structuredClone(value));
  return copy !== undefined && !isRecord(copy) && classNameOf(copy) === name;
}

/** The environment has a prototype of its own, which has no members. */
function isRecord(value: object): boolean {
  return isPlain(Object.getPrototypeOf(value)) || value === process.env;
}

/** The values within an object, each with its path segment. The keys of a Map are values too, and so are not quoted. */
function partsOf(value: object): (readonly [step: string, part: unknown])[] {
  const listed = (step: string, parts: Iterable<unknown>) =>
    Array.from(parts, (part, at) => [step + pathStep(at), part] as const);
  if (types.isMap(value)) return [...listed(".keys()", value.keys()), ...listed(".values()", value.values())];
  if (types.isSet(value)) return listed(".values()", value);
  if (!Array.isArray(value) && !isRecord(value)) return [];
  const isIndex = (key: string) => Array.isArray(value) && /^\d+$/.test(key);
  return Object.entries(value).map(([key, part]) => [pathStep(isIndex(key) ? Number(key) : key), part]);
}

function classNameOf(value: object): unknown {
  return Object.getPrototypeOf(value)?.constructor?.name;
}

function describeClass(value: object): string {
  const name = classNameOf(value);
  return name === "Object" ? "an object that inherits from another" : `an instance of ${String(name || "a class")}`;
}

function refusal(path: string, found: string): RaftError {
  return new RaftError("ERR_INVALID_OPTION", `${path}: ${EXPECTED}, got ${found}; ${ADVICE}`);
}
