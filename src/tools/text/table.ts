import Table, { type Cell, type HorizontalAlignment } from "cli-table3";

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

const EDGES = ["top", "top-mid", "top-left", "top-right", "bottom", "bottom-mid", "bottom-left", "bottom-right"];
const NO_BORDERS = Object.fromEntries([...EDGES, "left", "right"].map((name) => [name, ""]));

/**
 * The lines of a table without borders. Its time grows with the square of the number of rows, so it suits no long list.
 * @param first aligns the first column. The others are aligned right.
 * @param gap stands between columns. A cell that spans several needs a gap of one character.
 */
export function alignRows(rows: readonly (readonly Cell[])[], first: HorizontalAlignment, gap = "  "): string[] {
  const table = new Table({
    chars: { ...NO_BORDERS, middle: gap },
    style: { "padding-left": 0, "padding-right": 0, border: [], compact: true },
    colAligns: (rows[0] ?? []).map((_, column) => (column === 0 ? first : "right")),
  });
  table.push(...rows.map((row) => [...row]));
  return table.toString().split("\n");
}

/**
 * Splits a table that is too wide into several, which repeat its first `labels` columns. Each has at least one more.
 * @returns the lines of each part, as {@link alignRows} aligns them.
 */
export function splitTable(rows: Rows, labels: number, width: number, first: HorizontalAlignment): string[][] {
  const columns = transpose(rows);
  let from = Math.min(labels, columns.length - 1);
  const repeated = columns.slice(0, from);
  const part = (to: number) => alignRows(transpose([...repeated, ...columns.slice(from, to)]), first);
  const parts: string[][] = [];
  for (let to = from + 1; to <= columns.length; to++) {
    if (to < columns.length && part(to + 1).every(({ length }) => length <= width)) continue;
    parts.push(part(to));
    from = to;
  }
  return parts;
}

/** Swaps rows and columns. The first row decides how many columns there are. */
export function transpose(rows: Rows): string[][] {
  return (rows[0] ?? []).map((_, column) => rows.map((row) => row[column] ?? ""));
}
