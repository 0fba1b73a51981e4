import type { TraceStep } from "../../../cluster/monitoring/trace.ts";
import type { Moment, PlainEvent } from "../../page/frame.ts";
import { HISTORY_ID } from "../../page/recording.ts";
import type { Violation as Illegal } from "../linearizability/check.ts";
import { type KeyValueInput, keyValueModel } from "../linearizability/key-value.ts";
import { drawHistoryIn } from "../linearizability/picture.ts";
import type { Watcher } from "./world.ts";

/** The page shows at most this many of the last steps. A shrunk run has fewer. */
const MAX_STEPS = 20_000;

/** Collects the steps and faults of a run as moments for the page. */
export class MomentWatcher implements Watcher {
  #moments: Moment[] = [];
  /** The drawing of the clients' history, if it is not linearizable. */
  history = "";

  get latest(): readonly Moment[] {
    return this.#moments.slice(-MAX_STEPS);
  }

  step(peer: string, step: TraceStep): void {
    if (isHeartbeat(step)) return;
    this.#add({ at: step.at, peer, step });
  }

  note(peer: string | undefined, at: number, text: string): void {
    this.#add({ at, peer: peer ?? "", event: eventOf(text) });
  }

  illegal(violations: readonly Illegal<KeyValueInput, unknown>[]): void {
    this.history = drawHistoryIn(HISTORY_ID, violations, keyValueModel);
  }

  #add(moment: Moment): void {
    this.#moments.push(moment);
    if (this.#moments.length >= 2 * MAX_STEPS) this.#moments = this.#moments.slice(-MAX_STEPS);
  }
}

/** Whether a step is only a heartbeat. */
function isHeartbeat(step: TraceStep): boolean {
  if (step.kind !== "send" && step.kind !== "receive") return false;
  return step.message.type === "AppendEntries" && step.message.isQuiet;
}

/** Converts a note of the simulation to an event. */
function eventOf(text: string): PlainEvent {
  if (text.startsWith("** dies: ")) return { type: "crash", requested: false, error: text.slice("** dies: ".length) };
  if (text.startsWith("!! ")) return { type: "broken", text: text.slice(3) };
  return { type: "note", text: text.replace(/^\*\* /, "") };
}
