import type { Diagram, DiagramRow } from "../../diagram.ts";

/** In px, like all lengths here. */
export const LINE_HEIGHT = 20;
export const HEADING_HEIGHT = 54;
/** The space on each side of a label. */
export const MARGIN = 10;
const TIME_WIDTH = 76;
/** The room for the labels of the last column. */
const TEXT_WIDTH = 300;
/** The room for the heading of a column. */
const MIN_GAP = 70;
/** A solution may log any amount of text. The selected row shows all of it. */
const MAX_TEXT = 1_000;

/** Where columns and rows are at one width. A label wraps at the right edge, so rows differ in height. */
export interface Layout {
  readonly width: number;
  xOf(peer?: number): number;
  /** The distance from the first row. The position after the last row gives the total height. */
  topOf(position: number): number;
  /** The position of the row at a distance from the first. */
  rowAt(y: number): number;
  linesOf(row: DiagramRow): string[];
}

/** @param characterWidth that of the labels' monospace font. */
export function layoutOf({ peers, rows }: Diagram, width: number, characterWidth: number): Layout {
  const gap = Math.max(MIN_GAP, (width - TIME_WIDTH - TEXT_WIDTH) / Math.max(1, peers.length - 1));
  const xOf = (peer = 0) => TIME_WIDTH + peer * gap;
  const linesOf = ({ peer, text }: DiagramRow) => {
    const label = text.length > MAX_TEXT ? `${text.slice(0, MAX_TEXT)}… (select the row for the rest)` : text;
    return wrap(
      label.replaceAll("\n", " "),
      Math.max(1, Math.floor((width - xOf(peer) - 2 * MARGIN) / characterWidth)),
    );
  };
  const tops = [0];
  const topOf = (position: number) => tops[position] ?? 0;
  for (const [position, row] of rows.entries()) tops.push(topOf(position) + linesOf(row).length * LINE_HEIGHT);
  return { width, xOf, topOf, linesOf, rowAt: (y) => tops.findLastIndex((top) => top <= Math.max(0, y)) };
}

/** Breaks after a space where there is one. */
function wrap(text: string, columns: number): string[] {
  if (text.length <= columns) return [text];
  const end = text.lastIndexOf(" ", columns - 1) + 1 || columns;
  return [text.slice(0, end), ...wrap(text.slice(end), columns)];
}
