import type { GenericSchema } from "valibot";
import { isObject } from "../../base/is-object.ts";
import { objectWith, optionType } from "../../base/options/option-types.ts";
import { parseStrictly } from "../../base/options/parse-strictly.ts";

export const CLUSTER = objectWith("a cluster that has started", "peers");
export const HISTORY = objectWith("a History, or an array of operations", Symbol.iterator);
export const LIST = optionType("an array", (value) => isObject(value) && Symbol.iterator in value);
/** A model that only describes operations, for which there is a default. */
export const DESCRIBER = optionType("a model, such as keyValueModel", isObject);

/** Checks a positional argument as an option is checked. @throws RaftError `ERR_INVALID_OPTION` */
export function checkArgument(name: string, value: unknown, schema: GenericSchema): void {
  parseStrictly(schema, value, name);
}
