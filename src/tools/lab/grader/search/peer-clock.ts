import type { PeerTime } from "../sandbox.ts";

/** The clock of one peer, which advances only when a step fires a timer. Safety must not depend on clocks (§2). */
export class PeerClock implements PeerTime {
  now = 0;
  /** In the order in which they were set. A peer has few. */
  readonly #timers = new Set<{ readonly at: number; readonly task: () => void }>();

  after(ms: number, task: () => void): () => void {
    const timer = { at: this.now + ms, task };
    this.#timers.add(timer);
    return () => void this.#timers.delete(timer);
  }

  /** Fires the next timer, if it is due by `end`. @returns whether there was one. */
  fire(end = Number.POSITIVE_INFINITY): boolean {
    let [next] = this.#timers;
    if (next === undefined) return false;
    for (const timer of this.#timers) if (timer.at < next.at) next = timer;
    if (next.at > end) return false;
    this.#timers.delete(next);
    this.now = Math.max(this.now, next.at);
    next.task();
    return true;
  }

  clear(): void {
    this.#timers.clear();
  }
}
