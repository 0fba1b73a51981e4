import { readFileSync } from "node:fs";
import { transformSync } from "esbuild";
import { expect } from "vitest";
import type { Test } from "../../../src/testing/grader/sandbox.ts";
import type { SolutionClass } from "../../../src/testing/grader/solution.ts";
import { tryScript } from "../../../src/testing/grader/trial.ts";
import type { Edit } from "./fixtures/mutants.ts";

const PLAIN = readFileSync(new URL("fixtures/plain.ts", import.meta.url), "utf8");

/** Evaluates a solution. */
export type Load = () => SolutionClass;

export async function play(script: Test, load: Load, seed: number) {
  const { failure, sandbox } = await tryScript(script, seed, (one) => one.run(load(), async () => load()));
  return { failure, hasVerdict: sandbox.spoiltBy === undefined, events: sandbox.events, attempt: sandbox.attempt };
}

/** plain.ts with these changes. */
export function edited(edits: readonly Edit[]): Load {
  let text = PLAIN;
  for (const [from, to] of edits) {
    expect(text.split(from), from).toHaveLength(2);
    text = text.replace(from, to);
  }
  const { code } = transformSync(text, { loader: "ts", format: "iife", globalName: "solution" });
  return new Function(`${code}; return solution.default;`) as Load;
}
