import { html, set, short, svg, write } from "./dom.ts";

/** How much time a chart shows, in milliseconds. */
const SHOWN_MS = 60_000;
const WIDTH = 300;
const HEIGHT = 90;
const TOP = 6;

/** A value of each series at one time. An undefined one leaves a gap. */
export interface Sample {
  readonly at: number;
  readonly values: readonly (number | undefined)[];
}

/** A chart of the last minute, with the current values in its title. */
export class Chart {
  readonly element: HTMLElement;
  readonly #format: (value: number) => string;
  readonly #lines: readonly SVGPathElement[];
  readonly #values: readonly HTMLElement[];
  readonly #top = svg("text", { class: "tick", x: 2, y: TOP + 9 });
  readonly #cursor = svg("line", { class: "cursor", y1: TOP, y2: HEIGHT });
  readonly #marks = svg("path", { class: "marks" });

  /**
   * @param hint explains what is shown.
   * @param series the label of each line, which is also the CSS class of both.
   */
  constructor(title: string, hint: string, series: readonly string[], format = short) {
    this.#format = format;
    this.#lines = series.map((name) => svg("path", { class: `line ${name}` }));
    this.#values = series.map((name) => html("b", { class: name }));
    const names = this.#values.flatMap((value, at) => [series.length > 1 ? ` ${series[at]} ` : " ", value]);
    const drawing = svg("svg", { viewBox: `0 0 ${WIDTH} ${HEIGHT}`, preserveAspectRatio: "none", role: "img" });
    drawing.append(svg("title", {}, hint), this.#marks, ...this.#lines, this.#cursor);
    this.element = html("figure", { title: hint }, html("figcaption", {}, title, ...names));
    const scale = svg("svg", { class: "scale", viewBox: `0 0 ${WIDTH} ${HEIGHT}`, "aria-hidden": "true" }, this.#top);
    this.element.append(html("div", {}, drawing, scale));
  }

  /**
   * @param marks times to mark with a vertical line.
   * @param cursor the time at which the timeline is paused.
   */
  show(samples: readonly Sample[], marks: readonly number[], cursor: number | undefined): void {
    const end = Math.max(samples.at(-1)?.at ?? 0, cursor ?? 0);
    const begin = end - SHOWN_MS;
    const shown = samples.filter(({ at }) => at >= begin);
    const high = Math.max(1e-9, ...shown.flatMap(({ values }) => values.map((value) => value ?? 0)));
    const x = (at: number) => (((at - begin) / SHOWN_MS) * WIDTH).toFixed(1);
    const y = (value: number) => (HEIGHT - 1 - (value / high) * (HEIGHT - TOP - 1)).toFixed(1);
    for (const [place, line] of this.#lines.entries()) {
      let command = "M";
      const parts = shown.map(({ at, values }) => {
        const value = values[place];
        const part = value === undefined ? "" : `${command}${x(at)} ${y(value)}`;
        command = value === undefined ? "M" : "L";
        return part;
      });
      set(line, { d: parts.join("") });
      const latest = shown.findLast((sample) => cursor === undefined || sample.at <= cursor)?.values[place];
      const element = this.#values[place];
      if (element !== undefined) {
        write(element, latest === undefined ? "–" : this.#format(latest));
      }
    }
    set(this.#marks, {
      d: marks
        .filter((at) => at >= begin)
        .map((at) => `M${x(at)} ${TOP}V${HEIGHT}`)
        .join(""),
    });
    write(this.#top, high > 1e-6 ? this.#format(high) : "");
    const at = cursor === undefined ? -10 : x(cursor);
    set(this.#cursor, { x1: at, x2: at });
  }
}
