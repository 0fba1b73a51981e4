import { invalidOption } from "../../base/options/invalid-option.ts";

/**
 * Refuses `directory` or `directories` if it is present and undefined, as from an environment variable that is not set.
 * The caller has meant a certain place, and the default would put the data elsewhere.
 * @param expected completes "expected ..." in the message.
 * @throws RaftError `ERR_INVALID_OPTION`
 */
export function refuseUnsetDirectory(options: unknown, expected: string): void {
  const given = Object(options);
  for (const name of ["directory", "directories"]) {
    if (name in given && given[name] === undefined) throw invalidOption(name, expected, undefined);
  }
}
