import type { PeerDebugState } from "../../cluster/monitoring/debug-state.ts";
import type { AppliedEntry, TraceStep } from "../../cluster/monitoring/trace.ts";
import type { Trace } from "../../cluster/options/settings.ts";
import type { Replies } from "../../cluster/replica/replies.ts";
import type { TermRun } from "../../raft/log.ts";
import type { PeerId } from "../../raft/message.ts";
import type { Raft } from "../../raft/raft.ts";
import { StepReporter } from "../recording/step-reporter.ts";
import type { TracedRaft } from "../recording/traced-raft.ts";
import type { AppliedListener } from "./applier.ts";
import { TraceSampler } from "./trace-sampler.ts";

/** How many commands of each portion are reported to a watcher. Nobody can read more, and each must be decoded. */
const WATCHED_COMMANDS = 3;
/** The time between two debug states, in milliseconds. */
const DEBUG_STATE_EVERY_MS = 100;
/** How many runs of terms a debug state has at most. The page shows fewer entries than this. */
const MAX_RUNS = 25;

interface PeerTracerOptions {
  readonly id: PeerId;
  readonly incarnation: number;
  /** What is reported even without a watcher. */
  readonly trace: Trace;
  readonly replies: Replies;
  readonly now: () => number;
}

/** Reports to all clients what a peer does: Raft's steps, the applied entries and, while it is watched, debug states. */
export class PeerTracer {
  /** When the next debug state is due. Infinity without a watcher. */
  wakeAt = Number.POSITIVE_INFINITY;
  readonly #options: PeerTracerOptions;
  readonly #listener: AppliedListener;
  /** Undefined unless a watcher is attached and the steps are sampled. */
  #watch: { readonly reporter: StepReporter; readonly sampler: TraceSampler } | undefined;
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
    return this.wakeAt !== Number.POSITIVE_INFINITY;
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
    if (isWanted === this.isWatched) return;
    this.wakeAt = isWanted ? Number.NEGATIVE_INFINITY : Number.POSITIVE_INFINITY;
    const { trace, now } = this.#options;
    if (trace === true) return;
    const sampler = isWanted ? new TraceSampler(now) : undefined;
    this.#watch = sampler && { reporter: new StepReporter(raft, now, this.addStep, sampler), sampler };
    if (isStarting) this.#watch?.reporter.started();
    raft.reporter = this.#watch?.reporter;
  }

  /** Adds a debug state to the replies, if one is due. */
  reportDebugState(raft: Raft): void {
    if (!this.isWatched) return;
    const now = this.#options.now();
    if (now < this.wakeAt) return;
    this.wakeAt = now + DEBUG_STATE_EVERY_MS;
    this.#options.replies.addForAll({ kind: "debug-state", debugState: debugStateOf(raft, this.#options.id, now) });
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

/** The debug state of the peer `id` at the time `now`. */
export function debugStateOf(raft: Raft, id: PeerId, now: number): PeerDebugState {
  const { log, electionDeadline, electionMs, transferTarget, configuration, commitIndex, followers } = raft;
  const hasTimer = electionDeadline !== undefined && configuration.voters.includes(id);
  const timer = hasTimer ? { leftMs: Math.max(0, electionDeadline - now), maxMs: electionMs[1] } : undefined;
  return { terms: lastRuns(log), lastIndex: log.lastIndex, commitIndex, followers, timer, transferTarget };
}

function lastRuns(log: Raft["log"]): TermRun[] {
  const runs: TermRun[] = [];
  // The term of the last compacted entry is known too.
  const first = Math.max(1, log.firstIndex - 1);
  for (let index = log.lastIndex; index >= first && runs.length < MAX_RUNS;) {
    const firstIndex = Math.max(first, log.firstIndexOfTermAt(index));
    runs.unshift({ firstIndex, term: log.termAt(index) ?? 0 });
    index = firstIndex - 1;
  }
  return runs;
}
