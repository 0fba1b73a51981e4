import * as v from "valibot";

// The schemas that many options share. Each message completes "expected ..." in the error of `parseStrictly`.

export function optionType(expected: string, accepts: (value: unknown) => boolean) {
  return v.custom<unknown, string>(accepts, expected);
}

/** Makes an option of `strictOptions` mandatory. */
export function required(schema: v.GenericSchema & { readonly message: string }) {
  return v.nonOptional(schema, schema.message);
}

/** A required object that is recognized by these members, so that it may be of any class. */
export function objectWith(expected: string, ...members: readonly PropertyKey[]) {
  return required(optionType(expected, (value) => members.every((name) => Object(value)[name] !== undefined)));
}

export function numberThat(holds: (input: number) => boolean, expected: string) {
  return v.pipe(v.number(expected), v.check(holds, expected));
}

/** A number in an inclusive range. */
export function numberIn(expected: string, min: number, max = Number.POSITIVE_INFINITY) {
  return numberThat((value) => value >= min && value <= max, expected);
}

/** An integer in an inclusive range. */
export function integerIn(min: number, max: number, expected = `a whole number from ${min} to ${max}`) {
  return numberThat((value) => Number.isInteger(value) && value >= min && value <= max, expected);
}

/** One of two or more strings. */
export function oneOf<const Words extends readonly string[]>(...words: Words) {
  const quoted = words.map((word) => `"${word}"`);
  return v.picklist(words, `${quoted.slice(0, -1).join(", ")} or ${quoted.at(-1)}`);
}

export function isStrings(value: unknown): boolean {
  return Array.isArray(value) && value.every((item) => typeof item === "string");
}

export const BOOLEAN = v.boolean("true or false");
export const FUNCTION = v.function("a function");
export const NUMBER = v.number("a number");
export const STRING = v.string("a string");
export const MILLISECONDS = numberIn("a number of milliseconds, 0 or more", 0);
/** There is no `instanceof`, which would refuse a signal of another realm. */
export const SIGNAL = v.custom<AbortSignal, string>(
  (value) => typeof Object(value).addEventListener === "function",
  "an AbortSignal",
);
