import type { Diagram } from "../../diagram.ts";
import { svg } from "../dom.ts";
import { HEADING_HEIGHT, type Layout, LINE_HEIGHT, MARGIN } from "./layout.ts";

/** The part of the diagram that is on the screen, in px. */
export interface View {
  readonly top: number;
  readonly height: number;
}

/** Draws only what is in view, so that the length of a run costs little. */
export function drawing(
  { peers, rows }: Diagram,
  layout: Layout,
  { top, height }: View,
  selected: number,
): SVGElement[] {
  const { width, xOf, topOf, rowAt, linesOf } = layout;
  const yOf = (position: number) => HEADING_HEIGHT + topOf(position) + LINE_HEIGHT / 2 - top;
  const [first, end] = [rowAt(top), rowAt(top + height) + 1];

  const lifelines = peers.map((_, peer) =>
    svg("line", { class: "lifeline", x1: xOf(peer), x2: xOf(peer), y2: height }),
  );
  const arrows = rows.flatMap(({ kind, peer, sentIn }, position) => {
    if (sentIn === undefined || sentIn > end || position < first) return [];
    // A message that only passes through the view would be one of hundreds of unreadable lines.
    if (sentIn < first && position > end) return [];
    const [x1, y1, x2, y2] = [xOf(rows[sentIn]?.peer), yOf(sentIn), xOf(peer), yOf(position)];
    const isSelected = position === selected || sentIn === selected;
    const transform = `translate(${x2} ${y2}) rotate(${(Math.atan2(y2 - y1, x2 - x1) * 180) / Math.PI})`;
    const head = svg("path", { d: "M-2 0l-9 -3.5v7z", fill: "currentColor", transform });
    const line = svg("line", { x1, y1, x2, y2, "stroke-width": isSelected ? 2.5 : 1 });
    return [svg("g", { class: `arrow ${kind}`, opacity: isSelected ? 1 : 0.5 }, line, head)];
  });
  const labels = rows.slice(first, end).map((shown, at) => {
    const { time, kind, peer, lostTo } = shown;
    const [x, y] = [xOf(peer), yOf(first + at)];
    const row = svg("g", { class: `row ${lostTo === undefined ? kind : "lost"}` });
    if (lostTo !== undefined) {
      const [x2, y2] = [x + (xOf(lostTo) - x) * 0.8, y + LINE_HEIGHT / 2];
      row.append(svg("line", { x1: x, y1: y, x2, y2 }), svg("text", { x: x2 - 4, y: y2 + 4 }, "×"));
    }
    if (peer !== undefined) row.append(svg("circle", { cx: x, cy: y, r: kind === "failure" ? 6 : 2.5 }));
    const lines = linesOf(shown).map((text, line) =>
      svg("text", { x: x + MARGIN, y: y + 4 + line * LINE_HEIGHT }, text),
    );
    row.append(svg("text", { class: "time", x: 6, y: y + 4 }, time), ...lines);
    return row;
  });
  const headings = peers.map((name, peer) => {
    const state = rows.findLast((row, position) => position <= selected && row.peer === peer && row.state)?.state;
    const texts = state === undefined ? [name] : [name, state.role, `term ${state.term}`];
    const lines = texts.map((text, line) => svg("text", { x: xOf(peer), y: 16 + 15 * line }, text));
    return svg("g", { class: "peer" }, ...lines);
  });
  const selectedHeight = topOf(selected + 1) - topOf(selected);
  return [
    svg("rect", { class: "selected", y: yOf(selected) - LINE_HEIGHT / 2, width, height: selectedHeight }),
    ...lifelines,
    ...arrows,
    ...labels,
    svg("rect", { class: "heading", width, height: HEADING_HEIGHT }),
    ...headings,
  ];
}
