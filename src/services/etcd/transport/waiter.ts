import type { Waitable } from "./budget.ts";

/** Waits at one gate at a time, and can leave its queue. */
export class Waiter {
  readonly #retry: () => void;
  #gate: Waitable | undefined;

  constructor(retry: () => void) {
    this.#retry = () => retry();
  }

  waitAt(gate: Waitable): void {
    if (gate !== this.#gate) this.cancel();
    this.#gate = gate;
    gate.wait(this.#retry);
  }

  cancel(): void {
    this.#gate?.cancel(this.#retry);
    this.#gate = undefined;
  }
}
