import { html } from "hono/html";
import { type Axis, scaleOf, tickText } from "./scale.ts";

export interface Line {
  readonly name: string;
  /** Follows the name in the legend. */
  readonly remark?: string;
  /** Who was measured, if the line is part of a comparison. */
  readonly contestant?: string | undefined;
  /** The points, ascending in x. */
  readonly points: readonly Point[];
  /** Dashed lines show a baseline: a limit, or a rival. */
  readonly isDashed?: boolean;
  /** Whether it was measured in virtual time. */
  readonly isVirtual?: boolean;
  /** Its points belong to categories. They are not connected, and stand beside those of the other lines. */
  readonly isUnordered?: boolean;
  /** Draws each point with this marker, and does not connect them. */
  readonly marker?: "dot" | "cross";
  /** Default: the next one of the palette. */
  readonly color?: string;
}

interface Point {
  readonly x: number;
  readonly y: number;
  /** The spread of `y` over the runs. */
  readonly low?: number;
  readonly high?: number;
  /** The tooltip. */
  readonly title?: string;
}

export interface Chart {
  readonly title: string;
  readonly x: Axis;
  readonly y: Axis;
  readonly lines: readonly Line[];
  /** Sentences below the legend, each short enough for one row. */
  readonly notes?: readonly string[];
  /** Shaded ranges of x, and their name in the legend. */
  readonly bands?: { readonly name: string; readonly spans: readonly Band[] };
}

interface Band {
  readonly from: number;
  readonly to: number;
  /** The rows of text above the band, from its left edge on. The first is bold. */
  readonly label: readonly string[];
}

const WIDTH = 720;
const HEIGHT = 400;
const LEFT = 74;
const RIGHT = 24;
const TOP = 14;
const BOTTOM = 46;
const LEGEND_ROW = 18;
const LABEL_ROW = 14;
/** The distance between the points of one category. */
const DODGE = 10;
const BAND_COLOR = "#ece7dc";
const DASHES = html` stroke-dasharray="6 4"`;
/** A palette that is safe for colour blindness (after Okabe and Ito). */
const COLORS = ["#0072b2", "#d55e00", "#009e73", "#cc79a7", "#e69f00", "#56b4e9", "#7a5195", "#555555"];

const VIRTUAL = "Time is virtual: it consists of the delays and timeouts of a simulated cluster.";
const BARS = "Each point is the median of several runs. A bar reaches from the lowest run to the highest.";

/** The style sheet. It is embedded in each chart, so that the SVG file is self-contained. */
const STYLE = "text{font:12px system-ui,sans-serif;fill:#333}.label{font-weight:600}.grid{stroke:#e3e3e3}";

/**
 * Draws a chart as SVG, with a legend and notes below it. Screen readers read its title.
 * @param contestants those of the whole report. Each has the same colour in every chart.
 * @returns undefined when there is nothing to draw.
 */
export function drawChart(chart: Chart, contestants: readonly string[] = []): string | undefined {
  const { title, x, y, lines, bands } = chart;
  const spans = bands?.spans ?? [];
  const top = TOP + LABEL_ROW * Math.max(0, ...spans.map(({ label }) => label.length));
  const drawn = lines
    .map((line) => ({ ...line, points: line.points.filter((point) => [point.x, point.y].every(Number.isFinite)) }))
    .filter(({ points }) => points.length > 0);
  const all = drawn.flatMap(({ points }) => points);
  if (all.length === 0) return undefined;
  const positions = all.map((point) => point.x);
  const heights = all.flatMap(({ y: value, low = value, high = value }) => [value, low, high]).filter(Number.isFinite);
  const across = scaleOf(x, positions, LEFT, WIDTH - RIGHT);
  const up = scaleOf(y, heights, HEIGHT - BOTTOM, top);
  const reserved = drawn.map(({ color, contestant = "" }) => color ?? COLORS[contestants.indexOf(contestant)]);
  const free = COLORS.filter((color) => !reserved.includes(color));
  const colors = reserved.map((color, at) => color ?? free.shift() ?? COLORS[at % COLORS.length]);
  const isVirtual = drawn.every((line) => line.isVirtual);
  const notes = [...(isVirtual ? [VIRTUAL] : []), ...(all.some(hasSpread) ? [BARS] : []), ...(chart.notes ?? [])];
  const notesAt = HEIGHT + (drawn.length + (bands ? 1 : 0)) * LEGEND_ROW;
  const acrossFor =
    ({ isUnordered }: Line, at: number) =>
    (value: number) =>
      across.at(value) + (isUnordered ? DODGE * (at - (drawn.length - 1) / 2) : 0);
  const body = [
    ...spans.map((band) => drawBand(band, across.at, top)),
    ...across.ticks.map(({ at, text }) => verticalTick(across.at(at), top, text)),
    ...up.ticks.map(({ at, text }) => horizontalTick(up.at(at), text)),
    html`<text class="label" x="${(LEFT + WIDTH - RIGHT) / 2}" y="${HEIGHT - 8}" text-anchor="middle">${x.label}</text>`,
    html`<text class="label" transform="translate(14 ${(HEIGHT - BOTTOM + top) / 2}) rotate(-90)" text-anchor="middle">${y.label}</text>`,
    ...drawn.map((line, at) => drawLine(line, colors[at] ?? "#000", acrossFor(line, at), up.at)),
    ...drawn.map((line, at) => legend(line, colors[at] ?? "#000", HEIGHT + at * LEGEND_ROW, isVirtual)),
    ...(bands ? [bandLegend(bands.name, HEIGHT + drawn.length * LEGEND_ROW)] : []),
    ...notes.map((note, at) => html`<text x="${LEFT}" y="${notesAt + at * LEGEND_ROW + 8}">${note}</text>`),
  ];
  const height = notesAt + notes.length * LEGEND_ROW + 6;
  return String(html`<svg xmlns="http://www.w3.org/2000/svg" viewBox="0 0 ${WIDTH} ${height}" role="img" aria-label="${title}">
<style>${STYLE}</style><rect width="${WIDTH}" height="${height}" fill="#fff"/>
${body.map((element) => [element, "\n"])}</svg>
`);
}

function verticalTick(x: number, top: number, text: string) {
  return html`<line class="grid" x1="${x}" x2="${x}" y1="${top}" y2="${HEIGHT - BOTTOM}"/><text x="${x}" y="${HEIGHT - BOTTOM + 16}" text-anchor="middle">${text}</text>`;
}

function horizontalTick(y: number, text: string) {
  return html`<line class="grid" x1="${LEFT}" x2="${WIDTH - RIGHT}" y1="${y}" y2="${y}"/><text x="${LEFT - 6}" y="${y + 4}" text-anchor="end">${text}</text>`;
}

/** Converts a value to a coordinate. */
type Projection = (value: number) => number;

function drawBand({ from, to, label }: Band, across: Projection, top: number) {
  // An instant is still visible.
  const width = Math.max(2, across(to) - across(from)).toFixed(1);
  const rows = label.map((text, at) => {
    const y = top - 6 - (label.length - 1 - at) * LABEL_ROW;
    return html`<text${at === 0 && html` class="label"`} x="${across(from)}" y="${y}">${text}</text>`;
  });
  return html`<rect fill="${BAND_COLOR}" x="${across(from)}" y="${top}" width="${width}" height="${HEIGHT - BOTTOM - top}"/>${rows}`;
}

/** It takes its colour from {@link colored}. */
function drawMarker(marker: Line["marker"], x: number, y: number, tooltip: string) {
  const title = html`<title>${tooltip}</title>`;
  if (marker === "cross") return html`<path d="M${x} ${y}m-3-3l6 6m0-6l-6 6">${title}</path>`;
  return html`<circle cx="${x}" cy="${y}" r="${marker === "dot" ? 1.8 : 3}">${title}</circle>`;
}

function colored(marker: Line["marker"], color: string, markers: unknown) {
  if (marker === "cross") return html`<g stroke="${color}" stroke-width="1.5">${markers}</g>`;
  return html`<g fill="${color}">${markers}</g>`;
}

function hasSpread({ low, high }: Point): boolean {
  return low !== high;
}

function drawLine(line: Line, color: string, across: Projection, up: Projection) {
  const { name, points, isDashed, isUnordered, marker } = line;
  const path = points.map(({ x, y }) => `${across(x)},${up(y)}`).join(" ");
  const connection = html`<polyline fill="none" stroke="${color}" stroke-width="2"${isDashed && DASHES} points="${path}"/>`;
  const bars = points
    .filter(hasSpread)
    .map(
      ({ x, y, low = y, high = y }) =>
        html`<path stroke="${color}" fill="none" d="M${across(x)} ${up(low)}h4h-8h4V${up(high)}h4h-8"/>`,
    );
  const dots = points.map(({ x, y, title }) => {
    const tooltip = title ?? `${name}: ${tickText(x)}, ${tickText(y)}`;
    return drawMarker(marker, across(x), up(y), tooltip);
  });
  return html`${!marker && !isUnordered && connection}${bars}${colored(marker, color, dots)}`;
}

/** @param isAllVirtual whether a note says so for the whole chart. */
function legend({ name, remark, isDashed, isVirtual, marker }: Line, color: string, y: number, isAllVirtual: boolean) {
  const remarks = [remark, isVirtual && !isAllVirtual && "virtual time"].filter(Boolean).join(", ");
  const sample = marker
    ? colored(marker, color, drawMarker(marker, LEFT + 13, y, name))
    : html`<line stroke="${color}" stroke-width="2"${isDashed && DASHES} x1="${LEFT}" x2="${LEFT + 26}" y1="${y}" y2="${y}"/>`;
  return html`${sample}${legendText(remarks ? `${name} (${remarks})` : name, y)}`;
}

function bandLegend(name: string, y: number) {
  return html`<rect fill="${BAND_COLOR}" x="${LEFT}" y="${y - 6}" width="26" height="12"/>${legendText(name, y)}`;
}

function legendText(text: string, y: number) {
  return html`<text x="${LEFT + 34}" y="${y + 4}">${text}</text>`;
}
