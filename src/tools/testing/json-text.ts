import { randomUUID } from "node:crypto";

/** Marks a bigint's digits in the text until their quotes are removed. No other string starts with this prefix. */
const MARK = `${randomUUID()}:`;
const MARKED = new RegExp(`"${MARK}(-?\\d+)"`, "g");

/** Like `JSON.stringify`, but writes a bigint as a number with all its digits. */
export function toJsonText(value: object, indent = 0): string {
  const text = JSON.stringify(value, (_, inner) => (typeof inner === "bigint" ? MARK + inner : inner), indent);
  return text.replace(MARKED, "$1");
}
