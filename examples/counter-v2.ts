/** The next release of counter-machine.ts. It renames the total, and counts the additions from now on. */
export default class Counter {
  static module = import.meta.url;
  readonly version = 2;
  state = { sum: 0, additions: 0 };

  /** The stored state has `total`, and has got the new keys with their initial values. */
  migrate(from: number): void {
    if (from < 2) {
      const { total, ...others } = this.state as Counter["state"] & { total: number };
      this.state = { ...others, sum: total };
    }
  }

  apply({ add }: { add: number }): number {
    if (!Number.isSafeInteger(add)) throw new RangeError(`expected a whole number, got ${add}`);
    this.state.sum += add;
    this.state.additions++;
    return this.state.sum;
  }

  query(_query: "total") {
    return this.state;
  }
}
