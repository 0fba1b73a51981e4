import { Misuse } from "../../../../encoding/values/refusal.ts";

const CLOSED =
  "the state of a replicated object is changed by its methods alone: " +
  "not by one that is listed in `reads`, and not after the method has returned";

/** A part of the state whose changes can be undone. It identifies each mutable item by a number. */
export interface Undoable {
  /** Restores the item with this number to its previous value. */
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
 * The undo log of the current call, used if the call throws. All fields and collections of an object share one
 * instance.
 */
export class Changes {
  /** The number of the last call. */
  last = 0;
  #isOpen = false;
  #latest: Change | undefined;
  /** See `whenKept`. */
  #cleanup: (() => void)[] = [];

  /**
   * The number of the current call.
   * @throws TypeError if no call that may change the state is running.
   */
  get call(): number {
    if (!this.#isOpen) throw new Misuse(CLOSED);
    return this.last;
  }

  /** Begins a call: from now on the state may be changed. */
  begin(): void {
    this.last++;
    this.#isOpen = true;
  }

  /**
   * Records an item's value before it changes.
   * @throws TypeError as `call` does.
   */
  add(part: Undoable, number: number, before: unknown): void {
    if (!this.#isOpen) throw new Misuse(CLOSED);
    this.#latest = { part, number, before, earlier: this.#latest };
  }

  /** Schedules a cleanup for when the changes are kept. It is dropped if they are undone. */
  whenKept(cleanup: () => void): void {
    this.#cleanup.push(cleanup);
  }

  /** Ends the call, and keeps its changes. */
  keep(): void {
    this.#isOpen = false;
    this.#latest = undefined;
    if (this.#cleanup.length === 0) return;
    for (const cleanup of this.#cleanup) cleanup();
    this.#cleanup = [];
  }

  /** Ends the call and undoes all of its changes, in reverse order. */
  undo(): void {
    this.#isOpen = false;
    for (let change = this.#latest; change !== undefined; change = change.earlier) {
      change.part.putBack(change.number, change.before);
    }
    this.#latest = undefined;
    this.#cleanup = [];
  }
}
