/** The values that an option may have. The tables of option-names.ts map each name to one of these. */
export interface OptionType {
  /** Completes "expected ..." in a message. */
  readonly expected: string;
  readonly accepts: (value: unknown) => boolean;
  /** Whether `undefined` is checked like any other value. By default it means that the option is absent. */
  readonly isRequired?: boolean;
}

export function optionType(expected: string, accepts: OptionType["accepts"]): OptionType {
  return { expected, accepts };
}

export function required(type: OptionType): OptionType {
  return { ...type, isRequired: true };
}

/** A number in an inclusive range. */
export function numberIn(expected: string, min: number, max = Number.POSITIVE_INFINITY): OptionType {
  return optionType(expected, (value) => typeof value === "number" && value >= min && value <= max);
}

/** An integer in an inclusive range. @param expected completes "expected ..." in a message. */
export function integerIn(min: number, max: number, expected = `a whole number from ${min} to ${max}`): OptionType {
  const { accepts } = numberIn(expected, min, max);
  return optionType(expected, (value) => Number.isInteger(value) && accepts(value));
}

/** One of two or more strings. */
export function oneOf(...words: readonly string[]): OptionType {
  const quoted = words.map((word) => `"${word}"`);
  return optionType(`${quoted.slice(0, -1).join(", ")} or ${quoted.at(-1)}`, (value) =>
    words.includes(value as string),
  );
}

export function text(expected: string): OptionType {
  return optionType(expected, (value) => typeof value === "string");
}

export function isStrings(value: unknown): boolean {
  return Array.isArray(value) && value.every((item) => typeof item === "string");
}

export const BOOLEAN = optionType("true or false", (value) => typeof value === "boolean");
export const FUNCTION = optionType("a function", (value) => typeof value === "function");
export const NUMBER = numberIn("a number", Number.NEGATIVE_INFINITY);
export const MILLISECONDS = numberIn("a number of milliseconds, 0 or more", 0);
/** There is no `instanceof`, which would refuse a signal of another realm. */
export const SIGNAL = optionType("an AbortSignal", (value) => FUNCTION.accepts(Object(value).addEventListener));
