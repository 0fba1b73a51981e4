import type { StateMachine } from "flotilla";
import type { Workload } from "flotilla/testing";

export type Command =
  { readonly op: "open"; readonly title: string } | { readonly op: "close"; readonly number: number };
export type Query = { readonly number: number };

/** Tickets, numbered from 1 in the order in which they are opened. It has a bug: it may issue a number twice. */
export default class Tickets implements StateMachine<Command, number, Query, string | undefined> {
  readonly version = 1;
  #titles = new Map<number, string>();
  #lastNumber = 0;

  apply(command: Command): number {
    if (command.op === "close") return this.#titles.delete(command.number) ? 1 : 0;
    this.#lastNumber++;
    this.#titles.set(this.#lastNumber, command.title);
    return this.#lastNumber;
  }

  query({ number }: Query): string | undefined {
    return this.#titles.get(number);
  }

  snapshot(): Uint8Array {
    return new TextEncoder().encode(JSON.stringify([...this.#titles]));
  }

  restore(chunks: Iterable<Uint8Array>): void {
    const text = new TextDecoder().decode(Buffer.concat([...chunks]));
    this.#titles = new Map(JSON.parse(text) as [number, string][]);
    this.#lastNumber = Math.max(0, ...this.#titles.keys());
  }
}

/** What the clients of a simulation do. All randomness must come from `random`, so that a seed can be replayed. */
export const simulation: Workload = {
  command(random, count): Command {
    if (random() < 0.5) return { op: "open", title: `ticket ${count}` };
    // Closes one of the latest tickets. About half of the `count` commands so far have opened one.
    return { op: "close", number: Math.max(1, Math.ceil(count / 2) - Math.floor(random() * 4)) };
  },
  query: (random): Query => ({ number: 1 + Math.floor(random() * 100) }),
};
