import assert from "node:assert/strict";
import type { ServiceClasses } from "../../../../../src/tools/lab/grader/kv/servers.ts";
import { serviceTests } from "../../../../../src/tools/lab/grader/kv/tests.ts";
import type { Play, Trial } from "../../../../../src/tools/lab/grader/trial.ts";
import type { SolutionClass } from "../../../../../src/tools/testing/lab-solution.ts";

/** Runs sandboxes in this thread. */
export function playOf(load: () => ServiceClasses, Raft?: SolutionClass): Play {
  return (sandbox, _, prepare) => {
    assert(prepare !== undefined);
    return sandbox.run(
      prepare({ service: load(), Raft, reloadService: async (actor) => sandbox.load(load, "kv", actor) }),
    );
  };
}

/** Runs a test of lab 4 in this thread. */
export function grade(name: string, load: () => ServiceClasses, seed: number, Raft?: SolutionClass): Promise<Trial> {
  const test = serviceTests.find((one) => one.name === name);
  assert(test !== undefined, name);
  return test.grade(seed, playOf(load, Raft));
}
