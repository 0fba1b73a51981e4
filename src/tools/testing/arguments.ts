import { invalidOption } from "../../base/invalid-option.ts";
import { isObject } from "../../base/is-object.ts";
import { objectWith } from "../../base/object-type.ts";
import { type OptionType, optionType, tolerant } from "../../base/option-types.ts";
import { processWarning } from "../../base/process-warning.ts";

export const CLUSTER = objectWith("a cluster that has started", "peers");
export const HISTORY = objectWith("a History, or an array of operations", Symbol.iterator);
export const LIST = optionType("an array", (value) => isObject(value) && Symbol.iterator in value);
/** Text such as "3" compares like its number. */
export const NUMERIC = optionType("a number", (value) => !Number.isNaN(Number(value)));
/** A model that only describes operations, for which there is a default. */
export const DESCRIBER = tolerant(optionType("a model, such as keyValueModel", isObject), Boolean);

/** Checks a positional argument as an option is checked. @throws RaftError `ERR_INVALID_OPTION` */
export function checkArgument(name: string, value: unknown, { expected, accepts, tolerates }: OptionType): void {
  if (accepts(value)) return;
  if (!tolerates?.(value)) throw invalidOption(name, expected, value);
  processWarning(invalidOption(name, expected, value));
}
