import { isObject } from "../../../base/is-object.ts";

// The cells of RFC 4180, for the command line and the dashboard.

/** What a spreadsheet would evaluate. Some trim the text first, or accept the full-width signs. */
const FORMULA = /^([\t\r\n]|[\s\p{Cc}]*[=+\-@＝＋－＠])/u;
/** Semicolons and tabs separate cells in some locales. The quotes of an empty text tell it from no value. */
const NEEDS_QUOTES = /[",;\t\r\n]|^\s|\s$|^$/;
export const DECIMAL = /^-?\d+(\.\d+)?(e[+-]?\d+)?$/i;
/** A shared value is written out in each place, which can take exponential time. */
export const MAX_REFERENCES = 1_000_000;

/**
 * A number, which may be a bigint or not finite, or bytes in base64. It gets no apostrophe, which parsers would refuse. It may
 * begin with a sign, but has none of the characters with which a formula calls a function or a program.
 */
export class Literal {
  readonly text: string;

  constructor(text: string) {
    this.text = text;
  }

  toJSON(): string {
    return this.text;
  }
}

/** The cell of a text. An apostrophe keeps a spreadsheet from evaluating it. */
export function textCell(text: string): string {
  const inert = FORMULA.test(text) ? `'${text}` : text;
  return NEEDS_QUOTES.test(inert) ? `"${inert.replaceAll('"', '""')}"` : inert;
}

/** The cell of a value of JSON, which may be or contain a {@link Literal}. */
export function plainCell(value: unknown): string {
  if (value instanceof Literal) return value.text || '""';
  if (isObject(value)) return textCell(JSON.stringify(value));
  return typeof value === "string" ? textCell(value) : String(value ?? "");
}

/** The first line, without its end. The first column has the object's id, so a field named "id" gets another name. */
export function headerOf(fields: readonly string[]): string {
  let alias = "id";
  while (fields.includes(alias)) alias = `fields.${alias}`;
  return ["id", ...fields.map((name) => textCell(name === "id" ? alias : name))].join();
}
