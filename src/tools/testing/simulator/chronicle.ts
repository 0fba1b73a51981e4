import type { TraceStep } from "../../../cluster/monitoring/trace.ts";
import type { LoggedCommand } from "./checks/replay.ts";
import { Violation } from "./checks/violation.ts";
import { stepOfCommand } from "./deploy/steps.ts";
import { describeCall } from "./solo/describe-step.ts";

/** How the note begins that a peer hangs. */
export const HANG_BEGINS = "** hangs for ";
/** The note at the end of a hang. */
export const HANG_ENDS = "** no longer hangs";

/** Receives a run's events in the order of their times. */
export interface RunListener {
  /** A step of a peer's algorithm. @param command the command that the step applies, with its outcome. */
  step(peer: string, step: TraceStep, command?: string): void;
  /** Any other event, such as a fault. `peer` is undefined if it concerns several peers. */
  note(peer: string | undefined, at: number, text: string): void;
}

interface PendingEvent {
  readonly peer: string | undefined;
  readonly at: number;
  readonly tell: (at: number) => void;
}

/**
 * Passes a run's events to a listener in the order of their times. A loop iteration is simulated at once, however long it
 * takes, so its later steps wait here until virtual time has reached them.
 */
export class Chronicle {
  readonly #listener: RunListener;
  /** In order of time. */
  #pending: PendingEvent[] = [];
  /** The time of the event that was added last. */
  #lastAt = 0;
  /** The entry of the command that was applied last, by any peer. */
  #lastEntry = 0;
  /** The entry of the command that has failed a check. What follows its application would push it out of the trace. */
  #failedEntry = Number.POSITIVE_INFINITY;

  constructor(listener: RunListener) {
    this.#listener = listener;
  }

  step(peer: string, step: TraceStep): void {
    this.#add({ peer, at: step.at, tell: (at) => this.#listener.step(peer, { ...step, at }) });
  }

  applied(peer: string, at: number, logged: LoggedCommand): void {
    const { index } = logged.context;
    const step = { kind: "apply", firstIndex: index, lastIndex: index } as const;
    const command = describeCall(stepOfCommand(logged));
    this.#add({ peer, at, tell: (time) => this.#listener.step(peer, { ...step, at: time }, command) });
    this.#lastEntry = index;
  }

  note(peer: string | undefined, at: number, text: string): void {
    this.#add({ peer, at, tell: (time) => this.#listener.note(peer, time, text) });
  }

  hangs(peer: string, at: number, ms: number): void {
    this.note(peer, at, `${HANG_BEGINS}${Math.round(ms)} ms`);
    this.note(peer, at + ms, HANG_ENDS);
  }

  /** A process dies within a long iteration. All its steps have taken effect, so they are shown before its death. */
  dies(peer: string, now: number): void {
    this.advanceTo(now);
    for (const event of this.#pending) if (event.peer === peer) event.tell(now);
    this.#pending = this.#pending.filter((event) => event.peer !== peer);
  }

  /** The run's first violation is found. The run ends after the current loop iteration. */
  fails(violation: unknown): void {
    if (violation instanceof Violation) this.#failedEntry = violation.entry ?? this.#failedEntry;
  }

  /** Passes on the events up to this time. */
  advanceTo(time: number): void {
    const due = this.#pending.splice(0, this.#pending.findLastIndex(({ at }) => at <= time) + 1);
    for (const { at, tell } of due) tell(at);
  }

  /** Ends the run with the iteration that was simulated last. What other peers would do after that is left out. */
  end(now: number, problem: string | undefined): void {
    const at = Math.max(now, this.#lastAt);
    this.advanceTo(at);
    if (problem !== undefined) this.#listener.note(undefined, at, `!! ${problem}`);
  }

  #add(event: PendingEvent): void {
    if (this.#lastEntry >= this.#failedEntry) return;
    this.#lastAt = event.at;
    this.#pending.splice(this.#pending.findLastIndex(({ at }) => at <= event.at) + 1, 0, event);
  }
}
