// Parsers for values that are written as text, such as those of flags.
import { UsageError } from "./usage-error.ts";

/** @throws UsageError that says what was expected. {@link parseFlag} adds the flag and the text. */
export type Parser<Value> = (text: string) => Value;

/** Applies a parser to the text of `--flag`. @throws UsageError that names the flag and quotes the text. */
export function parseFlag<Value>(flag: string, text: string, parse: Parser<Value>): Value {
  try {
    return parse(text);
  } catch (error) {
    if (!(error instanceof UsageError)) throw error;
    throw new UsageError(`--${flag}: ${error.message}, got "${text}"`);
  }
}

/** A number from `min` to `max`. */
export function number(min: number, max: number): Parser<number> {
  return (text) => {
    const value = text.trim() === "" ? Number.NaN : Number(text);
    if (value >= min && value <= max) return value;
    throw new UsageError(`expected a number from ${min} to ${max}`);
  };
}

/** A whole number from `min` to `max`. It has no point, since 10.000 means ten thousand in many countries. */
export function integer(min: number, max: number): Parser<number> {
  return (text) => {
    const value = number(min, max)(text);
    if (Number.isInteger(value) && !/\.\d*\s*$/.test(text)) return value;
    throw new UsageError("expected a whole number");
  };
}
