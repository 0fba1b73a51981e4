import type { Totals } from "../../testing/lab-helpers.ts";
import type { SolutionClass } from "../../testing/lab-solution.ts";
import type { Failure } from "./failure.ts";
import type { ServiceClasses } from "./kv/servers.ts";
import { type Actor, Sandbox, type Test } from "./sandbox.ts";

/** How often a script is played before it is left without a verdict. */
const ATTEMPTS = 6;

/**
 * Runs a new sandbox on the solution, such as `(sandbox) => sandbox.run(Class)`.
 * @param reusesLoad whether the test's previous load of the solution will do, with whatever its modules remember.
 * @param prepare is called before the run, and returns the class of the peers. Default: the student's Raft.
 */
export type Play = (
  sandbox: Sandbox,
  reusesLoad?: boolean,
  prepare?: (loaded: Loaded) => SolutionClass,
) => Promise<Failure | undefined>;

/** The classes of the student's files. At least one file is given. */
export interface Loaded {
  readonly Raft?: SolutionClass | undefined;
  readonly service?: ServiceClasses | undefined;
  /** Evaluates the service afresh for one server or clerk. */
  readonly reloadService?: ((actor: Actor) => Promise<ServiceClasses | undefined>) | undefined;
}

/** The run that decides a test. A test may take many, and this one is shown. */
export interface Trial {
  readonly sandbox: Sandbox;
  readonly failure: Failure | undefined;
  /** The figures for the table, unless the sandbox's events give them. */
  readonly totals?: (Totals & { readonly seconds?: number }) | undefined;
}

/** Plays a script, and again with other timing for as long as a legal move spoils it. */
export async function tryScript(script: Test, seed: number, play: Play): Promise<Trial> {
  for (let attempt = 0; ; attempt++) {
    const sandbox = new Sandbox(script, seed, attempt);
    const failure = await play(sandbox);
    if (failure !== undefined || sandbox.spoiltBy === undefined || attempt === ATTEMPTS - 1)
      return { sandbox, failure };
  }
}
