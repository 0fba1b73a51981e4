import { appendFileSync, existsSync, readFileSync } from "node:fs";
import { createRequire } from "node:module";
import { fileURLToPath } from "node:url";
import { parseArgs } from "node:util";
import { buildSync, transformSync } from "esbuild";
import { Failure } from "../../../../../src/tools/lab/grader/failure.ts";
import type { Sandbox } from "../../../../../src/tools/lab/grader/sandbox.ts";
import { type GradedTest, tests } from "../../../../../src/tools/lab/grader/tests.ts";
import type { SolutionClass } from "../../../../../src/tools/testing/lab-solution.ts";
import { HARMLESS, UNDETECTED } from "./harmless.ts";
import { metered, mutantsOf } from "./mutate.ts";

/*
 * Grades every mechanical mutant of a correct solution, up to its first failure. A survivor needs a new check, or a
 * reason in harmless.ts. Exits with code 1 if one has neither, or if a reason is outdated.
 *
 *     node test/tools/lab/grader/mutation/run.ts [--solution plain.ts] [--seed 1]
 *
 * --tests <pattern>  selects tests by name or kind: script, lab or search
 * --only <pattern>   selects mutants by name
 * --journal <file>   records results, and resumes from them. Delete it when a test changes.
 * --harmless         gives the harmless mutants all tests, which takes long. By default they get only the scripts.
 */
const { values: args } = parseArgs({
  options: {
    solution: { type: "string", default: "plain.ts" },
    seed: { type: "string", default: "1" },
    tests: { type: "string", default: "" },
    only: { type: "string", default: "" },
    journal: { type: "string" },
    harmless: { type: "boolean", default: false },
  },
});

/** More calls and iterations in one step are an endless loop. */
const MAX_SPENT = 200_000;

interface Result {
  readonly passed: string[];
  failed?: { readonly name: string; readonly kind: string; readonly message: string };
}

/** Returns what grades a program in this thread. That rejects with the first failure, so a search does not shrink it. */
function graderOf(code: string): (test: GradedTest) => Promise<unknown> {
  const script = transformSync(metered(code), { format: "iife", globalName: "solution" }).code;
  const evaluate = new Function("require", "spend", `"use strict"; ${script}; return solution.default;`);
  async function play(sandbox: Sandbox): Promise<undefined> {
    let spent = 0;
    sandbox.onStep = () => (spent = 0);
    const spend = () => {
      if (++spent > MAX_SPENT) throw sandbox.fail(new Failure("The solution is in an endless loop."));
    };
    const load = (): SolutionClass => sandbox.load(() => evaluate(createRequire(import.meta.url), spend));
    const failure = await sandbox.run(load(), async () => load());
    if (failure !== undefined) throw failure;
  }
  return (test) => test.grade(Number(args.seed), play);
}

/** The selected tests, cheapest first. @throws Failure if the solution itself fails one. */
async function testsByCost(code: string): Promise<GradedTest[]> {
  const grade = graderOf(code);
  const timed = [];
  for (const test of tests.filter(({ name, kind }) => new RegExp(args.tests).test(`${kind} ${name}`))) {
    const start = performance.now();
    await grade(test);
    timed.push({ test, ms: performance.now() - start });
  }
  const rank = (test: GradedTest) => Number(test.kind !== "script");
  return timed.sort((a, b) => rank(a.test) - rank(b.test) || a.ms - b.ms).map(({ test }) => test);
}

/** Adds to `result` the tests that it lacks, up to the first failure. */
async function complete(result: Result, code: string, selected: readonly GradedTest[]): Promise<void> {
  const grade = graderOf(code);
  for (const test of selected.filter(({ name }) => !result.passed.includes(name))) {
    try {
      await grade(test);
      result.passed.push(test.name);
    } catch (error) {
      if (!(error instanceof Failure)) throw error;
      result.failed = { name: test.name, kind: test.kind, message: error.message };
      return;
    }
  }
}

const entryPoints = [fileURLToPath(new URL(`../fixtures/${args.solution}`, import.meta.url))];
const { outputFiles } = buildSync({ entryPoints, bundle: true, write: false, format: "esm", platform: "node" });
const source = outputFiles[0]?.text ?? "";
const mutants = mutantsOf(source);
const labels = new Map<string, string>();
for (const [label, reasons] of Object.entries({ harmless: HARMLESS, undetected: UNDETECTED })) {
  for (const name of Object.values(reasons[args.solution] ?? {}).flat()) labels.set(name, label);
}
const lines = args.journal && existsSync(args.journal) ? readFileSync(args.journal, "utf8").split("\n") : [];
const journal = new Map<string, Result>(lines.slice(0, -1).map((line) => JSON.parse(line)));
const selected = await testsByCost(source);
const scripts = selected.filter(({ kind }) => kind === "script");
const counts: Record<string, number> = {};

function complain(text: string): void {
  console.log(text);
  process.exitCode = 1;
}

for (const name of labels.keys()) if (!mutants.some((one) => one.name === name)) complain(`no such mutant: ${name}`);
for (const { name, code } of mutants.filter((one) => new RegExp(args.only).test(one.name))) {
  const key = `${args.solution} ${args.seed} ${name}`;
  const result = journal.get(key) ?? { passed: [] };
  const label = labels.get(name);
  if (result.failed === undefined) {
    await complete(result, code, label === "harmless" && !args.harmless ? scripts : selected);
    if (args.journal) appendFileSync(args.journal, `${JSON.stringify([key, result])}\n`);
  }
  const { failed } = result;
  if (failed && label) complain(`listed as ${label}: ${name}\n  ${failed.name}: ${failed.message}`);
  if (!failed && !label) complain(`survived: ${name}`);
  const outcome = failed ? `failed (${failed.kind})` : (label ?? "survived");
  counts[outcome] = (counts[outcome] ?? 0) + 1;
}
console.log(`${args.solution}, ${selected.length} of ${tests.length} tests:`, counts);
