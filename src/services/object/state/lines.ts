/**
 * Changes to rows as text: a line for each, with the row's key, a tab and the row's text. A text that begins with
 * {@link REMOVED} removes the row; the rest of it is a hint for other executors. Keys and texts contain no line feeds.
 */
export type Lines = string;

export const REMOVED = "!";

/** The key of the only row of a small object. */
export const WHOLE_KEY = "";

export function lineOf(key: string, text: string): Lines {
  return `${key}\t${text}\n`;
}

export function forEachLine(lines: Lines, visit: (key: string, text: string) => void): void {
  for (let start = 0; start < lines.length;) {
    const tab = lines.indexOf("\t", start);
    const end = lines.indexOf("\n", tab);
    if (tab < 0 || end < 0) throw new Error(`a malformed row: ${lines.slice(start, start + 40)}`);
    visit(lines.slice(start, tab), lines.slice(tab + 1, end));
    start = end + 1;
  }
}
