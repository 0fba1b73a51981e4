import { inspect } from "node:util";
import type { ClusterEvent } from "../../cluster/monitoring/cluster-event.ts";
import type { AppliedEntry, TraceStep } from "../../cluster/monitoring/trace.ts";
import type { PeerId } from "../../raft/message.ts";
import type { Moment, PlainEvent } from "./frame.ts";
import { isHeartbeat } from "./heartbeat.ts";

/** Beyond this many moments, routine steps are dropped. With the option `trace: true`, a cluster reports every step. */
const MAX_ROUTINE = 1_000;
/** How many commands of a step are shown. */
const MAX_COMMANDS = 3;
/** The longest text of a command, in characters. */
const MAX_TEXT = 160;

/** The steps that every command causes. */
const ROUTINE = new Set<TraceStep["kind"]>(["receive", "send", "propose", "append", "apply", "saved", "commit"]);

/** Converts events to moments, and collects them. */
export class Moments {
  #moments: Moment[] = [];
  /** The entries that each peer has applied, held until the `apply` step with their time arrives. */
  readonly #applied = new Map<PeerId, readonly AppliedEntry[]>();

  /** @param at the time of events that have none. */
  add(event: ClusterEvent, at: number): void {
    switch (event.type) {
      case "applied":
        this.#applied.set(event.peer, [...(this.#applied.get(event.peer) ?? []), ...event.entries].slice(-MAX_ROUTINE));
        break;
      case "trace":
        for (const step of event.steps) this.#addStep(event.peer, step);
        this.#applied.delete(event.peer);
        break;
      default:
        this.#moments.push({ at, peer: event.peer, event: plainEvent(event) });
    }
  }

  /** Returns the moments that were added since the last call. */
  take(): Moment[] {
    const moments = this.#moments;
    this.#moments = [];
    return moments;
  }

  #addStep(peer: PeerId, step: TraceStep): void {
    if (isHeartbeat(step) || (this.#moments.length >= MAX_ROUTINE && ROUTINE.has(step.kind))) return;
    const { at } = step;
    if (step.kind !== "apply") {
      this.#moments.push({ at, peer, step });
      return;
    }
    const commands = (this.#applied.get(peer) ?? [])
      .filter(({ kind, index }) => kind === "command" && index >= step.firstIndex && index <= step.lastIndex)
      .slice(0, MAX_COMMANDS)
      .map(({ command }) => textOf(command));
    this.#moments.push({ at, peer, step, ...(commands.length > 0 ? { commands } : {}) });
  }
}

/** Replaces the event's error with its message. */
function plainEvent(event: Exclude<ClusterEvent, { type: "trace" | "applied" }>): PlainEvent {
  return "error" in event ? { ...event, error: event.error?.message } : event;
}

function textOf(command: unknown): string {
  const text = inspect(command, {
    depth: 3,
    breakLength: Number.POSITIVE_INFINITY,
    maxStringLength: 60,
    maxArrayLength: 8,
  });
  return text.length > MAX_TEXT ? `${text.slice(0, MAX_TEXT)}…` : text;
}
