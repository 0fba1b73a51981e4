import type { PeerStatus } from "../../../actors/shared/status-table.ts";
import type { ActiveFaults } from "../frame.ts";
import type { ManualFault } from "../manual-fault.ts";
import { byId, html, set, write } from "./dom.ts";

/** The actions that wait for a majority, and so possibly for a later click. */
const NEED_MAJORITY = ["command", "add", "promote", "remove", "transfer"];
const KINDS = { Kill: "crash", Pause: "pause", Resume: "resume", Stop: "stop", Start: "start" } as const;
type Label = keyof typeof KINDS;
const DISKS = { "disk ok": {}, slow: { delayMs: 500 }, full: { fail: "full" }, failing: { fail: "error" } };
/** Debounce time of the sliders, in milliseconds: they emit many values while they are dragged. */
const DEBOUNCE_MS = 150;

interface Row {
  readonly crash: HTMLButtonElement;
  readonly pause: HTMLButtonElement;
  readonly stop: HTMLButtonElement;
  readonly disk: HTMLSelectElement;
  readonly side: HTMLInputElement;
}

/** The buttons and sliders that inject faults. */
export class FaultPanel {
  disks = new Map<string, object>();
  readonly #rows = new Map<string, Row>();
  readonly #stream: EventSource;
  /** Resolves when the next request may be sent. The first waits for the stream, on which its result may arrive. */
  #ready: Promise<unknown>;
  /** The timer of a slider's move. Undefined once the cluster has answered it. */
  #moving: number | undefined;
  #commands = 0;

  constructor(stream: EventSource) {
    this.#stream = stream;
    this.#ready = new Promise((resolve) => stream.addEventListener("open", resolve));
    byId("heal").addEventListener("click", () => {
      for (const input of sliders()) input.value = "0";
      showSliders();
      this.inject({ kind: "heal" });
    });
    byId("send").addEventListener("click", () => this.#sendCommand());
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

  /** Moves the sliders to the rule of all links, unless the user is moving one. @param slowMs the delay of slow motion. */
  showRule({ drop = 0, duplicate = 0, reorder = 0, delayMs }: ActiveFaults["rule"], slowMs: number): void {
    if (this.#moving !== undefined) return;
    const delay = Math.max(0, (delayMs?.[1] ?? 0) - slowMs);
    const values: Record<string, number> = { drop, duplicate, reorder, delay };
    for (const input of sliders()) input.value = String(values[input.name]);
    // A program may have set a value that a slider cannot take.
    showSliders(values);
  }

  /** Resolves when the action has taken effect, or its error is shown. */
  async inject(fault: ManualFault): Promise<void> {
    write(byId("problem"), "");
    const { error } = await this.#send(fault);
    if (error !== undefined) write(byId("problem"), error);
  }

  /** Shows the outcome beside the button. Commands may overlap, so each has a line, until a click after its end. */
  async #sendCommand(): Promise<void> {
    for (const ended of byId("sent").querySelectorAll(".done, .failed")) ended.remove();
    const name = `Command ${++this.#commands}`;
    const line = html("p", {}, `${name} is waiting …`);
    byId("sent").append(line);
    const { error } = await this.#send({ kind: "command" });
    line.className = error === undefined ? "done" : "failed";
    write(line, error === undefined ? `${name} has succeeded.` : `${name} has failed: ${error}`);
  }

  /** An action that may wait gets its result on the stream, so that it does not delay the next. */
  #send(fault: ManualFault): Promise<{ readonly error?: string }> {
    return new Promise((resolve) => {
      const id = "peer" in fault || NEED_MAJORITY.includes(fault.kind) ? crypto.randomUUID() : undefined;
      if (id) this.#stream.addEventListener(`result-${id}`, ({ data }) => resolve(JSON.parse(data)), { once: true });
      const request = { method: "POST", body: JSON.stringify(fault), headers: id ? { "Action-Id": id } : {} };
      this.#ready = this.#ready
        .then(() => fetch("faults", request))
        .then(async (response) => response.status === 202 || resolve(await response.json()))
        .catch(() => resolve({ error: "The cluster is no longer responding." }));
    });
  }

  /** Updates the buttons to match the current state of the peers. */
  show(peers: readonly PeerStatus[]): void {
    if ([...this.#rows.keys()].join() !== peers.map(({ id }) => id).join()) this.#draw(peers.map(({ id }) => id));
    for (const { id, state } of peers) {
      const row = this.#rows.get(id);
      if (row === undefined) continue;
      const isUp = state === "up" || state === "paused";
      const disk = JSON.stringify(this.disks.get(id) ?? {});
      // Only after a change, or it would undo a choice that the user is making.
      if (row.disk.title !== disk) Object.assign(row.disk, { value: disk, title: disk });
      row.crash.disabled = !isUp;
      row.pause.disabled = !isUp;
      name(row.pause, state === "paused" ? "Resume" : "Pause", id);
      name(row.stop, isUp ? "Stop" : "Start", id);
    }
  }

  #draw(ids: readonly string[]): void {
    this.#rows.clear();
    const rows = ids.map((id) => {
      const button = (text: Label, title: string) => {
        const element = html("button", { type: "button", title });
        name(element, text, id);
        element.addEventListener("click", () => this.inject({ kind: KINDS[element.textContent as Label], peer: id }));
        return element;
      };
      const crash = button("Kill", "Terminates its thread at once. It restarts automatically from its disk.");
      const pause = button("Pause", "Suspends its thread until you resume it. Messages to it are queued.");
      const stop = button("Stop", "It stays down until you start it.");
      const options = Object.entries(DISKS).map(([text, fault]) => new Option(text, JSON.stringify(fault)));
      const disk = html("select", { "aria-label": `Disk of ${id}` }, ...options);
      disk.addEventListener("change", () => this.inject({ kind: "disk", peer: id, disk: JSON.parse(disk.value) }));
      const side = html("input", { type: "checkbox" });
      this.#rows.set(id, { crash, pause, stop, disk, side });
      const cells = [crash, pause, stop, disk].map((element) => html("td", {}, element));
      return html("tr", {}, html("th", { scope: "row" }, id), ...cells);
    });
    const sides = [...this.#rows].map(([id, { side }]) => html("label", {}, side, id));
    const title = "Partitions the selected peers from the others.";
    const part = html("button", { type: "button", title }, "Partition");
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
    if (ticked.length === 0 || others.length === 0) write(byId("problem"), "Select the peers on one side first.");
    else this.inject({ kind: "partition", groups: [ticked, others] });
  }
}

/** Sets a button's text. The label for screen readers also names the peer. */
function name(button: HTMLButtonElement, text: Label, peer: string): void {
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
