import type { ApplyContext, Restoration, StateMachine } from "flotilla";
import type { Workload } from "flotilla/testing";

export type Command = { readonly add: number } | { readonly break: boolean };

/** Adds numbers up; with all that a state machine may have. */
export default class Tally implements StateMachine<Command, number, "total" | "calls", unknown> {
  readonly version = 3;
  #total: number;
  #isBroken = false;
  readonly #calls = new Set<string>();

  constructor({ first = 0 }: { readonly first?: number } = {}) {
    this.#total = first;
  }

  apply(command: Command, { index, term, time }: ApplyContext): number {
    if (index < 1 || term < 1 || time < 1) throw new Error("there is no context");
    if ("break" in command) this.#isBroken = command.break;
    else this.#total += command.add;
    return this.#total;
  }

  applyEncoded(bytes: Uint8Array, start: number, end: number, _context: ApplyContext): number | undefined {
    if (end > start && end <= bytes.byteLength) this.#calls.add("applyEncoded");
    return undefined;
  }

  query(query: "total" | "calls"): unknown {
    return query === "total" ? this.#total : [...this.#calls].sort();
  }

  prepareQuery(): Iterator<unknown> {
    this.#calls.add("prepareQuery");
    return [1, 2].values();
  }

  *snapshot(): Generator<Uint8Array> {
    if (this.#isBroken) throw new Error("it is broken");
    yield new TextEncoder().encode(String(this.#total));
  }

  restore(chunks: Iterable<Uint8Array>): void {
    const restoration = this.beginRestore();
    for (const chunk of chunks) restoration.add(chunk);
    restoration.finish();
  }

  beginRestore(): Restoration {
    const decoder = new TextDecoder();
    let text = "";
    return {
      add: (chunk) => {
        text += decoder.decode(chunk, { stream: true });
      },
      finish: () => {
        this.#total = Number(text);
      },
    };
  }
}

export const simulation: Workload = {
  command: (random, count): Command => ({ add: Math.floor(random() * count) }),
  query: () => "total",
  check: (machine) => (Number(machine.query("total")) >= 0 ? undefined : "the total is negative"),
};
