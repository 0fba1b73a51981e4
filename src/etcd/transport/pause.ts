import type { Gate } from "./budget.ts";

/** Holds back what comes and goes at the port of a paused peer. */
export class Pause implements Gate {
  /** What waits for the end of the pause, in order; undefined while there is none. */
  #waiting: Set<() => void> | undefined;

  get isOn(): boolean {
    return this.#waiting !== undefined;
  }

  begin(): void {
    this.#waiting ??= new Set();
  }

  /** Does everything that has waited. */
  end(): void {
    const waiting = this.#waiting ?? [];
    this.#waiting = undefined;
    for (const act of waiting) act();
  }

  /** Ends the pause, and does nothing of what has waited. */
  drop(): void {
    this.#waiting = undefined;
  }

  /** Does something at the end of the pause. Only while there is one. */
  defer(act: () => void): void {
    this.wait(() => act());
  }

  wait(retry: () => void): void {
    this.#waiting?.add(retry);
  }

  cancel(retry: () => void): void {
    this.#waiting?.delete(retry);
  }

  /** Resolves when there is no pause. */
  async over(): Promise<void> {
    while (this.#waiting !== undefined) await new Promise<void>((resolve) => this.defer(resolve));
  }
}
