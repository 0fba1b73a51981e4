import Denque from "denque";
import type { TraceStep } from "../../../cluster/monitoring/trace.ts";
import type { Moment, PlainEvent } from "../../page/frame.ts";
import { HISTORY_ID } from "../../page/recording.ts";
import type { Violation as Illegal } from "../linearizability/check.ts";
import { type KeyValueInput, keyValueModel } from "../linearizability/key-value.ts";
import { drawHistoryIn } from "../linearizability/picture.ts";
import { isHeartbeat } from "./trace.ts";
import type { Watcher } from "./world.ts";

/** The page shows at most this many of the last steps. A shrunk run has fewer. */
const MAX_STEPS = 20_000;

/** Collects the steps and faults of a run as moments for the page. */
export class MomentWatcher implements Watcher {
  readonly #moments = new Denque<Moment>([], { capacity: MAX_STEPS });
  /** The drawing of the clients' history, if it is not linearizable. */
  history = "";

  get latest(): readonly Moment[] {
    return this.#moments.toArray();
  }

  step(peer: string, step: TraceStep): void {
    if (isHeartbeat(step)) return;
    this.#moments.push({ at: step.at, peer, step });
  }

  note(peer: string | undefined, at: number, text: string): void {
    this.#moments.push({ at, peer: peer ?? "", event: eventOf(text) });
  }

  illegal(violations: readonly Illegal<KeyValueInput, unknown>[]): void {
    this.history = drawHistoryIn(HISTORY_ID, violations, keyValueModel);
  }
}

/** Converts a note of the simulation to an event. */
function eventOf(text: string): PlainEvent {
  if (text.startsWith("** dies: ")) return { type: "crash", requested: false, error: text.slice("** dies: ".length) };
  if (text.startsWith("!! ")) return { type: "broken", text: text.slice(3) };
  return { type: "note", text: text.replace(/^\*\* /, "") };
}
