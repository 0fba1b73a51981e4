/** A total. Every peer has its own copy and applies the same commands in the same order, so all copies are equal. */
export default class Counter {
  static module = import.meta.url; // each peer's thread loads it
  readonly version = 1;
  state = { total: 0 };

  /** Applies a committed command. `propose` resolves with what this returns, or rejects with what it throws. */
  apply({ add }: { add: number }): number {
    // Check before you change anything: an error does not undo earlier changes.
    if (!Number.isSafeInteger(add)) throw new RangeError(`expected a whole number, got ${add}`);
    this.state.total += add;
    return this.state.total;
  }

  /** Answers a query. It must not change the state. */
  query(_query: "total"): number {
    return this.state.total;
  }
}
