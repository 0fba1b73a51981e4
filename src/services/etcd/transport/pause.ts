import type { Waitable } from "./budget.ts";

/** Holds back all traffic at the port of a paused peer. */
export class Pause implements Waitable {
  /** The deferred actions, in order; undefined while not paused. */
  #waiting: Set<() => void> | undefined;

  get isOn(): boolean {
    return this.#waiting !== undefined;
  }

  begin(): void {
    this.#waiting ??= new Set();
  }

  /** Ends the pause, and runs the deferred actions. */
  end(): void {
    const waiting = this.#waiting ?? [];
    this.#waiting = undefined;
    for (const act of waiting) act();
  }

  /** Ends the pause, and discards the deferred actions. */
  drop(): void {
    this.#waiting = undefined;
  }

  /** Defers an action until the pause ends. Call it only while paused. */
  defer(act: () => void): void {
    this.wait(() => act());
  }

  wait(retry: () => void): void {
    this.#waiting?.add(retry);
  }

  cancel(retry: () => void): void {
    this.#waiting?.delete(retry);
  }

  /** Resolves when not paused. */
  async over(): Promise<void> {
    while (this.#waiting !== undefined) await new Promise<void>((resolve) => this.defer(resolve));
  }
}
