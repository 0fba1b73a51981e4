import TinyQueue from "tinyqueue";
import type { Random } from "../../../base/random.ts";

interface Event {
  readonly at: number;
  /** A random tie-breaker for events at the same time. */
  readonly tie: number;
  readonly run: () => void;
}

/**
 * The events of a run, in virtual time. Events at the same time run in an order that depends on the seed, and not on
 * the order in which they were added.
 */
export class EventQueue {
  readonly #events = new TinyQueue<Event>([], (one, other) => one.at - other.at || one.tie - other.tie);
  readonly #random: Random;
  #now = 0;

  constructor(random: Random) {
    this.#random = random;
  }

  /** Milliseconds of virtual time since the run began. */
  get now(): number {
    return this.#now;
  }

  /** Adds an event. If its time has passed, it is due now. */
  add(at: number, run: () => void): void {
    this.#events.push({ at: Math.max(at, this.#now), tie: this.#random(), run });
  }

  /** Adds an event after a delay. @returns a function that cancels it. */
  after(ms: number, run: () => void): () => void {
    let isCancelled = false;
    this.add(this.#now + ms, () => isCancelled || run());
    return () => (isCancelled = true);
  }

  /** Runs the next event that is due by `end`, or else advances the time to `end`. @returns whether an event ran. */
  step(end: number): boolean {
    const next = this.#events.peek();
    if (next === undefined || next.at > end) {
      this.#now = Math.max(this.#now, end);
      return false;
    }
    this.#events.pop();
    this.#now = next.at;
    next.run();
    return true;
  }
}
