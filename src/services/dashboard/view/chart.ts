import { html } from "hono/html";
import type { Content } from "./elements.ts";
import { formatTimeOfDay } from "./text.ts";

// Horizontal positions are percentages and vertical ones are pixels, so a chart fills any width while its text keeps its
// size. The Content-Security-Policy forbids style attributes, so all looks come from classes.

const PLOT_HEIGHT = 104;
const AXIS_HEIGHT = 38;
/** Keeps a single failure among thousands of calls visible. */
const MIN_BAR_HEIGHT = 2;
const MAX_TIME_LABELS = 5;
const STEPS_PER_LABEL = [1, 2, 6, 15];

export interface Bar {
  /** The start of its step, in milliseconds since 1970. */
  readonly at: number;
  readonly value: number;
  /** A part of `value`. It is drawn solid and the rest pale, so that they differ without colour. */
  readonly failed?: number;
  /** The value of the day before, which is drawn as a dashed line. */
  readonly before?: number | undefined;
}

export interface Chart {
  /** What the vertical axis measures. */
  readonly title: string;
  readonly summary: string;
  readonly stepMs: number;
  /** One for each step, in order. */
  readonly bars: readonly Bar[];
  /** The axis reaches at least this value, so that a trifle does not fill the chart. */
  readonly minTop: number;
  format(value: number): string;
  /** The labels of the vertical axis, which has room for six characters. */
  formatTick(value: number): string;
}

export function barChart(chart: Chart): Content {
  const { title, summary, bars, minTop, formatTick } = chart;
  const top = roundUp(Math.max(minTop, ...bars.flatMap(({ value, before = 0 }) => [value, before])));
  const grid = [0, top / 2, top].map((value) => {
    const y = PLOT_HEIGHT * (1 - value / top);
    return html`<line x2="100%" y1="${y}" y2="${y}"/><text x="-6" y="${y + 4}" text-anchor="end">${formatTick(value)}</text>`;
  });
  return html`<figure><figcaption><b>${title}</b> <small>${summary}</small></figcaption>
<svg role="img" aria-label="${alternativeOf(chart)}" height="${PLOT_HEIGHT + AXIS_HEIGHT}">${grid}${timeAxis(chart)}${bars.map((bar, index) => column(chart, bar, index, top))}</svg></figure>\n`;
}

/** The next value whose half is a round number too. */
function roundUp(value: number): number {
  const power = 10 ** Math.floor(Math.log10(value));
  return power * ([1, 2, 3, 4, 6, 8].find((factor) => factor * power >= value) ?? 10);
}

function timeAxis({ bars, stepMs }: Chart): Content {
  const every = STEPS_PER_LABEL.find((steps) => bars.length / steps <= MAX_TIME_LABELS) ?? bars.length;
  const labels = bars.map(({ at }, index) => {
    if (at % (every * stepMs) !== 0) return false;
    const x = percent(index / bars.length);
    return html`<line x1="${x}" x2="${x}" y1="${PLOT_HEIGHT}" y2="${PLOT_HEIGHT + 5}"/><text x="${x}" y="${PLOT_HEIGHT + 18}" text-anchor="middle">${formatTimeOfDay(at)}</text>`;
  });
  return html`${labels}<text x="50%" y="${PLOT_HEIGHT + AXIS_HEIGHT - 3}" text-anchor="middle">Time (UTC)</text>`;
}

function column(chart: Chart, bar: Bar, index: number, top: number): Content {
  const { value, failed = 0, before } = bar;
  const across = (steps: number) => percent(steps / chart.bars.length);
  const heightOf = (part: number) => Math.max(MIN_BAR_HEIGHT, Math.round((PLOT_HEIGHT * part) / top));
  const rect = (part: number, style: string) =>
    part > 0 &&
    html`<rect class="${style}" x="${across(index + 0.1)}" width="${across(0.8)}" y="${PLOT_HEIGHT - heightOf(part)}" height="${heightOf(part)}"/>`;
  const y = PLOT_HEIGHT - heightOf(before ?? 0);
  const dash =
    before !== undefined &&
    html`<line class="before" x1="${across(index + 0.2)}" x2="${across(index + 0.8)}" y1="${y}" y2="${y}"/>`;
  return (
    (value > 0 || dash) &&
    html`<g><title>${describe(chart, bar)}</title>${value > failed && rect(value, "bar")}${rect(failed, "failed")}${dash}</g>`
  );
}

/** What the chart says to someone who cannot see it. */
function alternativeOf(chart: Chart): string {
  const { title, summary, bars } = chart;
  const highest = bars.reduce((best, bar) => (bar.value > best.value ? bar : best));
  const latest = bars.findLast(({ value }) => value > 0);
  const values = latest && ` Highest at ${describe(chart, highest)}. Latest at ${describe(chart, latest)}.`;
  return `${title}: ${summary}.${values ?? ""}`;
}

function describe({ format }: Chart, { at, value, failed, before }: Bar): string {
  const parts = [
    `${formatTimeOfDay(at)} UTC: ${value > 0 ? format(value) : "none"}`,
    failed && `${format(failed)} failed`,
    before !== undefined && `${format(before)} the day before`,
  ];
  return parts.filter(Boolean).join(", ");
}

function percent(fraction: number): string {
  return `${Number((100 * fraction).toFixed(2))}%`;
}
