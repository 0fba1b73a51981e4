import type { html } from "hono/html";
import type { Target } from "../http/params.ts";

/** How an action ends: with a redirect, or with a result that does not belong in a URL. */
export type Outcome =
  | { readonly next?: Target; readonly count?: number }
  | { readonly title: string; readonly result: ReturnType<typeof html> };

/** An action that this process has begun. */
export interface Run {
  readonly name: string;
  readonly back: Target;
  readonly outcome: Promise<Outcome>;
  state: "running" | "done" | "failed";
  progress: string;
}

/** Beyond this many, the oldest runs that have ended are forgotten. Their idempotency keys still hold. */
const MAX_RUNS = 200;

/** The latest runs, by their idempotency keys. */
export class Runs {
  readonly #runs = new Map<string, Run>();

  get(key: string): Run | undefined {
    return this.#runs.get(key);
  }

  unfinished(): [key: string, run: Run][] {
    return [...this.#runs].filter(([, run]) => run.state === "running");
  }

  /** Begins a run, unless one with this key is running or has succeeded. */
  once(
    key: string,
    about: Pick<Run, "name" | "back">,
    execute: (report: (progress: string) => void) => Promise<Outcome>,
  ): Run {
    const earlier = this.#runs.get(key);
    if (earlier !== undefined && earlier.state !== "failed") return earlier;
    const update = (change: Partial<Run>): void => void Object.assign(run, change);
    const outcome = Promise.resolve().then(() => execute((progress) => update({ progress })));
    const run: Run = { ...about, outcome, state: "running", progress: "Starting." };
    outcome.then(
      () => update({ state: "done" }),
      () => update({ state: "failed" }),
    );
    for (const [old, { state }] of this.#runs)
      if (this.#runs.size >= MAX_RUNS && state !== "running") this.#runs.delete(old);
    this.#runs.set(key, run);
    return run;
  }
}
