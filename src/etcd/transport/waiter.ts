import type { Gate } from "./budget.ts";

/** Waits at one gate at a time, and can leave its queue. */
export class Waiter {
  readonly #retry: () => void;
  #gate: Gate | undefined;

  constructor(retry: () => void) {
    this.#retry = () => retry();
  }

  waitAt(gate: Gate): void {
    if (gate !== this.#gate) this.cancel();
    this.#gate = gate;
    gate.wait(this.#retry);
  }

  cancel(): void {
    this.#gate?.cancel(this.#retry);
    this.#gate = undefined;
  }
}
