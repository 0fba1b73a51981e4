import type { Moment } from "../frame.ts";

/** A list with one line per moment. Lines are reused, because creating them is much more expensive for the browser. */
export class MomentList {
  readonly #list: HTMLElement;
  readonly #draw: (moment: Moment) => HTMLElement;
  readonly #lines = new Map<Moment, HTMLElement>();
  readonly #moments = new WeakMap<Element, Moment>();

  constructor(list: HTMLElement, draw: (moment: Moment) => HTMLElement) {
    this.#list = list;
    this.#draw = draw;
  }

  momentOf(line: Element): Moment | undefined {
    return this.#moments.get(line);
  }

  /** Shows these moments and no others. @returns whether any line has changed. */
  replace(moments: readonly Moment[]): boolean {
    const wanted = new Set(moments);
    let hasChanged = false;
    for (const [moment, line] of this.#lines) {
      if (wanted.has(moment)) continue;
      line.remove();
      this.#lines.delete(moment);
      hasChanged = true;
    }
    let next = this.#list.firstElementChild;
    for (const moment of moments) {
      const known = this.#lines.get(moment);
      if (known !== undefined && known === next) {
        next = next.nextElementSibling;
        continue;
      }
      const line = known ?? this.#draw(moment);
      this.#lines.set(moment, line);
      this.#moments.set(line, moment);
      this.#list.insertBefore(line, next);
      hasChanged = true;
    }
    return hasChanged;
  }

  /** Highlights a moment and scrolls it into view. With undefined, scrolls to the end. */
  mark(moment: Moment | undefined): void {
    this.#list.querySelector("[aria-current]")?.removeAttribute("aria-current");
    const line = moment === undefined ? undefined : this.#lines.get(moment);
    line?.setAttribute("aria-current", "step");
    this.#list.scrollTop = line === undefined ? this.#list.scrollHeight : line.offsetTop - this.#list.clientHeight / 2;
  }
}
