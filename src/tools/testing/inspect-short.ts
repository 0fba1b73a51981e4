import { inspect } from "node:util";

/** Describes a value in an error message: on one line, and shortened. */
export function inspectShort(value: unknown): string {
  return inspect(value, { depth: 2, breakLength: Number.POSITIVE_INFINITY, maxStringLength: 60, maxArrayLength: 10 });
}
