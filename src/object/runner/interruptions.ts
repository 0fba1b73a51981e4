import { MAX_INTERRUPTIONS } from "../limits.ts";
import type { RowPage } from "../store/protocol.ts";

/** The two sequences of a batch. */
export type Lane = "timers" | "calls";

/**
 * Ensures that interrupted calls end. Loading what a call lacked is not enough: a method that makes up an id, such as a
 * random one, lacks another object in each run. So when a call has reached for an object that turns out to be absent,
 * the next batch assumes that of all unknown objects which its methods reach, and the executor checks that afterwards.
 * A method that picks other existing objects in each run is eventually refused.
 */
export class Interruptions {
  /** For each lane, how many batches have run since its first item last got through. */
  readonly #batches = { timers: 0, calls: 0 };
  /** Whether the first item of each lane was interrupted in the latest batch. */
  readonly #isStuck = { timers: false, calls: false };
  /** Whether a method has asked for another object since a batch last got through. */
  #hasReached = false;
  #hasFoundAbsent = false;

  /** Whether the latest batch has left a lane where it was. */
  get isStuck(): boolean {
    return this.#isStuck.timers || this.#isStuck.calls;
  }

  loaded(pages: readonly RowPage[]): void {
    this.#hasFoundAbsent ||= pages.some(([, from, rows]) => from === "" && rows === "");
  }

  /** Begins a batch. @returns whether it is to assume that unknown objects are absent. */
  begin(): boolean {
    const assumes = this.#hasReached && this.#hasFoundAbsent && !this.isHopeless("timers") && !this.isHopeless("calls");
    this.#hasReached = assumes;
    this.#hasFoundAbsent = this.#isStuck.timers = this.#isStuck.calls = false;
    this.#batches.timers++;
    this.#batches.calls++;
    return assumes;
  }

  /** Notes an interruption. @param hasReached whether it was for another object than the call's own. */
  interrupted(lane: Lane, isFirst: boolean, hasReached: boolean): void {
    this.#isStuck[lane] = isFirst;
    this.#hasReached ||= hasReached;
  }

  /** Whether the first item of a lane is to fail if it is interrupted again. */
  isHopeless(lane: Lane): boolean {
    return this.#batches[lane] > MAX_INTERRUPTIONS;
  }

  /** The batch stands. */
  kept(): void {
    if (!this.#isStuck.timers) this.#batches.timers = 0;
    if (!this.#isStuck.calls) this.#batches.calls = 0;
  }
}
