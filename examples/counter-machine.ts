import type { ApplyContext, StateMachine } from "flotilla";

export type Command = { readonly add: number };

/** A total. Every peer has its own copy and applies the same commands in the same order, so all copies are equal. */
export default class Counter implements StateMachine<Command, number, "total", number> {
  readonly version = 1;
  #total = 0;

  /** Applies a committed command. `propose` resolves with what this returns, or rejects with what it throws. */
  apply({ add }: Command, _context: ApplyContext): number {
    // Check before you change anything: an error does not undo earlier changes.
    if (!Number.isSafeInteger(add)) throw new RangeError(`expected a whole number, got ${add}`);
    this.#total += add;
    return this.#total;
  }

  /** Answers a query. It must not change the state. */
  query(): number {
    return this.#total;
  }

  /** Returns the whole state as bytes. The peer saves them, and can then delete older log entries. */
  snapshot(): Uint8Array {
    return new TextEncoder().encode(String(this.#total));
  }

  /** Replaces the state with a snapshot's. The bytes are the same, but may be chunked differently. */
  restore(chunks: Iterable<Uint8Array>): void {
    this.#total = Number(new TextDecoder().decode(Buffer.concat([...chunks])));
  }
}
