import { AsyncResource } from "node:async_hooks";
import { invalidOption } from "../../../base/options/invalid-option.ts";
import { hashSeed, seededRandom } from "../../../base/random.ts";
import { currentHost, hosts } from "../globals/host.ts";
import { installGlobals } from "../globals/install.ts";
import { holdVirtualTime } from "../globals/readings.ts";
import type { VirtualTime } from "./virtual-time.ts";

/** The resolution of `performance.now`. With a power of two, a sleep of 100 ms measures exactly 100. */
const TICKS_PER_MS = 1_024;

/** The timers that are due at one time, in the order in which they were set. */
interface TimerList {
  readonly tasks: Set<() => void>;
  cancel(): void;
}

/** Implements `clock.run` of a simulated cluster. Each call is a host of the virtual globals. */
export class ClockRuns {
  readonly #time: VirtualTime;
  readonly #seed: number;
  readonly #check: () => void;
  readonly #lists = new Map<number, TimerList>();
  readonly #now = () => Math.round(this.#time.now * TICKS_PER_MS) / TICKS_PER_MS;
  #runs = 0;

  /** @param check throws if the cluster has stopped or failed. */
  constructor(time: VirtualTime, seed: number, check: () => void) {
    this.#time = time;
    this.#seed = seed;
    this.#check = check;
  }

  async run<Result>(code: () => Result): Promise<Awaited<Result>> {
    if (typeof code !== "function") throw invalidOption("code", "a function, such as async () => { ... }", code);
    this.#check();
    installGlobals();
    const release = holdVirtualTime();
    const timers = new Set<() => void>();
    let fail: (error: unknown) => void;
    const host = {
      random: seededRandom(hashSeed(this.#seed, "run", this.#runs++)),
      now: this.#now,
      wallOffsetMs: () => this.#time.wallOffsetMs,
      allowsIo: true,
      hasEnded: false,
      outer: currentHost(),
      after: (ms: number, task: () => void) => {
        if (host.hasEnded) return () => {};
        // As in Node.js, a timer keeps the context of every AsyncLocalStorage.
        const context = new AsyncResource("flotilla.timer");
        const cancel = this.#after(ms, () => {
          timers.delete(cancel);
          try {
            this.#check();
            context.runInAsyncScope(() => hosts.run(host, task));
          } catch (error) {
            fail(error);
          }
        });
        timers.add(cancel);
        return () => void (timers.delete(cancel) && cancel());
      },
    };
    try {
      return await new Promise<Awaited<Result>>((resolve, reject) => {
        fail = reject;
        hosts.run(host, () => Promise.resolve(code())).then(resolve, reject);
      });
    } finally {
      host.hasEnded = true;
      for (const cancel of timers) cancel();
      release();
    }
  }

  /** Runs a task once the timers that are due now have fired. */
  afterDueTimers(task: () => void): void {
    if (this.#lists.has(this.#now())) this.#after(0, task);
    else task();
  }

  /** The simulation orders simultaneous events at random, so timers that are due together share one. */
  #after(ms: number, task: () => void): () => void {
    const at = this.#now() + ms;
    const remove = (one: () => void) => {
      list.tasks.delete(one);
      if (list.tasks.size > 0) return;
      list.cancel();
      this.#lists.delete(at);
    };
    // Promises run between two timers.
    const fireFirst = () => {
      const [first] = list.tasks;
      if (first === undefined) return;
      remove(first);
      if (list.tasks.size > 0) list.cancel = this.#time.setUserTimer(0, fireFirst);
      first();
    };
    const list: TimerList = this.#lists.get(at) ?? { tasks: new Set(), cancel: this.#time.setUserTimer(ms, fireFirst) };
    this.#lists.set(at, list);
    list.tasks.add(task);
    return () => remove(task);
  }
}
