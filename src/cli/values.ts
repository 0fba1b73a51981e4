// Parsers for the values of flags and for arguments.
import { existsSync } from "node:fs";
import { homedir } from "node:os";
import { localPath } from "../base/local-path.ts";
import { UsageError } from "./usage.ts";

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

/** Collects the values of an option that may be repeated. */
export function repeated<Value>(parse: Parser<Value>): (text: string, earlier: Value[] | undefined) => Value[] {
  return (text, earlier = []) => [...earlier, parse(text)];
}

/** Converts a `file:` URL to its path. */
export const asPath = (text: string) => localPath("path", text);

/** The same for an argument that may be an archive, as a URL that names nothing is. */
export const asSource = (text: string) => (asPath(text) !== text && existsSync(asPath(text)) ? asPath(text) : text);

/** Expands a leading `~` to the home directory. */
export const withHome = (text: string) => text.replace(/^~(?=$|\/)/, () => homedir());

/** Whether a word is a flag, and so no value. "-" and negative numbers are values. */
export const isFlag = (word: string) => /^-[^\d.]/.test(word);

/** A number of peers, or a comma-separated list of their names. */
export function parsePeers(text: string): number | string[] {
  return /^\d+$/.test(text) ? Number(text) : text.split(",").map((name) => name.trim());
}
