import { forgetAbort, whenAborted } from "../../../base/time/abort.ts";
import { performance } from "../../../timers.ts";

/**
 * A reader that fetches no page for this many milliseconds no longer delays a purge. Its call fails if it resumes after
 * one.
 */
const MAX_IDLE_MS = 60_000;

/**
 * Whether a reader still needs what purging a compaction would remove. @param waitedMs how long the purge has waited.
 */
export type Objection = (compacted: number, waitedMs: number) => boolean;

/** One reader's claim on a revision. */
export interface Hold {
  /** Records that the reader has made progress. */
  touch(): void;
  release(): void;
}

/** Counts requests in flight. */
export interface InFlight {
  count: number;
}

/**
 * Tracks the history that readers on all members still need. A compaction refuses new readers immediately, but its
 * purge waits for those in progress. So they read a stable state without a store transaction.
 */
export class Holds {
  /** All must return false before a purge begins. */
  readonly objections = new Set<Objection>();
  #inFlight: InFlight = { count: 0 };

  /** Counts a request whose revision is not known yet. The caller decrements the count once it has its holds. */
  enter(): InFlight {
    this.#inFlight.count++;
    return this.#inFlight;
  }

  /** Keeps a revision and all later ones readable, until the hold is released or the signal aborts. */
  hold(revision: number, signal: AbortSignal): Hold {
    let touchedAt = performance.now();
    const objects: Objection = (compacted) => compacted > revision && performance.now() - touchedAt < MAX_IDLE_MS;
    const release = () => {
      this.objections.delete(objects);
      forgetAbort(signal, release);
    };
    if (!signal.aborted) {
      this.objections.add(objects);
      whenAborted(signal, release);
    }
    const touch = () => {
      touchedAt = performance.now();
    };
    return { touch, release };
  }

  /** For a compaction that has taken effect, returns a predicate for whether its purge must still wait. */
  against(compacted: number): (waitedMs: number) => boolean {
    // Later requests cannot read anything before the compaction.
    const earlier = this.#inFlight;
    this.#inFlight = { count: 0 };
    return (waitedMs) => earlier.count > 0 || [...this.objections].some((objects) => objects(compacted, waitedMs));
  }
}
