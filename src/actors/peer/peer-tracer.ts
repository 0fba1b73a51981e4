import type { AppliedEntry, TraceStep } from "../../monitoring/trace.ts";
import type { TraceLevel } from "../../options/settings.ts";
import type { PeerId } from "../../raft/message.ts";
import type { Replies } from "../../replica/replies.ts";
import { StepReporter } from "../recording/step-reporter.ts";
import type { TracedRaft } from "../recording/traced-raft.ts";
import type { AppliedListener } from "./applier.ts";
import { DebugStateSampler } from "./debug-state-sampler.ts";
import { TraceSampler } from "./trace-sampler.ts";

/** How many commands of each portion are reported to a watcher. Nobody can read more, and each must be decoded. */
const WATCHED_COMMANDS = 3;

interface PeerTracerOptions {
  readonly id: PeerId;
  readonly incarnation: number;
  /** What is reported even without a watcher. */
  readonly trace: TraceLevel;
  readonly replies: Replies;
  readonly now: () => number;
}

/** Reports to all clients what a peer does: Raft's steps, the applied entries and, while it is watched, debug states. */
export class PeerTracer {
  readonly #options: PeerTracerOptions;
  readonly #listener: AppliedListener;
  /** Undefined unless a watcher is attached and the steps are sampled. */
  #watch: { readonly reporter: StepReporter; readonly sampler: TraceSampler } | undefined;
  /** Undefined unless a watcher is attached. */
  #debugStates: DebugStateSampler | undefined;
  /** Raft's steps that are not yet reported. Empty unless `trace` is true or a watcher is attached. */
  #steps: TraceStep[] = [];
  /** Queues a step for the next `reportSteps`. */
  readonly addStep = (step: TraceStep) => this.#steps.push(step);

  constructor(options: PeerTracerOptions) {
    this.#options = options;
    const notify: AppliedListener["notify"] = (...applied) => this.#reportApplied(...applied);
    this.#listener =
      options.trace === false
        ? { most: WATCHED_COMMANDS, notify }
        : { most: Number.POSITIVE_INFINITY, wantsOutcomes: options.trace !== "applied", notify };
  }

  get isWatched(): boolean {
    return this.#debugStates !== undefined;
  }

  /** When the next debug state is due. Infinity without a watcher. */
  get wakeAt(): number {
    return this.#debugStates?.wakeAt ?? Number.POSITIVE_INFINITY;
  }

  /** The listener for the entries that are applied next. Undefined if they are not reported. */
  get listener(): AppliedListener | undefined {
    return this.#options.trace !== false || this.#watch?.sampler.isPassing ? this.#listener : undefined;
  }

  /**
   * Attaches or detaches a watcher.
   * @param isStarting whether the peer has yet to run. Only then is its start a step; later the status table has its state.
   */
  watch(raft: TracedRaft, isWanted: boolean, isStarting: boolean): void {
    const { id, trace, now } = this.#options;
    this.#debugStates = isWanted ? (this.#debugStates ?? new DebugStateSampler(raft, id)) : undefined;
    if (isWanted === (this.#watch !== undefined) || trace === true) return;
    if (isWanted) {
      const sampler = new TraceSampler(now);
      this.#watch = { reporter: new StepReporter(raft, now, this.addStep, sampler), sampler };
      if (isStarting) this.#watch.reporter.started();
    } else this.#watch = undefined;
    raft.reporter = this.#watch?.reporter;
  }

  /** Adds a debug state to the replies, if one is due. */
  reportDebugState(): void {
    const debugState = this.#debugStates?.take(this.#options.now());
    if (debugState !== undefined) this.#options.replies.addForAll({ kind: "debug-state", debugState });
  }

  /** Adds the queued steps to the replies. */
  reportSteps(): void {
    if (this.#steps.length === 0) return;
    const { replies, incarnation } = this.#options;
    replies.addForAll({ kind: "trace", incarnation, steps: this.#steps });
    this.#steps = [];
  }

  #reportApplied(entries: readonly AppliedEntry[], firstIndex: number, lastIndex: number): void {
    const { trace, replies, incarnation, now } = this.#options;
    replies.addForAll({ kind: "applied", incarnation, entries });
    if (trace === true) this.addStep({ at: now(), kind: "apply", firstIndex, lastIndex });
    else this.#watch?.reporter.applied(firstIndex, lastIndex);
  }
}
