import { stdout } from "./output.ts";

/** How many columns a table on stdout may have: the terminal's, or 120 in a pipe. */
export function outputWidth(): number {
  return (stdout.isTTY && stdout.columns) || 120;
}

/** Joins pieces of text into as few lines of this width as possible. A piece is never cut, even if it is wider. */
export function fold(pieces: readonly string[], width: number): string[] {
  const lines: string[] = [];
  for (const piece of pieces) {
    const fits = lines.length > 0 && `${lines.at(-1)}${piece}`.length <= width;
    if (fits) lines[lines.length - 1] += piece;
    else lines.push(piece);
  }
  return lines;
}

/** Wraps a text before its spaces. */
export function foldWords(text: string, width: number): string[] {
  return fold(text.split(/(?= )/), width);
}

type Rows = readonly (readonly string[])[];

/**
 * Formats rows as text, with the heading first. A table that is too wide is split into several, which repeat its first
 * `labels` columns, or is transposed if that takes fewer. Only a value that is too long by itself exceeds the width.
 * @param pad aligns the first column. The others are aligned right.
 */
export function formatTable(rows: Rows, labels: number, width: number, pad: "padStart" | "padEnd"): string {
  const upright = splitTable(rows, labels, width, pad);
  const transposed = splitTable(transpose(rows), 1, width, pad);
  const fits = (tables: Rows) => tables.flat().every(({ length }) => length <= width);
  const best = fits(upright) && (upright.length <= transposed.length || !fits(transposed)) ? upright : transposed;
  return best.map((lines) => lines.join("\n")).join("\n\n");
}

/** Like {@link formatTable}, but never transposes. @returns the lines of each part. */
export function splitTable(rows: Rows, labels: number, width: number, pad: "padStart" | "padEnd"): string[][] {
  const widths = transpose(rows).map((column) => column.reduce((most, { length }) => Math.max(most, length), 0));
  const folded = rows.map((row) => {
    const figures = widths.map((size, at) => (at === 0 ? `${row[at]?.[pad](size)}` : `  ${row[at]?.padStart(size)}`));
    const label = figures.splice(0, Math.min(labels, row.length - 1)).join("");
    const room = width - label.length;
    // A column that is too wide for its place is not padded, and its long values stand below their labels.
    const squeeze = (value: string) => label + (value.length + 2 > room ? "\n" : "  ") + value;
    return fold(figures, room).map((part) => (part.length > room ? squeeze(part.trimStart()) : label + part));
  });
  return transpose(folded);
}

/** Swaps rows and columns. The first row decides how many columns there are. */
export function transpose(rows: Rows): string[][] {
  return (rows[0] ?? []).map((_, column) => rows.map((row) => row[column] ?? ""));
}
