import * as v from "valibot";
import { invalidOption } from "../../base/invalid-option.ts";
import { strictOptions } from "../../base/option-names.ts";
import type { OptionType } from "../../base/option-types.ts";

/** A check whose message describes the expected value. `parseStrictly` turns it into a sentence. */
export function where<Input>(holds: (input: Input) => boolean, expected: string) {
  return v.check<Input, string>(holds, expected);
}

export function numberThat(holds: (input: number) => boolean, expected: string) {
  return v.pipe(v.number(expected), where(holds, expected));
}

/** The schema of a type of numbers, such as `integerIn` returns. */
export function numberOf({ accepts, expected }: OptionType) {
  return numberThat(accepts, expected);
}

/**
 * The schema of an options object, which refuses unknown names, including inherited ones.
 * @param prefix see `strictOptions`.
 * @param expected describes the object.
 */
export function optionsObject<Entries extends v.ObjectEntries>(
  prefix: string,
  entries: Entries,
  expected = "an object with options",
) {
  const names = strictOptions<v.ObjectEntries>(prefix, entries);
  const checkNames = (input: unknown) => {
    for (let one = input; typeof one === "object" && one !== null; one = Object.getPrototypeOf(one)) names.check(one);
    return input;
  };
  return { ...v.pipe(v.unknown(), v.transform(checkNames), v.object(entries, expected)), entries };
}

/**
 * Validates options and fills in the defaults.
 * @throws RaftError `ERR_INVALID_OPTION`, whose message names the option, the expected value and the actual one.
 */
export function parseStrictly<Output>(schema: v.GenericSchema<unknown, Output>, options: unknown): Output {
  if (Array.isArray(options)) throw invalidOption("", "an object with options", options);
  const { success, output, issues } = v.safeParse(schema, options, { abortEarly: true });
  if (success) return output;
  const [{ path = [], message, input }] = issues;
  const steps = path.map(({ key }, at) => (typeof key === "number" ? `[${key}]` : at === 0 ? key : `.${key}`));
  throw invalidOption(steps.join(""), message, input);
}
