import type { ApplyContext } from "flotilla";

/** The next release of counter-machine.ts. It also counts the additions from now on. */
export default class Counter {
  readonly version = 2;
  readonly appliesSince = 1; // it can still apply the commands of version 1
  #state = { total: 0, additions: 0 };

  apply({ add }: { add: number }, { version }: ApplyContext): number {
    if (!Number.isSafeInteger(add)) throw new RangeError(`expected a whole number, got ${add}`);
    this.#state.total += add;
    if (version >= 2) this.#state.additions++;
    return this.#state.total;
  }

  query(_query: "total") {
    return this.#state;
  }

  snapshot(): Uint8Array {
    return Buffer.from(JSON.stringify(this.#state));
  }

  restore(chunks: Iterable<Uint8Array>): void {
    const stored = JSON.parse(Buffer.concat([...chunks]).toString());
    // Version 1 has stored only the total.
    this.#state = typeof stored === "number" ? { total: stored, additions: 0 } : stored;
  }
}
