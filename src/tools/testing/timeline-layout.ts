/** The measures of a timeline in text, which has the time on the left and then a column for each actor. */
export interface Layout {
  /** In characters. */
  readonly timeWidth: number;
  /** In characters. Text may run over the columns to its right, since a line has one event. */
  readonly columnWidth: number;
  /** What marks each column to the left of an event. Default: nothing. */
  readonly rule?: "|";
}

/** The line with the names of the columns. */
export function headingOf({ timeWidth, columnWidth }: Layout, names: readonly string[]): string {
  const columns = names.map((name) => name.padEnd(columnWidth));
  return "seconds".padEnd(timeWidth) + columns.join("").trimEnd();
}

/**
 * The lines of one event. If its text has several, only the first shows the time, and the others are indented.
 * @param column counted from 0.
 */
export function linesOf(
  { timeWidth, columnWidth, rule }: Layout,
  time: string,
  column: number,
  text: string,
): string[] {
  const indent = (rule ?? "").padEnd(columnWidth).repeat(column);
  const [first, ...others] = text.split(/\r?\n/);
  return [
    `${time} `.padEnd(timeWidth) + indent + first,
    ...others.map((line) => `${" ".repeat(timeWidth)}${indent}  ${line}`),
  ];
}
