import { dirname } from "node:path";
import { testsReaching } from "./test-files.ts";

/** Code that needs a new process, or leaves something behind for the next test file. Vitest itself restores spies. */
const ISOLATING = [
  // Mocks of modules and globals.
  /\bvi\.(mock|doMock|resetModules|stub\w+|useFakeTimers)\b|\bsyncBuiltinESMExports\b/,
  // Settings of the process.
  /\bprocess\.(on|once|chdir|umask)\(|\bprocess\.env\S* = |\bsetFlagsFromString\b/,
  // Measurements of the process.
  /\b(memoryUsage|getHeapStatistics|resourceUsage|cpuUsage|getActiveResourcesInfo)\b|\/proc\/self\/|"node:inspector"/,
  // Observations of warnings. Many are given once in a process, so an earlier file may have had them.
  /\bprocess, "(emitWarning|warning)"/,
  // Observations of threads. Files that share a process also reuse threads.
  /\bprocess, "worker"|\bgetReport\b/,
];

/**
 * The test files that can share a process, and so load and compile each module once. A file can unless it is one of the
 * lab's, which have time limits, or it reaches a module in `test` that matches {@link ISOLATING}.
 * @returns paths relative to `root`.
 */
export function sharingTests(root: string): string[] {
  return testsReaching(root, ISOLATING)
    .filter(({ path, reaches }) => !reaches && dirname(path) !== "test/tools/lab")
    .map(({ path }) => path);
}
