import type { Random } from "../../../../src/base/random.ts";
import {
  deleteObject,
  emit,
  objectOf,
  schedule,
  unschedule,
} from "../../../../src/services/object/methods/in-methods.ts";
import { randomClass } from "../random-class.ts";

// Random transactions as data, a class that runs them, and a model that runs them on plain instances.

export const IDS = ["a", "b", "c", "d"];
/** All timers are due at multiples of this, their retries included. */
const TICK_MS = 1_000;

export type Step =
  | { op: "change"; seed: number }
  | { op: "count" | "throw" | "show" }
  | { op: "emit"; event: number }
  | { op: "call"; id: string; steps: Step[]; catches: boolean }
  | { op: "delete"; id: string }
  | { op: "cancel"; id: string; key: string }
  | { op: "schedule"; id: string; key: string; ms: number; repeats: boolean; keepNext: boolean; steps: Step[] };

class Planned extends Error {}

/** @param isTimer timers make no random changes: see `FROZEN` in the test, which only a caller can observe. */
export function drawSteps(random: Random, depth = 0, isTimer = false): Step[] {
  const below = (limit: number) => Math.floor(random() * limit);
  return Array.from({ length: 1 + below(4) }, (): Step => {
    const [id, key, chance] = [IDS[below(IDS.length)] as string, `k${below(2)}`, below(100)];
    if (chance < 36 && depth < 3)
      return { op: "call", id, steps: drawSteps(random, depth + 1, isTimer), catches: below(5) > 0 };
    if (chance < 44 && depth < 3) {
      const steps = drawSteps(random, depth + 1, true);
      const [ms, kind] = [TICK_MS * (1 + below(2)), below(8)];
      return { op: "schedule", id, key, ms, repeats: kind < 4, keepNext: kind < 3, steps };
    }
    if (chance < 74) return isTimer ? { op: "count" } : { op: "change", seed: below(2 ** 30) };
    if (chance < 82) return { op: "throw" };
    if (chance < 86) return { op: "delete", id };
    if (chance < 89) return { op: "cancel", id, key };
    return chance < 95 ? { op: "emit", event: below(1_000) } : { op: "show" };
  });
}

type Plain = InstanceType<ReturnType<typeof randomClass>>;

/** Always changes the instance. A random change that meets a frozen object stays half done. */
function change(instance: Plain, seed: number | undefined): string {
  instance.tickets++;
  try {
    return seed === undefined ? "" : instance.change(seed, false).seen;
  } catch (error) {
    if (!(error instanceof TypeError)) throw error;
    return "refused";
  }
}

function attempt(call: () => string, catches: boolean): string {
  try {
    return call();
  } catch (error) {
    if (catches && error instanceof Planned) return "caught";
    throw error;
  }
}

export function cellClass(seed: number) {
  return class Cell extends randomClass(seed, 0) {
    run(steps: Step[]): string {
      const run = (step: Step): unknown => {
        switch (step.op) {
          case "change":
            return change(this, step.seed);
          case "count":
            return change(this, undefined);
          case "show":
            return this.show();
          case "throw":
            throw new Planned("as planned");
          case "emit":
            return emit(step.event);
          case "call":
            return attempt(() => objectOf(Cell, step.id).run(step.steps), step.catches);
          case "delete":
            return deleteObject(objectOf(Cell, step.id));
          case "cancel":
            return unschedule(objectOf(Cell, step.id), step.key);
          case "schedule": {
            const when = {
              key: step.key,
              skipMissed: true,
              keepNext: step.keepNext,
              [step.repeats ? "every" : "in"]: step.ms,
            };
            return void schedule(objectOf(Cell, step.id), "run", when, step.steps);
          }
        }
      };
      return `(${steps.map(run).join()})`;
    }
  };
}

interface Timer {
  readonly id: string;
  readonly key: string;
  readonly at: number;
  readonly due: number | null;
  readonly everyMs: number | undefined;
  readonly failures: number;
  readonly steps: Step[];
}

/** Immutable, so that an undo is an assignment. */
interface State {
  /** For each object that exists, the changes since its creation. */
  readonly objects: Readonly<Record<string, readonly (number | undefined)[] | undefined>>;
  /** In the order in which they were set. */
  readonly timers: readonly Timer[];
  readonly events: readonly number[];
  /** The objects that were changed, emitted or scheduled for. */
  readonly written: readonly string[];
  /** The running methods that delete their object when they return. */
  readonly deleting: readonly Frame[];
  /** The running methods whose object a callback has changed. */
  readonly calledBack: readonly Frame[];
}

interface Frame {
  readonly id: string;
  hasFailed: boolean;
}

export class Model {
  state: State = { objects: {}, timers: [], events: [], written: [], deleting: [], calledBack: [] };
  now = 0;
  readonly #Plain: new () => Plain;
  readonly #frames: Frame[] = [];

  constructor(seed: number) {
    this.#Plain = randomClass(seed, 0);
  }

  instance(id: string): Plain {
    const instance = new this.#Plain();
    for (const seed of this.state.objects[id] ?? []) change(instance, seed);
    return instance;
  }

  /** @returns the result of a call, or "caught". */
  call(id: string, steps: Step[]): string {
    return attempt(() => this.#call(id, steps), true);
  }

  /** Advances the time, and runs the timers that are due. */
  tick(): void {
    this.now += TICK_MS;
    for (;;) {
      const before = this.state;
      const timer = before.timers.find(({ due }) => due !== null && due <= this.now);
      if (timer === undefined) return;
      const { id, key, everyMs, steps } = timer;
      const at = everyMs === undefined ? 0 : this.now + everyMs - ((this.now - timer.at) % everyMs);
      this.#setTimer(id, key, everyMs === undefined ? undefined : { ...timer, at, due: at, failures: 0 });
      if (this.call(id, steps) !== "caught") continue;
      this.state = before;
      const failures = timer.failures + 1;
      const due = failures < 10 ? this.now + TICK_MS * 2 ** timer.failures : null;
      this.#setTimer(id, key, { ...timer, failures, due });
    }
  }

  #call(id: string, steps: Step[]): string {
    const before = this.state;
    const outer = this.#frames.find((frame) => frame.id === id);
    const frame = { id, hasFailed: false };
    const changes = before.objects[id];
    if (changes === undefined) this.#setObject(id, []);
    this.#frames.push(frame);
    try {
      const result = `(${steps.map((step) => this.#step(id, step)).join()})`;
      if (frame.hasFailed) throw new Planned("as planned");
      const { objects, written, calledBack, deleting } = this.state;
      if (changes === undefined && !written.slice(before.written.length).includes(id)) this.#setObject(id, undefined);
      if (outer !== undefined && objects[id] !== changes) this.#set({ calledBack: [...calledBack, outer] });
      if (deleting.includes(frame)) this.#delete(id);
      return result;
    } catch (error) {
      if (outer !== undefined && this.state.objects[id] !== changes) outer.hasFailed = true;
      for (const running of this.state.calledBack.slice(before.calledBack.length)) running.hasFailed = true;
      this.state = before;
      throw error;
    } finally {
      this.#frames.pop();
    }
  }

  #step(id: string, step: Step): unknown {
    const { objects, events, written, deleting } = this.state;
    switch (step.op) {
      case "change":
      case "count": {
        const seed = step.op === "change" ? step.seed : undefined;
        const seen = seed === undefined ? "" : change(this.instance(id), seed);
        this.#setObject(id, [...(objects[id] ?? []), seed]);
        this.#set({ written: [...written, id] });
        return seen;
      }
      case "show":
        return this.instance(id).show();
      case "throw":
        throw new Planned("as planned");
      case "emit":
        return this.#set({ events: [...events, step.event], written: [...written, id] });
      case "call":
        return attempt(() => this.#call(step.id, step.steps), step.catches);
      case "delete": {
        const running = this.#frames.find((frame) => frame.id === step.id);
        return running === undefined ? this.#delete(step.id) : this.#set({ deleting: [...deleting, running] });
      }
      case "cancel":
        return this.#setTimer(step.id, step.key, undefined);
      case "schedule": {
        const { key, ms, steps } = step;
        const at = this.now + ms;
        const everyMs = step.repeats ? ms : undefined;
        this.#set({ written: [...written, step.id] });
        const { timers } = this.state;
        const before = timers.find((timer) => timer.id === step.id && timer.key === key);
        if (step.keepNext && before?.everyMs === ms) {
          if (before.due === null)
            return this.#setTimer(step.id, key, { ...before, steps, due: this.now, failures: 0 });
          return this.#set({ timers: timers.map((timer) => (timer === before ? { ...before, steps } : timer)) });
        }
        return this.#setTimer(step.id, key, { id: step.id, key, at, due: at, everyMs, failures: 0, steps });
      }
    }
  }

  #delete(id: string): void {
    this.#setObject(id, undefined);
    this.#set({ timers: this.state.timers.filter((timer) => timer.id !== id) });
  }

  #setTimer(id: string, key: string, timer: Timer | undefined): void {
    const others = this.state.timers.filter((other) => other.id !== id || other.key !== key);
    this.#set({ timers: timer === undefined ? others : [...others, timer] });
  }

  #setObject(id: string, changes: State["objects"][string]): void {
    this.#set({ objects: { ...this.state.objects, [id]: changes } });
  }

  #set(part: Partial<State>): void {
    this.state = { ...this.state, ...part };
  }
}
