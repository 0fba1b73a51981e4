import { Misuse } from "./misuse.ts";

const CLOSED =
  "the state of a replicated object is changed by its methods alone: " +
  "not by one that is listed in `reads`, and not after the method has returned";

/** A part of the state whose changes can be taken back. It has a number for each thing in it that may change. */
export interface Undoable {
  /** Makes the thing with this number what it was before. */
  putBack(number: number, before: unknown): void;
}

interface Change {
  readonly part: Undoable;
  readonly number: number;
  readonly before: unknown;
  /** The change that was made before this one. */
  readonly earlier: Change | undefined;
}

/**
 * The changes that the present call has made to the state, so that they can be taken back if it throws. All fields and collections
 * of an object share one instance.
 */
export class Changes {
  /** The number of the last call. */
  last = 0;
  #isOpen = false;
  #latest: Change | undefined;
  /** See `whenKept`. */
  #tidy: (() => void)[] = [];

  /** The number of the present call. @throws TypeError if there is none that may change the state. */
  get call(): number {
    if (!this.#isOpen) throw new Misuse(CLOSED);
    return this.last;
  }

  /** Begins a call: from now on the state may be changed. */
  begin(): void {
    this.last++;
    this.#isOpen = true;
  }

  /** Notes what a thing is before it changes. @throws TypeError as `call` does. */
  add(part: Undoable, number: number, before: unknown): void {
    if (!this.#isOpen) throw new Misuse(CLOSED);
    this.#latest = { part, number, before, earlier: this.#latest };
  }

  /** Has something tidied up when the changes are kept. If they are taken back, it never is. */
  whenKept(tidy: () => void): void {
    this.#tidy.push(tidy);
  }

  /** Ends the call, and keeps its changes. */
  keep(): void {
    this.#isOpen = false;
    this.#latest = undefined;
    if (this.#tidy.length === 0) return;
    for (const tidy of this.#tidy) tidy();
    this.#tidy = [];
  }

  /** Ends the call, and takes back all of its changes, the last one first. */
  takeBack(): void {
    this.#isOpen = false;
    for (let change = this.#latest; change !== undefined; change = change.earlier) {
      change.part.putBack(change.number, change.before);
    }
    this.#latest = undefined;
    this.#tidy = [];
  }
}
