import { types } from "node:util";
import { RaftError } from "../../../base/errors/errors.ts";
import { unlessThrown } from "../../../base/errors/thrown.ts";
import { isPlain } from "../../../base/plain-data.ts";

/**
 * A string that is equal for two values exactly if they have the same structure and content. Values may be plain data,
 * bigints, dates and bytes.
 * @throws RaftError `ERR_INVALID_HISTORY` for any other value, with `advice`.
 */
export function valueKey(value: unknown, advice = "record it as plain data, such as an object of its fields"): string {
  switch (typeof value) {
    case "string":
      return JSON.stringify(value);
    case "number":
      return Object.is(value, -0) ? "-0" : String(value);
    case "bigint":
      return `${value}n`;
    case "boolean":
    case "undefined":
      return String(value);
    case "object":
      return value === null ? "null" : objectKey(value, advice);
    default:
      throw new RaftError("ERR_INVALID_HISTORY", `expected plain data, got a ${typeof value}; ${advice}`);
  }
}

/** Whether {@link valueKey} accepts a value. */
export function isPlainData(value: unknown): boolean {
  return unlessThrown(() => valueKey(value)) !== undefined;
}

function objectKey(value: object, advice: string): string {
  if (Array.isArray(value)) return `[${value.map((item) => valueKey(item, advice)).join()}]`;
  if (types.isDate(value)) return `date ${value.getTime()}`;
  if (types.isUint8Array(value)) return `bytes ${Buffer.from(value).toString("hex")}`;
  if (!isPlain(Object.getPrototypeOf(value))) {
    const { name } = value.constructor;
    throw new RaftError("ERR_INVALID_HISTORY", `expected plain data, got a ${name}; ${advice}`);
  }
  const fields = Object.entries(value).map(([name, field]) => `${JSON.stringify(name)}:${valueKey(field, advice)}`);
  return `{${fields.sort().join()}}`;
}
