import { appendFileSync } from "node:fs";
import { relative, sep } from "node:path";
import { stripVTControlCharacters } from "node:util";
import type { TestError } from "vitest";
import type { TestModule, TestProject } from "vitest/node";

/** How many lines of an error's message are shown. */
const MESSAGE_LINES = 4;
/** How many differing lines of a comparison are shown. Its message abbreviates the values, as in `[ …(6) ]`. */
const DIFF_LINES = 10;

/**
 * Lists the failures at the end of a run, with the commands that repeat them. The list is also appended to the file
 * that FLOTILLA_TEST_FAILURES names.
 * @returns the run's teardown.
 */
export function setup({ vitest }: TestProject): () => void {
  return () => {
    const unhandled = vitest.state.getUnhandledErrors() as { message?: string; VITEST_TEST_PATH?: string }[];
    const reports = vitest.state.getTestModules().flatMap((module) => {
      const strays = unhandled.filter((error) => error.VITEST_TEST_PATH === module.moduleId);
      const failures = [...failuresOf(module), ...strays.map((error) => describe("an unhandled error", error))];
      if (failures.length === 0 && module.state() !== "pending") return [];
      return [`Failed on Node.js ${process.version}. To repeat it:`, `  ${commandOf(module)}`, ...failures, ""];
    });
    if (reports.length === 0) return;
    console.log(reports.join("\n"));
    const { FLOTILLA_TEST_FAILURES: file } = process.env;
    if (file) appendFileSync(file, `${reports.join("\n")}\n`);
  };
}

function failuresOf(module: TestModule): string[] {
  const suites = [...module.children.allSuites()];
  const tests = [...module.children.allTests("failed")];
  return [
    ...module.errors().map((error) => describe("the file", error)),
    ...suites.flatMap((suite) => suite.errors().map((error) => describe(suite.fullName, error))),
    ...tests.map((test) => describe(test.fullName, test.result().errors?.[0])),
  ];
}

function describe(subject: string, error: Partial<TestError> | undefined): string {
  const diff = stripVTControlCharacters(error?.diff ?? "").split("\n");
  const lines = [
    ...String(error?.message).split("\n").slice(0, MESSAGE_LINES),
    ...diff.filter((line) => /^[+-]/.test(line)).slice(0, DIFF_LINES),
  ];
  return [`  × ${subject}`, ...lines.map((line) => `      ${line.slice(0, 300)}`)].join("\n");
}

/** It runs the whole file, since the tests of a file may share a cluster or a generator of random numbers. */
function commandOf({ project, moduleId }: TestModule): string {
  const { FLOTILLA_TEST_SEED: seed } = process.env;
  const file = relative(project.config.root, moduleId).replaceAll(sep, "/");
  return `${seed ? `FLOTILLA_TEST_SEED=${seed} ` : ""}npx vitest run --project "${project.name}" ${file}`;
}
