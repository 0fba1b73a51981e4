import { RaftError } from "../../base/errors/errors.ts";
import { intendedName } from "../../base/options/misspelling.ts";
import { BOOLEAN } from "../../base/options/option-types.ts";
import { parseStrictly } from "../../base/options/parse-strictly.ts";
import type { Trace } from "../../cluster/options/settings.ts";

/**
 * Validates `compareResults`, the option of a test's cluster that a supervisor does not know.
 * @param others the remaining options, among which it may be misspelt.
 * @throws RaftError `ERR_INVALID_OPTION`
 */
export function checkCompareResults(value: unknown, others: object): void {
  parseStrictly(BOOLEAN, value, "compareResults");
  const misspelt = Object.keys(others).find((name) => intendedName(name, ["compareResults"]));
  if (misspelt === undefined) return;
  throw new RaftError("ERR_INVALID_OPTION", `${misspelt}: no such option: did you mean compareResults?`);
}

/** What the peers of a test cluster trace. Results that are compared are part of the `applied` events. */
export function traceFor(wanted: Trace, compareResults: boolean): Trace {
  return compareResults && wanted === "applied" ? "results" : wanted;
}
