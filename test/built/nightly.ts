import { pathsOf } from "./test-files.ts";

/**
 * The files that run with the nightly soak and before a release, instead of for each change. They are expensive, and test the
 * tools around the runtime, each of which keeps other tests in `.ci/run`. No test of the runtime or its stores belongs here.
 */
export const NIGHTLY: readonly string[] = pathsOf({
  // Further benchmarks and their options.
  "tools/bench": "conditions.slow etcd-script.slow help.slow own-machine.slow scripts.slow",
  // Whether the graders and the simulator tell planted bugs from correct code, and their longest runs.
  "tools/lab/grader": "class.slow page.slow solutions.slow stall.slow styles.slow",
  "tools/lab/grader/kv": "command.slow mutants.slow styles.slow",
  "tools/testing": "catalogue/catalogue.slow simulator/quiescence.slow simulator/tasks.slow simulator/verdicts.slow",
  // Pages in a browser, and the tests that they write.
  "tools/page": "copied-test.slow equivalent-test.slow in-browser.slow",
  "services/dashboard": "in-browser.slow",
  // Further ways to launch a program.
  package: "flags.slow fresh-clone.slow launchers.slow",
  // Further cases of objects from before 0.2.0. The tests in `compatibility` open their recorded data.
  "services/object": "upgrade.slow upgrade/legacy/killed-upgrade.slow",
});
