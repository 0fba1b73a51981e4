import assert from "node:assert/strict";
import type { ServiceClasses } from "../../../../src/testing/grader/kv/servers.ts";
import { serviceTests } from "../../../../src/testing/grader/kv/tests.ts";
import type { SolutionClass } from "../../../../src/testing/grader/solution.ts";
import type { Trial } from "../../../../src/testing/grader/trial.ts";

/** Runs a test of lab 4 in this thread. */
export function grade(name: string, load: () => ServiceClasses, seed: number, Raft?: SolutionClass): Promise<Trial> {
  const test = serviceTests.find((one) => one.name === name);
  assert(test !== undefined, name);
  return test.grade(seed, (sandbox, _, prepare) => {
    assert(prepare !== undefined);
    return sandbox.run(prepare({ service: load(), Raft }));
  });
}
