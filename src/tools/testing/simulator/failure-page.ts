import Denque from "denque";
import type { TraceStep } from "../../../cluster/monitoring/trace.ts";
import type { Moment, PlainEvent } from "../../page/frame.ts";
import { HISTORY_ID } from "../../page/recording.ts";
import type { Violation as Illegal } from "../linearizability/check.ts";
import { type KeyValueInput, keyValueModel } from "../linearizability/key-value.ts";
import { drawHistoryIn } from "../linearizability/picture.ts";
import { HANG_BEGINS, HANG_ENDS } from "./chronicle.ts";
import { isQuiet } from "./trace.ts";
import type { Watcher, World } from "./world.ts";

/** The page shows all of this many last steps. A shrunk run has fewer. */
const MAX_STEPS = 20_000;

/** Collects the steps and faults of a run as moments for the page. */
export class MomentWatcher implements Watcher {
  readonly #moments = new Denque<Moment>();
  /** Of the moments before those, each peer's last of each kind, in order. The page derives its picture from them too. */
  readonly #earlier = new Map<string, Moment>();
  /** The peers that each peer was last reported to reach, if it was ever cut off from any. */
  readonly #reached = new Map<string, string>();
  readonly #paused = new Set<string>();
  readonly #maxSteps: number;
  /** The drawing of the clients' history, if it is not linearizable. */
  history = "";

  constructor(maxSteps = MAX_STEPS) {
    this.#maxSteps = maxSteps;
  }

  get latest(): readonly Moment[] {
    const earlier = [...this.#earlier.values()];
    const event = eventOf("most steps up to here are omitted");
    return [...earlier, ...earlier.slice(-1).map(({ at }) => ({ at, peer: "", event })), ...this.#moments.toArray()];
  }

  step(peer: string, step: TraceStep, command?: string): void {
    if (isQuiet(step)) return;
    // A start is drawn as the end of any pause, so one that lasts is reported again.
    if (step.kind === "start") this.#paused.delete(peer);
    this.#add({ at: step.at, peer, step, ...(command !== undefined && { commands: [command] }) });
  }

  note(peer: string | undefined, at: number, text: string): void {
    this.#add({ at, peer: peer ?? "", event: eventOf(text) });
  }

  /** Reports cuts and pauses with the events of a real cluster, whichever fault has caused or ended them. */
  observe({ peers, network, queue }: World): void {
    for (const { id, position, isUp, isPaused } of peers) {
      const report = (event: PlainEvent) => this.#add({ at: queue.now, peer: id, event });
      const others = peers.filter((other) => other.id !== id);
      const reached = others.filter((other) => !network.isBlocked(position, other.position)).map((other) => other.id);
      if (reached.join() !== (this.#reached.get(id) ?? others.map((other) => other.id).join())) {
        this.#reached.set(id, reached.join());
        report({ type: "reach", peers: reached });
      }
      // A pause outlasts a crash, but a peer that is down is drawn as down.
      if (!isUp) this.#paused.delete(id);
      else if (isPaused !== this.#paused.has(id)) {
        this.#paused[isPaused ? "add" : "delete"](id);
        report({ type: isPaused ? "paused" : "resumed" });
      }
    }
  }

  illegal(violations: readonly Illegal<KeyValueInput, unknown>[]): void {
    this.history = drawHistoryIn(HISTORY_ID, violations, keyValueModel);
  }

  #add(moment: Moment): void {
    if (this.#moments.push(moment) <= this.#maxSteps) return;
    const oldest = this.#moments.shift() as Moment;
    const key = `${oldest.peer} ${"step" in oldest ? oldest.step.kind : oldest.event.type}`;
    this.#earlier.delete(key);
    this.#earlier.set(key, oldest);
  }
}

/** Converts a note of the simulation to an event. */
function eventOf(text: string): PlainEvent {
  if (text.startsWith("** dies: ")) return { type: "crash", requested: false, error: text.slice("** dies: ".length) };
  if (text.startsWith(HANG_BEGINS)) return { type: "hang", isOver: false, text: text.slice(3) };
  if (text === HANG_ENDS) return { type: "hang", isOver: true, text: text.slice(3) };
  if (text.startsWith("!! ")) return { type: "broken", text: text.slice(3) };
  return { type: "note", text: text.replace(/^\*\* /, "") };
}
