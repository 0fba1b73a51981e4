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

/** A text of several lines, such as a stack. Those after the first are indented, so that none passes for the command's own. */
export function indented(text: string, spaces: number): string {
  return text
    .split(/\r?\n/)
    .map(printable)
    .join(`\n${" ".repeat(spaces)}`);
}
