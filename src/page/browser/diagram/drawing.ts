import type { Diagram } from "../../diagram.ts";
import { svg } from "../dom.ts";

/** In px. The heading takes the place of one row. */
export const ROW_HEIGHT = 20;
const TIME_WIDTH = 76;
/** The room for the text of the last column, in px. */
const TEXT_WIDTH = 400;
const MAX_TEXT = 200;

/** The part of the diagram that is on the screen, in px. */
export interface View {
  readonly top: number;
  readonly width: number;
  readonly height: number;
}

/** Draws only what is in view, so that the length of a run costs little. */
export function drawing({ peers, rows }: Diagram, { top, width, height }: View, selected: number): SVGElement[] {
  const gap = (width - TIME_WIDTH - TEXT_WIDTH) / Math.max(1, peers.length - 1);
  const xOf = (peer = 0) => TIME_WIDTH + peer * gap;
  const yOf = (position: number) => (position + 1.5) * ROW_HEIGHT - top;
  const first = Math.floor(top / ROW_HEIGHT);
  const end = first + Math.ceil(height / ROW_HEIGHT);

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
  const labels = rows.slice(first, end).map(({ time, kind, peer, text, lostTo }, at) => {
    const [x, y] = [xOf(peer), yOf(first + at)];
    const row = svg("g", { class: `row ${lostTo === undefined ? kind : "lost"}` });
    if (lostTo !== undefined) {
      const [x2, y2] = [x + (xOf(lostTo) - x) * 0.8, y + ROW_HEIGHT / 2];
      row.append(svg("line", { x1: x, y1: y, x2, y2 }), svg("text", { x: x2 - 4, y: y2 + 4 }, "×"));
    }
    if (peer !== undefined) row.append(svg("circle", { cx: x, cy: y, r: kind === "failure" ? 6 : 2.5 }));
    const label = text.slice(0, MAX_TEXT).replaceAll("\n", " ");
    row.append(svg("text", { class: "time", x: 6, y: y + 4 }, time), svg("text", { x: x + 10, y: y + 4 }, label));
    return row;
  });
  return [
    svg("rect", { class: "selected", y: yOf(selected) - ROW_HEIGHT / 2, width, height: ROW_HEIGHT }),
    ...lifelines,
    ...arrows,
    ...labels,
    svg("rect", { class: "heading", width, height: ROW_HEIGHT }),
    ...peers.map((name, peer) => svg("text", { class: "name", x: xOf(peer) - 20, y: 14 }, name)),
  ];
}
