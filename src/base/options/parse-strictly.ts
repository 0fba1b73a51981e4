import * as v from "valibot";
import { invalidOption } from "./invalid-option.ts";

const FIRST_ISSUE = { abortEarly: true };

/**
 * Validates options or an argument, and fills in the defaults. Each message of the schema completes "expected ...".
 * @param name what messages call the value. Default: the options themselves.
 * @throws RaftError `ERR_INVALID_OPTION`, whose message names the option, the expected value and the actual one.
 */
export function parseStrictly<Output>(schema: v.GenericSchema<unknown, Output>, value: unknown, name = ""): Output {
  const { success, output, issues } = v.safeParse(schema, value, FIRST_ISSUE);
  if (success) return output;
  const [{ path = [], message, input }] = issues;
  const steps = path.map(({ key }) => (typeof key === "number" ? `[${key}]` : `.${key}`));
  throw invalidOption(`${name}${steps.join("")}`.replace(/^\./, ""), message, input);
}
