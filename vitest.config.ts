import { fileURLToPath } from "node:url";
import { defineConfig, type Plugin } from "vitest/config";
import { parseCLI } from "vitest/node";
import { hashOf } from "./scripts/builds/inputs.mjs";
import { CORE } from "./test/built/core.ts";
import { sharingTests } from "./test/built/isolation.ts";
import { NIGHTLY } from "./test/built/nightly.ts";
import { PUBLISHED } from "./test/built/published.ts";
import { soakSeed } from "./test/built/seed.ts";
import { SlowFirst } from "./test/built/sequencer.ts";
import { testFiles } from "./test/built/test-files.ts";

/** The tests which show that threads can start from source. */
const FROM_SOURCE = ["test/actors/supervisor.slow.test.ts", "test/cluster/threads/pool.slow.test.ts"];

/** Test clusters keep their heartbeats by default. These tests inject faults, and must also pass if the clusters sleep. */
const ALSO_QUIESCENT = [
  "test/tools/lab/{elections,agreement,persistence}.slow.test.ts",
  "test/tools/testing/cluster.slow.test.ts",
];

/** The lab's tests, which have the lab's time limits. */
const LAB = ["test/tools/lab/*.slow.test.ts"];

/** The repository's folder, with forward slashes as in vite's module ids. It ends with one. */
const ROOT = fileURLToPath(new URL(".", import.meta.url)).replaceAll("\\", "/");

const SHARING = sharingTests(ROOT);

/** Modules that tests replace: the importing folder, the end of the specifier, and the replacement in test/built. */
const REPLACED = [
  ["test", "fast-check", "fast-check.ts"],
  ["src", "/thread.ts", "thread.ts"],
  ...["cluster/threads", "storage/inspection", "tools/bench"].map(
    (folder) => [`src/${folder}`, "/home.ts", "home.ts"] as const,
  ),
  ["test/soak/apps", "/program.ts", "app.ts"],
  ["test/soak", "/apps/program.ts", "app.ts"],
] as const;

/**
 * Seeds property tests, and starts threads and processes from compiled code. Starting from source takes four times the
 * CPU, and the tests start thousands of threads and dozens of processes.
 */
const replacements: Plugin = {
  name: "replacements",
  enforce: "pre",
  // A cached module has its imports resolved. Vitest's key has its text and the names of its project's plugins, but
  // neither their code nor the compiler's options.
  configureVitest({ defineCacheKeyGenerator }) {
    const settings = hashOf(
      ROOT,
      ["vitest.config.ts", "tsconfig.json", "test/built/tsconfig.json"],
      ROOT + process.version,
    );
    defineCacheKeyGenerator(() => settings);
  },
  resolveId(specifier, importer) {
    if (importer?.endsWith("/test/built/fast-check.ts")) return undefined;
    // The examples import the package by its name, and a fresh clone has no dist/.
    if (specifier === "flotilla" && importer?.includes("/examples/")) {
      return `${ROOT}src/index.ts`;
    }
    if (/^flotilla\/(raft|storage)$/.test(specifier) && importer?.includes("/examples/")) {
      return `${ROOT}${specifier.replace("flotilla", "src")}/index.ts`;
    }
    const found = REPLACED.find(
      ([folder, file]) => importer?.startsWith(`${ROOT}${folder}/`) && specifier.endsWith(file),
    );
    return found && `${ROOT}test/built/${found[2]}`;
  },
};

// No test connects to another machine, and loading extra certificates doubles the time that each process takes to start.
delete process.env["NODE_EXTRA_CA_CERTS"];

const common = {
  // Processes and not threads, so that a crash in native code fails one file and not the whole run.
  pool: "forks",
  // Generous timeouts, only to catch hangs: the speed of a shared machine can vary fivefold.
  testTimeout: 120_000,
  hookTimeout: 120_000,
  teardownTimeout: 10_000,
  expect: { poll: { timeout: 60_000 } },
  provide: { seed: soakSeed() },
} as const;

/** The test files that a mode leaves out, of the first run of each file and of the second, quiescent one. */
function leftOut(mode: string): { first: string[]; second: string[] } {
  const slow = ["**/*.slow.test.ts"];
  if (mode === "quick") return { first: slow, second: slow };
  // `.ci/run` has called `npm test` before.
  if (mode === "rest") return { first: [...CORE, ...NIGHTLY], second: [] };
  if (mode === "nightly") return allBut(NIGHTLY);
  // `npm test -- <file>` runs that file, whether it is listed or not.
  if (mode !== "core" || parseCLI(["vitest", ...process.argv.slice(2)]).filter.length > 0) {
    return { first: [], second: [] };
  }
  return allBut(CORE);
}

function allBut(files: readonly string[]): ReturnType<typeof leftOut> {
  return { first: testFiles(ROOT).filter((path) => !files.includes(path)), second: ALSO_QUIESCENT };
}

export default defineConfig(({ mode }) => {
  const { first, second } = leftOut(mode);
  // Tests with time limits run after all others have ended, so that no heavy file competes with them.
  // `npm test` has no heavy file.
  const timed = { ...common, sequence: { groupOrder: mode === "core" && first.length > 0 ? 0 : 1 } };
  return {
    test: {
      // Many tests wait for elections and timeouts, so it takes three files at once to keep two cores busy.
      maxWorkers: 3,
      sequence: { sequencer: SlowFirst },
      globalSetup: ["test/built/build.ts", "test/built/repeat.ts"],
      projects: [
        { test: { ...common, name: "source", include: FROM_SOURCE, exclude: first } },
        {
          plugins: [replacements],
          test: {
            ...common,
            name: "shared",
            include: SHARING,
            exclude: [...FROM_SOURCE, ...PUBLISHED, ...first],
            isolate: false,
            provide: { ...common.provide, reuseThreads: true },
          },
        },
        {
          plugins: [replacements],
          test: {
            ...common,
            name: "isolated",
            include: ["test/**/*.test.ts"],
            exclude: [...FROM_SOURCE, ...PUBLISHED, ...SHARING, ...LAB, ...first],
          },
        },
        {
          plugins: [replacements],
          test: {
            ...common,
            name: "published, shared",
            include: PUBLISHED.filter((path) => SHARING.includes(path)),
            exclude: [...FROM_SOURCE, ...first],
            isolate: false,
          },
        },
        {
          plugins: [replacements],
          test: {
            ...common,
            name: "published, isolated",
            include: [...PUBLISHED],
            exclude: [...FROM_SOURCE, ...SHARING, ...first],
          },
        },
        { plugins: [replacements], test: { ...timed, name: "lab", include: LAB, exclude: first } },
        {
          plugins: [replacements],
          test: {
            ...timed,
            name: "quiescent",
            include: ALSO_QUIESCENT,
            exclude: second,
            env: { FLOTILLA_TEST_QUIESCE: "1" },
          },
        },
      ],
    },
  };
});
