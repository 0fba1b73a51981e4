/** Characters that control a terminal or reorder the text around them. */
const CONTROLS = /[\p{Cc}\u2028-\u202e\u2066-\u2069]/gu;

/** Escapes control characters as JSON does. In JSON on one line, that leaves the meaning as it is. */
export function printable(text: string): string {
  return text.replace(CONTROLS, (control) => `\\u${control.charCodeAt(0).toString(16).padStart(4, "0")}`);
}

/** A value as one line of JSON. */
export function jsonOf(value: unknown): string {
  return printable(JSON.stringify(value));
}
