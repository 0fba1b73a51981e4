import { setImmediate } from "node:timers/promises";
import type { Clock } from "../../../src/base/time/clock.ts";

interface Task {
  readonly at: number;
  readonly run: () => void;
}

/** Runs tasks in the order of their times, without waiting for these. */
export class VirtualTime {
  #now = 0;
  readonly #tasks: Task[] = [];

  get now(): number {
    return this.#now;
  }

  /** Lets time pass within a task, as slow code does. */
  spend(ms: number): void {
    this.#now += ms;
  }

  /** Runs a task after some milliseconds. Tasks of the same time run in the order in which they were added. */
  after(ms: number, run: () => void): void {
    const at = this.#now + Math.max(0, ms);
    let place = this.#tasks.length;
    while (place > 0 && (this.#tasks[place - 1]?.at ?? 0) > at) place--;
    this.#tasks.splice(place, 0, { at, run });
  }

  /** Lets time pass until something holds. @throws Error if that takes longer than a limit of virtual time. */
  async until(holds: () => boolean, limitMs: number, what: string): Promise<void> {
    const end = this.#now + limitMs;
    while (!holds()) {
      const task = this.#tasks.shift();
      if (task === undefined || task.at > end) throw new Error(`${what}: not within ${limitMs} ms`);
      this.#now = Math.max(this.#now, task.at);
      task.run();
      // Everything that follows from the task happens before the next one.
      await setImmediate();
    }
  }

  /** Lets time pass until a promise has settled. */
  async settled<Value>(promise: Promise<Value>, limitMs = 60_000): Promise<Value> {
    let isSettled = false;
    const settle = () => {
      isSettled = true;
    };
    promise.then(settle, settle);
    await this.until(() => isSettled, limitMs, "an answer");
    return promise;
  }

  async pass(ms: number): Promise<void> {
    let isOver = false;
    this.after(ms, () => {
      isOver = true;
    });
    await this.until(() => isOver, ms, "time");
  }

  /** The clock of one host. @param ahead by how much its wall clock is wrong, in milliseconds. */
  clock(ahead = 0): Clock {
    return {
      now: () => this.#now,
      wall: () => Date.UTC(2030, 0) + this.#now + ahead,
      after: (ms, task) => {
        let isCancelled = false;
        this.after(ms, () => isCancelled || task());
        return () => {
          isCancelled = true;
        };
      },
      immediate: (task) => this.after(0, task),
      microtask: queueMicrotask,
    };
  }
}
