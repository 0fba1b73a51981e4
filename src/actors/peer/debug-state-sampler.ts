import type { PeerDebugState } from "../../monitoring/debug-state.ts";
import type { TermRun } from "../../raft/log.ts";
import type { PeerId } from "../../raft/message.ts";
import type { Raft } from "../../raft/raft.ts";

/** The time between two samples, in milliseconds. */
const EVERY_MS = 100;
/** How many runs of terms a debug state has at most. The page shows fewer entries than this. */
const MAX_RUNS = 25;

/** Takes debug states of a watched peer at a fixed rate. */
export class DebugStateSampler {
  /** When the next one is due. */
  wakeAt = Number.NEGATIVE_INFINITY;
  readonly #raft: Raft;
  readonly #id: PeerId;

  constructor(raft: Raft, id: PeerId) {
    this.#raft = raft;
    this.#id = id;
  }

  /** @returns undefined if none is due. */
  take(now: number): PeerDebugState | undefined {
    if (now < this.wakeAt) return undefined;
    this.wakeAt = now + EVERY_MS;
    const { log, electionDeadline, electionMs, transferTarget, configuration, commitIndex, followers } = this.#raft;
    const hasTimer = electionDeadline !== undefined && configuration.voters.includes(this.#id);
    const timer = hasTimer ? { leftMs: Math.max(0, electionDeadline - now), maxMs: electionMs[1] } : undefined;
    return { terms: lastRuns(log), lastIndex: log.lastIndex, commitIndex, followers, timer, transferTarget };
  }
}

function lastRuns(log: Raft["log"]): TermRun[] {
  const runs: TermRun[] = [];
  // The term of the last compacted entry is known too.
  const first = Math.max(1, log.firstIndex - 1);
  for (let index = log.lastIndex; index >= first && runs.length < MAX_RUNS; ) {
    const firstIndex = Math.max(first, log.firstIndexOfTermAt(index));
    runs.unshift({ firstIndex, term: log.termAt(index) ?? 0 });
    index = firstIndex - 1;
  }
  return runs;
}
