import { forgetAbort, whenAborted } from "../../actors/shared/abort.ts";
import { performance } from "../../timers.ts";

/** A reader that takes no page for so long no longer delays a purge, in milliseconds. Its call fails if it goes on after one. */
const MAX_IDLE_MS = 60_000;

/** Whether somebody needs what the purge of a compaction would remove. @param waitedMs how long the purge has waited. */
export type Objection = (compacted: number, waitedMs: number) => boolean;

/** One reader's claim on a revision. */
export interface Hold {
  /** Says that the reader has made progress. */
  touch(): void;
  release(): void;
}

/** Counts requests in flight. */
export interface InFlight {
  count: number;
}

/**
 * What the readers at all members need of the history. A compaction refuses new readers at once, but its purge waits for those that have
 * begun. So they read from a stable state without a transaction of the store.
 */
export class Holds {
  /** Each must be silent before a purge begins. */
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

  /** For a compaction that has taken effect: a function that tells whether its purge must still wait. */
  against(compacted: number): (waitedMs: number) => boolean {
    // Later requests are refused anything before the compaction.
    const earlier = this.#inFlight;
    this.#inFlight = { count: 0 };
    return (waitedMs) => earlier.count > 0 || [...this.objections].some((objects) => objects(compacted, waitedMs));
  }
}
