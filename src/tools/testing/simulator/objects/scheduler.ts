import type { Clock } from "../../../../base/time/clock.ts";
import { nextIteration, queueMicrotask } from "../../../../timers.ts";
import { Draw } from "../draw.ts";
import { BEGIN_MS } from "../sim-clock.ts";
import type { World } from "../world.ts";

/**
 * Runs promise-based code in a world. After an event that has settled a promise, all microtasks run before the next event
 * does, so virtual time stands still meanwhile and the run stays deterministic.
 */
export class Scheduler {
  readonly world: World;
  readonly draw: Draw;
  #isAwake = false;
  #failure: unknown;

  constructor(world: World) {
    this.world = world;
    this.draw = new Draw(world.plan.seed, "apps");
  }

  /** The wall clock of all apps, in milliseconds since 1970. */
  readonly wallNow = (): number => Math.floor(BEGIN_MS + this.world.queue.now);

  /** Adds an event. It must call `wake` if it settles a promise. */
  after(ms: number, task: () => void): void {
    const { queue } = this.world;
    queue.add(queue.now + ms, task);
  }

  /** The clock of a process. @param deliver runs a timer that is due, or not if the process is dead. It must call `wake`. */
  clock(deliver: (event: () => void) => void): Clock {
    const after = (ms: number, task: () => void) => {
      let isCancelled = false;
      // The timer may be cancelled while a frozen process defers it.
      this.after(ms, () => isCancelled || deliver(() => isCancelled || task()));
      return () => {
        isCancelled = true;
      };
    };
    return {
      now: () => this.world.queue.now,
      wall: this.wallNow,
      after: (ms, task) => after(Math.max(1, Math.ceil(ms)), task),
      immediate: (task) => void after(this.draw.skewed([0.01, 2]), task),
      microtask: queueMicrotask,
    };
  }

  /** Lets the microtasks run after the current event. */
  wake(): void {
    this.#isAwake = true;
  }

  /** Ends the run with this error. Throwing it is not enough: the code under test catches errors. */
  report(failure: unknown): void {
    this.#failure ??= failure;
    this.wake();
  }

  /** Runs a check, and reports what it throws. */
  check(check: () => void): void {
    try {
      check();
    } catch (failure) {
      this.report(failure);
    }
  }

  /** Like `World.run`. */
  async run(until: number, isDone?: () => boolean): Promise<void> {
    for (;;) {
      if (!this.#isAwake) this.world.run(until, () => this.#isAwake || isDone?.() === true);
      if (!this.#isAwake) return;
      await nextIteration();
      this.#isAwake = false;
      if (this.#failure !== undefined) throw this.#failure;
      if (isDone?.()) return;
    }
  }
}
