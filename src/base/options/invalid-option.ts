import { inspect } from "node:util";
import { RaftError } from "../errors/errors.ts";

const QUOTING = { maxStringLength: 200, maxArrayLength: 10, breakLength: Number.POSITIVE_INFINITY };

/**
 * The error for an invalid value.
 * @param name the option's path, or "" for the options object itself.
 * @param depth how deeply the value is quoted, as in `inspect`.
 */
export function invalidOption(name: string, expected: string, value: unknown, depth = 1): RaftError {
  const where = name === "" ? "options" : name;
  const found = inspect(value, { ...QUOTING, depth });
  return new RaftError("ERR_INVALID_OPTION", `${where}: expected ${expected}, got ${found}`);
}
