import type { Test } from "../../../src/testing/grader/sandbox.ts";
import type { SolutionClass } from "../../../src/testing/grader/solution.ts";
import { tryScript } from "../../../src/testing/grader/trial.ts";

/** Evaluates a solution. */
export type Load = () => SolutionClass;

export async function play(script: Test, load: Load, seed: number) {
  const { failure, sandbox } = await tryScript(script, seed, (one) => one.run(load(), async () => load()));
  return { failure, hasVerdict: sandbox.spoiltBy === undefined, events: sandbox.events, attempt: sandbox.attempt };
}
