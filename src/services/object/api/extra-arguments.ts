import { RaftError } from "../../../base/errors/errors.ts";
import { quote } from "../common/limits.ts";

/** @throws RaftError `ERR_INVALID_OPTION` if a method that takes no arguments was given one. */
export function checkNoArguments(method: string, args: readonly unknown[], advice: string): void {
  const given = args.find((value) => value !== undefined);
  if (given !== undefined) throw unexpectedArgument(method, given, advice);
}

/** The error of {@link checkNoArguments}. */
export function unexpectedArgument(method: string, given: unknown, advice: string): RaftError {
  return new RaftError("ERR_INVALID_OPTION", `${method}() takes no argument, got ${quote(given)}: ${advice}`);
}

/**
 * @param extra what follows the method's arguments. A number is accepted, since `map` and `forEach` pass an index there.
 * @throws RaftError `ERR_INVALID_OPTION` if a method that takes no options was given some, such as `{ idempotencyKey }`.
 */
export function checkNoOptions(method: string, extra: unknown): void {
  if (extra === undefined || extra === null || typeof extra === "number") return;
  throw new RaftError("ERR_INVALID_OPTION", `${method}() takes no options, got ${quote(extra)}: leave them out`);
}
