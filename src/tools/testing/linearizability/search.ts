import type { Problem } from "./compile.ts";
import { hasStep, type StepSet, Visited, withStep } from "./visited.ts";

/** The last step of an order, linked to the steps before it. */
export interface Link {
  /** The position of the operation among those given to `compile`. */
  readonly at: number;
  /** The state after the step. */
  readonly state: number;
  readonly before: Link | undefined;
}

/** A state that a frame can reach by optional steps alone. */
interface Variant {
  readonly state: number;
  /** All optional steps that were taken to reach it, since the beginning. */
  readonly used: StepSet;
  readonly last: Link | undefined;
}

/** A level of the search's path. Each level has one definite step more than the level above. */
interface Frame {
  /** The definite step that led to this level; -1 for the first. */
  readonly done: number;
  /** The definite steps that may come next, in the order in which they returned. */
  readonly candidates: readonly number[];
  /** Optional steps that were called before this time may come next too. */
  readonly horizon: number;
  /** First the state after `done`; then the states after one more optional step, after two, and so on. */
  readonly variants: Variant[];
  /** The variant to try next. */
  variant: number;
  /** The candidate to try next on this variant. */
  candidate: number;
  /** How many variants were already extended by optional steps. */
  grown: number;
}

/**
 * Searches for an order of the steps that the model allows. This is the depth-first search of Wing & Gong ("Testing and
 * Verifying Concurrent Objects", 1993) with the memoisation of Lowe ("Testing for linearizability", 2017).
 *
 * The search takes optional steps only where no definite step is possible without them, and as few as possible. After
 * the last definite step it takes none, since they would explain nothing.
 */
export class Search {
  readonly #problem: Problem;
  readonly #isDone: Uint8Array;
  /** All definite steps before this one are done. */
  #base = 0;
  #doneCount = 0;
  readonly #path: Frame[] = [];
  readonly #visited = new Visited();
  /** How many steps were tried. */
  tried = 0;
  /** The last step of the longest order that was found. */
  longest: Link | undefined;
  #longestCount = 0;

  constructor(problem: Problem) {
    this.#problem = problem;
    this.#isDone = new Uint8Array(problem.definite.length);
    const used = new Uint32Array((problem.optional.length + 31) >>> 5);
    this.#visited.add(this.#place(problem.initial), used);
    this.#enter({ state: problem.initial, used, last: undefined }, -1);
  }

  /** The number of memoised places, which account for most of the search's memory. */
  get places(): number {
    return this.#visited.size;
  }

  /** Tries about `limit` more steps. @returns whether the model allows an order; undefined if that is not known yet. */
  advance(limit: number): boolean | undefined {
    const end = this.tried + limit;
    while (this.tried < end) {
      if (this.#doneCount === this.#problem.definite.length) return true;
      const frame = this.#path.at(-1);
      if (frame === undefined) return false;
      this.#advance(frame);
    }
    return undefined;
  }

  #advance(frame: Frame): void {
    const variant = frame.variants[frame.variant];
    if (variant === undefined) {
      if (frame.grown === frame.variants.length) this.#leave(frame);
      else this.#grow(frame);
      return;
    }
    const candidate = frame.candidates[frame.candidate];
    if (candidate === undefined) {
      frame.variant++;
      frame.candidate = 0;
      return;
    }
    frame.candidate++;
    const step = this.#problem.definite[candidate];
    if (step === undefined) return;
    this.tried++;
    const state = this.#problem.next(variant.state, step.kind);
    if (state === -1) return;
    this.#mark(candidate);
    if (this.#visited.add(this.#place(state), variant.used)) {
      const { used, last } = variant;
      this.#enter({ state, used, last: { at: step.at, state, before: last } }, candidate);
    } else this.#unmark(candidate);
  }

  #mark(step: number): void {
    this.#isDone[step] = 1;
    this.#doneCount++;
    while (this.#isDone[this.#base] === 1) this.#base++;
  }

  #unmark(step: number): void {
    this.#isDone[step] = 0;
    this.#doneCount--;
    if (step < this.#base) this.#base = step;
  }

  /** Adds a level to the path, after the definite step `done`. */
  #enter(variant: Variant, done: number): void {
    const { definite } = this.#problem;
    const candidates: number[] = [];
    let horizon = Number.POSITIVE_INFINITY;
    // A step that was called after another has returned comes after it. The steps are sorted by call, so the first such
    // step ends the list of candidates.
    for (let at = this.#base; at < definite.length; at++) {
      const step = definite[at];
      if (step === undefined || step.call > horizon) break;
      if (this.#isDone[at] === 1) continue;
      candidates.push(at);
      if (step.return < horizon) horizon = step.return;
    }
    candidates.sort((one, other) => (definite[one]?.return ?? 0) - (definite[other]?.return ?? 0));
    this.#path.push({ done, candidates, horizon, variants: [variant], variant: 0, candidate: 0, grown: 0 });
    if (this.#doneCount > this.#longestCount) {
      this.#longestCount = this.#doneCount;
      this.longest = variant.last;
    }
  }

  /** Backtracks: removes the last level from the path, since no order continues from there. */
  #leave({ done }: Frame): void {
    this.#path.pop();
    if (done !== -1) this.#unmark(done);
  }

  /** Extends the next variant by each optional step, so that variants with fewer of them are tried first. */
  #grow(frame: Frame): void {
    const variant = frame.variants[frame.grown++];
    if (variant === undefined) return;
    const { optional, earlier, next } = this.#problem;
    for (let at = 0; at < optional.length; at++) {
      const step = optional[at];
      if (step === undefined || step.call > frame.horizon) break;
      const before = earlier[at] ?? -1;
      if (hasStep(variant.used, at) || (before !== -1 && !hasStep(variant.used, before))) continue;
      this.tried++;
      const state = next(variant.state, step.kind);
      if (state === -1 || state === variant.state) continue;
      const used = withStep(variant.used, at);
      if (!this.#visited.add(this.#place(state), used)) continue;
      frame.variants.push({ state, used, last: { at: step.at, state, before: variant.last } });
    }
  }

  /**
   * The key of a place: the definite steps that are done, and the state. It has one bit for each step after `#base`, up
   * to the last one that is done. Usually there are only a few.
   */
  #place(state: number): string {
    const base = this.#base;
    let place = String.fromCharCode(base & 0xffff, base >>> 16, state & 0xffff, state >>> 16);
    let left = this.#doneCount - base;
    let bits = 0;
    for (let at = base + 1, bit = 0; left > 0; at++, bit++) {
      if (bit === 16) {
        place += String.fromCharCode(bits);
        bits = 0;
        bit = 0;
      }
      if (this.#isDone[at] !== 1) continue;
      bits |= 1 << bit;
      left--;
    }
    return bits === 0 ? place : place + String.fromCharCode(bits);
  }
}
