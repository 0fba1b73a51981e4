import type { Test } from "../../../../src/tools/lab/grader/sandbox.ts";
import { tryScript } from "../../../../src/tools/lab/grader/trial.ts";
import type { SolutionClass } from "../../../../src/tools/testing/lab-solution.ts";

/** Evaluates a solution. */
export type Load = () => SolutionClass;

export async function play(script: Test, load: Load, seed: number) {
  const { failure, sandbox } = await tryScript(script, seed, (one) => one.run(load(), async () => load()));
  return { failure, hasVerdict: sandbox.spoiltBy === undefined, events: sandbox.events, attempt: sandbox.attempt };
}
