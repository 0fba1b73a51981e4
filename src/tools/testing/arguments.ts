import { invalidOption } from "../../base/invalid-option.ts";
import { isObject } from "../../base/is-object.ts";
import { objectWith } from "../../base/object-type.ts";
import { type OptionType, optionType } from "../../base/option-types.ts";

export const CLUSTER = objectWith("a cluster that has started", "peers");
export const HISTORY = objectWith("a History, or an array of operations", Symbol.iterator);
export const LIST = optionType("an array", (value) => isObject(value) && Symbol.iterator in value);
/** A model that only describes operations, for which there is a default. */
export const DESCRIBER = optionType("a model, such as keyValueModel", isObject);

/** Checks a positional argument as an option is checked. @throws RaftError `ERR_INVALID_OPTION` */
export function checkArgument(name: string, value: unknown, { expected, accepts }: OptionType): void {
  if (!accepts(value)) throw invalidOption(name, expected, value);
}
