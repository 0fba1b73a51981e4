import type { html } from "hono/html";
import { codeOf } from "../http/errors.ts";
import type { Target } from "../http/params.ts";

/** How an action ends: with a redirect, or with a result that does not belong in a URL. The default `notice` is its name. */
export type Outcome =
  | { readonly next?: Target; readonly count?: number; readonly notice?: string }
  | { readonly title: string; readonly result: ReturnType<typeof html> };

/** An action that this process has begun. */
export interface StartedAction {
  readonly name: string;
  readonly back: Target;
  readonly outcome: Promise<Outcome>;
  state: "running" | "done" | "failed";
  progress: string;
}

/** Beyond this many, the oldest runs that have ended are forgotten. Their idempotency keys still hold. */
const MAX_RUNS = 200;
const STARTING = "Starting.";
/** These errors quote no data, and can end a long action before its first report. */
const OUTAGES: readonly unknown[] = ["ERR_TIMEOUT", "ERR_UNKNOWN_OUTCOME", "ERR_STOPPED"];

/**
 * The latest runs, by their idempotency keys. A result or an error may quote an object, which any process can erase. So it
 * goes only to the requests that wait for it, unless the run has reported progress, and the progress page needs it.
 */
export class Runs {
  readonly #runs = new Map<string, StartedAction>();

  get(key: string): StartedAction | undefined {
    return this.#runs.get(key);
  }

  unfinished(): [key: string, run: StartedAction][] {
    return [...this.#runs].filter(([, run]) => run.state === "running");
  }

  /** Forgets the runs that have ended, whose filters may quote erased data. */
  forgetEnded(): void {
    for (const [key, { state }] of this.#runs) if (state !== "running") this.#runs.delete(key);
  }

  /** Begins a run, unless one with this key is running or has succeeded. */
  once(
    key: string,
    about: Pick<StartedAction, "name" | "back">,
    execute: (report: (progress: string) => void) => Promise<Outcome>,
  ): StartedAction {
    const earlier = this.#runs.get(key);
    if (earlier !== undefined && earlier.state !== "failed") return earlier;
    const update = (change: Partial<StartedAction>): void => void Object.assign(run, change);
    const outcome = Promise.resolve().then(() => execute((progress) => update({ progress })));
    const run: StartedAction = { ...about, outcome, state: "running", progress: STARTING };
    const end = (state: StartedAction["state"], mayQuoteData: boolean) => {
      update({ state });
      if (mayQuoteData && run.progress === STARTING) this.#runs.delete(key);
    };
    outcome.then(
      (ended) => end("done", "result" in ended),
      (error) => end("failed", !OUTAGES.includes(codeOf(error))),
    );
    for (const [old, { state }] of this.#runs)
      if (this.#runs.size >= MAX_RUNS && state !== "running") this.#runs.delete(old);
    this.#runs.set(key, run);
    return run;
  }
}
