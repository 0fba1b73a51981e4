import { isObject } from "../../../../base/is-object.ts";
import { inspectShort } from "../../../testing/inspect-short.ts";
import { Failure, type Owner } from "../failure.ts";
import { RULES } from "./rules.ts";

/** Only a cycle is deeper. */
const MAX_DEPTH = 200;

/**
 * Encodes a command, a request or a reply. As in `JSON.stringify`, a field may be undefined, and an object may have a class.
 * @param what such as "a request".
 * @throws Failure for a value that JSON would lose, such as a Map or a function.
 */
export function jsonOf(value: unknown, owner: Owner, what: string): string {
  const found = value === undefined ? { path: "", got: "undefined" } : misfit(value, 0);
  if (found === undefined) return JSON.stringify(value);
  const place = found.path === "" || found.got === CYCLE ? "it" : `\`${found.path.slice(1)}\``;
  const message = `${owner.subject} made ${what} that is not JSON: ${place} is ${found.got}.`;
  throw new Failure(message, { ...owner, rule: RULES.json });
}

const CYCLE = "an object that contains itself";

function misfit(value: unknown, depth: number): { path: string; got: string } | undefined {
  if (value === undefined || value === null || typeof value === "string" || typeof value === "boolean")
    return undefined;
  if (Number.isFinite(value)) return undefined;
  if (depth > MAX_DEPTH) return { path: "", got: CYCLE };
  const isData = Array.isArray(value) || Object.prototype.toString.call(value) === "[object Object]";
  if (!isObject(value) || !isData)
    return { path: "", got: value instanceof Promise ? "a promise" : (inspectShort(value).split("\n")[0] ?? "") };
  for (const field of Object.keys(value)) {
    const found = misfit(Reflect.get(value, field), depth + 1);
    if (found !== undefined) return { ...found, path: `.${field}${found.path}` };
  }
  return undefined;
}
