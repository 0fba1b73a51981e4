import { inspect } from "node:util";
import { decode, pack } from "../../../machine/codec/codec.ts";
import type { StateMachine } from "../../../machine/state-machine.ts";

/** A command of a {@link CounterMachine}. */
export type CounterCommand = "increment" | "decrement";

/**
 * A counter, as in the lab's tests of the layer between Raft and a service. It reveals a command that is applied twice.
 */
export default class CounterMachine implements StateMachine<CounterCommand, number, undefined, number> {
  #value = 0;

  /** Returns the new value. */
  apply(command: CounterCommand): number {
    if (command !== "increment" && command !== "decrement") {
      throw new Error(`expected increment or decrement, got ${inspect(command)}`);
    }
    this.#value += command === "increment" ? 1 : -1;
    return this.#value;
  }

  query(): number {
    return this.#value;
  }

  snapshot(): Uint8Array {
    return pack(this.#value);
  }

  restore(chunks: Iterable<Uint8Array>): void {
    this.#value = decode(Buffer.concat([...chunks])) as number;
  }
}
