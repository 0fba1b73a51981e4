import type { PeerStatus } from "../../actors/shared/status-table.ts";
import { codeOf } from "../fault-code.ts";
import type { ActiveFaults, Setup } from "../frame.ts";
import type { ManualFault } from "../manual-fault.ts";
import { byId, html, set, write } from "./dom.ts";

/** For how many actions the code is kept. Later ones may use the variables of earlier ones. */
const MAX_ACTIONS = 1_000;
/** Debounce time of the sliders, in milliseconds: they emit many values while they are dragged. */
const DEBOUNCE_MS = 150;

interface Row {
  readonly crash: HTMLButtonElement;
  readonly pause: HTMLButtonElement;
  readonly stop: HTMLButtonElement;
  readonly side: HTMLInputElement;
}

/** The buttons and sliders that inject faults, and the equivalent code. */
export class FaultPanel {
  readonly #rows = new Map<string, Row>();
  readonly #lines: string[] = [];
  readonly #problem = byId("problem");
  /** The timer of a slider's move. Undefined once the cluster has answered it. */
  #moving: number | undefined;

  constructor() {
    byId("heal").addEventListener("click", () => {
      for (const input of sliders()) input.value = "0";
      showSliders();
      this.inject({ kind: "heal" });
    });
    byId("send").addEventListener("click", () => this.inject({ kind: "command" }));
    byId("copy").addEventListener("click", () => this.#copy());
    for (const input of sliders()) {
      input.addEventListener("input", () => {
        showSliders();
        clearTimeout(this.#moving);
        const timer = window.setTimeout(async () => {
          await this.inject({ kind: "all", rule: ruleOfSliders() });
          if (this.#moving === timer) this.#moving = undefined;
        }, DEBOUNCE_MS);
        this.#moving = timer;
      });
    }
    showSliders();
  }

  /** Shows the buttons that the page's options enable. */
  enable({ canSendCommands }: Setup): void {
    byId("send").hidden = !canSendCommands;
  }

  /** Moves the sliders to the rule of all links, unless the user is moving one. @param slowMs the delay of slow motion. */
  showRule({ drop = 0, duplicate = 0, reorder = 0, delayMs }: ActiveFaults["rule"], slowMs: number): void {
    if (this.#moving !== undefined) return;
    const delay = Math.max(0, (delayMs?.[1] ?? 0) - slowMs);
    const values: Record<string, number> = { drop, duplicate, reorder, delay };
    for (const input of sliders()) input.value = String(values[input.name]);
    // A program may have set a value that a slider cannot take.
    showSliders(values);
  }

  /** Injects a fault, and shows the equivalent code. */
  async inject(fault: ManualFault): Promise<void> {
    write(this.#problem, "");
    try {
      const response = await fetch("faults", { method: "POST", body: JSON.stringify(fault) });
      const { code = "", error = "" } = (await response.json()) as { readonly code?: string; readonly error?: string };
      if (!response.ok) write(this.#problem, error);
      else this.#addLine(fault.kind === "hold" ? this.#runnable(code) : codeOf(fault));
    } catch {
      write(this.#problem, "The cluster is no longer responding.");
    }
  }

  /** Comments out the code for a hold whose variable is not in the box, as after a reload. */
  #runnable(code: string): string {
    const declaration = `const hold${/(?:hold|message)(\d+)/.exec(code)?.[1]} =`;
    return [code, ...this.#lines].some((line) => line.startsWith(declaration)) ? code : code.replace(/^/gm, "// ");
  }

  /** Updates the buttons to match the current state of the peers. */
  show(peers: readonly PeerStatus[]): void {
    if ([...this.#rows.keys()].join() !== peers.map(({ id }) => id).join()) this.#draw(peers.map(({ id }) => id));
    for (const { id, state } of peers) {
      const row = this.#rows.get(id);
      if (row === undefined) continue;
      const isUp = state === "up" || state === "paused";
      row.crash.disabled = !isUp;
      row.pause.disabled = !isUp;
      name(row.pause, state === "paused" ? "Resume" : "Pause", id);
      name(row.stop, isUp ? "Stop" : "Start", id);
    }
  }

  #draw(ids: readonly string[]): void {
    this.#rows.clear();
    const rows = ids.map((id) => {
      const button = (text: string, title: string, faultOf: () => ManualFault) => {
        const element = html("button", { type: "button", title });
        name(element, text, id);
        element.addEventListener("click", () => this.inject(faultOf()));
        return element;
      };
      const crash = button("Kill", "Terminates its thread at once. It restarts automatically from its disk.", () => ({
        kind: "crash",
        peer: id,
      }));
      const pause = button("Pause", "Suspends its thread until you resume it. Messages to it are queued.", () => ({
        kind: pause.textContent === "Resume" ? "resume" : "pause",
        peer: id,
      }));
      const stop = button("Stop", "It stays down until you start it.", () => ({
        kind: stop.textContent === "Start" ? "start" : "stop",
        peer: id,
      }));
      const side = html("input", { type: "checkbox" });
      this.#rows.set(id, { crash, pause, stop, side });
      const cells = [crash, pause, stop].map((element) => html("td", {}, element));
      return html("tr", {}, html("th", { scope: "row" }, id), ...cells);
    });
    const sides = [...this.#rows].map(([id, { side }]) => html("label", {}, side, id));
    const part = html(
      "button",
      { type: "button", title: "Partitions the selected peers from the others." },
      "Partition",
    );
    part.addEventListener("click", () => this.#partition());
    const otherwise = html("details", {}, html("summary", {}, "Partition and cut without a mouse"));
    otherwise.append(html("p", {}, "One side: ", ...sides, " ", part), this.#linkForm(ids));
    byId("peers").replaceChildren(html("table", {}, ...rows), otherwise);
  }

  /** A form that cuts one direction of a link without a mouse. */
  #linkForm(ids: readonly string[]): HTMLElement {
    const choice = (label: string, chosen: number) => {
      const options = ids.map((id, at) => html("option", at === chosen ? { selected: "" } : {}, id));
      return html("select", { "aria-label": label }, ...options);
    };
    const [from, to] = [choice("from", 0), choice("to", 1)];
    const button = (text: string, blocked: boolean) => {
      const element = html("button", { type: "button" }, text);
      element.addEventListener("click", () => this.inject({ kind: "link", from: from.value, to: to.value, blocked }));
      return element;
    };
    return html("p", {}, "From ", from, " to ", to, " ", button("Cut", true), button("Restore", false));
  }

  #partition(): void {
    const ticked = [...this.#rows].filter(([, { side }]) => side.checked).map(([id]) => id);
    const others = [...this.#rows.keys()].filter((id) => !ticked.includes(id));
    if (ticked.length === 0 || others.length === 0) write(this.#problem, "Select the peers on one side first.");
    else this.inject({ kind: "partition", groups: [ticked, others] });
  }

  #addLine(line: string): void {
    this.#lines.push(line);
    if (this.#lines.length > MAX_ACTIONS) this.#lines.shift();
    const code = byId("code");
    code.hidden = false;
    const text = code.querySelector("pre");
    if (text === null) return;
    write(text, this.#lines.join("\n"));
    text.scrollTop = text.scrollHeight;
  }

  async #copy(): Promise<void> {
    const button = byId("copy");
    await navigator.clipboard.writeText(`${this.#lines.join("\n")}\n`);
    write(button, "Copied");
    setTimeout(() => write(button, "Copy"), 1_500);
  }
}

/** Sets a button's text. The label for screen readers also names the peer. */
function name(button: HTMLButtonElement, text: string, peer: string): void {
  write(button, text);
  set(button, { "aria-label": `${text} ${peer}` });
}

function sliders(): HTMLInputElement[] {
  return [...byId("network").querySelectorAll("input")];
}

function sliderValue(name: string): number {
  return Number(sliders().find((input) => input.name === name)?.value ?? 0);
}

/** The rule that the sliders describe. Sliders at 0 are omitted. */
function ruleOfSliders(): Extract<ManualFault, { kind: "all" }>["rule"] {
  const [drop, delay, duplicate, reorder] = ["drop", "delay", "duplicate", "reorder"].map(sliderValue);
  return {
    ...(drop ? { drop } : {}),
    ...(delay ? { delayMs: [0, delay] as [number, number] } : {}),
    ...(duplicate ? { duplicate } : {}),
    ...(reorder ? { reorder } : {}),
  };
}

function showSliders(values: Readonly<Record<string, number>> = {}): void {
  for (const input of sliders()) {
    const value = values[input.name] ?? Number(input.value);
    const text = input.name === "delay" ? `${Math.round(value)} ms` : `${Number((value * 100).toFixed(1))} %`;
    const output = input.parentElement?.querySelector("output");
    if (output) write(output, text);
    set(input, { "aria-valuetext": text });
  }
}
