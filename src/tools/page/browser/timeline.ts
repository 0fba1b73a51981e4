import type { Moment } from "../frame.ts";
import { isHeartbeat } from "../heartbeat.ts";
import { byId, html, set, write } from "./dom.ts";
import type { Explanation } from "./explain.ts";
import { MomentList } from "./moment-list.ts";
import type { Moments } from "./moments.ts";

/** How many moments are listed before and after the current one. */
const AROUND = 80;

/** The list of past moments, which the user can pause, rewind and step through. */
export class Timeline {
  readonly #history: Moments;
  readonly #timeOf: (at: number) => string;
  readonly #onMove: () => void;
  readonly #explanations = new WeakMap<Moment, Explanation>();
  readonly #list = new MomentList(byId("moments"), (moment) => this.#line(moment));
  readonly #position = byId<HTMLInputElement>("position");
  readonly #messages = byId<HTMLInputElement>("messages");
  readonly #heartbeats = byId<HTMLInputElement>("heartbeats");
  #current: Moment | undefined;
  /** The moment that is marked in the list. */
  #marked: Moment | undefined;

  /**
   * @param timeOf formats a time.
   * @param onMove called when the current moment changes.
   */
  constructor(history: Moments, timeOf: (at: number) => string, onMove: () => void) {
    this.#history = history;
    this.#timeOf = timeOf;
    this.#onMove = onMove;
    byId("stop").addEventListener("click", () => this.#toggle());
    byId("back").addEventListener("click", () => this.move(-1));
    byId("next").addEventListener("click", () => this.move(1));
    for (const box of [this.#messages, this.#heartbeats]) box.addEventListener("change", () => this.show());
    this.#position.addEventListener("input", () => this.go(this.#shown[Number(this.#position.value)]));
    byId("moments").addEventListener("click", (event) => {
      const line = (event.target as Element).closest("li");
      if (line !== null) this.go(this.#list.momentOf(line));
    });
    document.addEventListener("keydown", (event) => this.#onKey(event));
    this.#showReason();
  }

  /** The moment at which the timeline is paused. Undefined while it is live. */
  get current(): Moment | undefined {
    return this.#current;
  }

  /** Pauses at a moment. With undefined, goes live again. */
  go(moment: Moment | undefined): void {
    this.#current = moment;
    this.#onMove();
  }

  /** Moves forward or back by a number of steps. While live, one step back is the latest moment. */
  move(steps: number): void {
    const shown = this.#shown;
    const place = this.#current === undefined ? shown.length : shown.indexOf(this.#current);
    const next = shown[Math.max(0, Math.min(shown.length - 1, place + steps))];
    if (next !== undefined) this.go(next);
  }

  show(): void {
    const shown = this.#shown;
    const isLive = this.#current === undefined;
    const place = this.#current === undefined ? shown.length - 1 : shown.indexOf(this.#current);
    write(byId("stop"), isLive ? "‖ Pause" : "▶ Go live");
    set(this.#position, { max: Math.max(0, shown.length - 1) });
    this.#position.value = String(place);
    const from = Math.max(0, place - AROUND);
    const isNew = this.#list.replace(shown.slice(from, place + (isLive ? 1 : AROUND)));
    const hasMoved = this.#marked !== this.#current;
    this.#marked = this.#current;
    if (isNew || hasMoved) this.#list.mark(this.#current);
    if (hasMoved) this.#showReason();
  }

  #line(moment: Moment): HTMLElement {
    const { text, rule } = this.#explain(moment);
    const line = html("li");
    if ("event" in moment) line.className = moment.event.type === "broken" ? "event broken" : "event";
    line.append(
      html("time", {}, this.#timeOf(moment.at)),
      html("b", {}, moment.peer),
      html("span", {}, text, ...commandsOf(moment.commands?.slice(0, 1))),
    );
    if (rule !== "flotilla" && rule !== "") line.append(html("i", {}, rule));
    return line;
  }

  /** Shows the reason for the current moment. */
  #showReason(): void {
    const moment = this.#current;
    if (moment === undefined) {
      byId("why").replaceChildren(
        "Pause the timeline to see what each peer did, and which rule of the Raft paper required it.",
      );
      return;
    }
    const { text, why, rule } = this.#explain(moment);
    byId("why").replaceChildren(
      html("p", {}, html("b", {}, moment.peer), ` ${text}`, ...commandsOf(moment.commands)),
      html("p", {}, why, " ", html("i", {}, ...sourcesOf(rule))),
    );
  }

  #explain(moment: Moment): Explanation {
    const known = this.#explanations.get(moment);
    if (known !== undefined) return known;
    const explanation = this.#history.explain(moment);
    this.#explanations.set(moment, explanation);
    return explanation;
  }

  #toggle(): void {
    // A finished run cannot go live.
    if (byId("stop").hidden) return;
    if (this.#current === undefined) this.move(-1);
    else this.go(undefined);
  }

  #onKey(event: KeyboardEvent): void {
    const target = event.target as Element;
    if (
      event.ctrlKey ||
      event.altKey ||
      event.metaKey ||
      target.closest("input:not([type=checkbox]), select, pre") !== null
    )
      return;
    if (event.key === "ArrowLeft") this.move(-1);
    else if (event.key === "ArrowRight") this.move(1);
    else if (event.key === " " && target.closest("button, summary, input") === null) this.#toggle();
    else return;
    event.preventDefault();
  }

  /** The current moment is never hidden, since the others are found by their distance from it. */
  get #shown(): readonly Moment[] {
    const withMessages = this.#messages.checked;
    const withHeartbeats = this.#heartbeats.checked;
    return this.#history.moments.filter((moment) => {
      if ("event" in moment || moment === this.#current) return true;
      if (!withHeartbeats && isHeartbeat(moment.step)) return false;
      const { kind } = moment.step;
      return kind !== "saved" && (withMessages || (kind !== "send" && kind !== "receive"));
    });
  }
}

const PAPER = "https://raft.github.io/raft.pdf";
const DISSERTATION = "https://github.com/ongardie/dissertation";

/** Links to the sources of a rule. */
function sourcesOf(rule: string): (Node | string)[] {
  if (rule === "") return [];
  if (rule === "flotilla") return ["This is specific to flotilla, and not in the paper."];
  const [paper, thesis] = rule.split(/,? ?thesis /);
  const link = (href: string, text: string) => html("a", { href, target: "_blank", rel: "noreferrer" }, text);
  return [
    ...(paper ? [link(PAPER, `The Raft paper, ${paper}`), " "] : []),
    ...(thesis ? [link(DISSERTATION, `Ongaro's dissertation, ${thesis}`)] : []),
  ];
}

/** The separators are text, so that a copy has them too. */
function commandsOf(commands: readonly string[] = []): (Node | string)[] {
  return commands.flatMap((command, at) => [at === 0 ? ": " : ", ", html("code", {}, command)]);
}
