import { availableParallelism } from "node:os";
import { pathToFileURL } from "node:url";
import { performance } from "../../timers.ts";
import { serviceTests } from "../../tools/lab/grader/kv/tests.ts";
import { type Files, isEndless, type Outcome, runAll } from "../../tools/lab/grader/run-all.ts";
import { type GradedTest, tests } from "../../tools/lab/grader/tests.ts";
import { type Output, stderr, stdout } from "../output.ts";
import type { JsonTargets } from "./json-file.ts";
import { tableOf } from "./table.ts";

/** How often progress is printed where a line cannot be overwritten. */
const PROGRESS_MS = 5_000;

export interface RunOptions extends JsonTargets {
  readonly times: number;
  /** The first seed. The others follow it. */
  readonly seed: number;
  readonly trace: boolean;
  readonly failFast: boolean;
}

/** A test with its outcomes. After an endless loop or with `failFast`, it may have fewer than were planned. */
export interface Graded {
  readonly test: GradedTest;
  readonly runs: Outcome[];
}

export function testsOf(files: Files): readonly GradedTest[] {
  return files.kv === undefined ? tests : serviceTests;
}

export async function hasDebugger(): Promise<boolean> {
  return process.features.inspector && (await import("node:inspector")).url() !== undefined;
}

/**
 * Fills in the outcomes, and prints each row of the table as soon as it is known. An endless loop ends the tests, since
 * most others would meet it too. If JSON is written, it ends only those of its part.
 * @throws LoadError
 * @throws an AbortError if the signal is aborted.
 */
export async function runTests(files: Files, graded: readonly Graded[], options: RunOptions, signal: AbortSignal) {
  const { times, json, jsonFile, failFast, trace: isTraced } = options;
  const seeds = Array.from({ length: times }, (_, at) => (options.seed + at) % 2 ** 32);
  // A debugger would show the breakpoints of several threads at once.
  const threads = (await hasDebugger()) ? 1 : availableParallelism();
  const progress = progressOn(stderr);
  const print = (lines: readonly string[], stream: Output = stdout) => {
    progress.clear();
    stream.write(lines.map((line) => `${line.trimEnd()}\n`).join(""));
  };
  const { heading, row } = tableOf(testsOf(files));
  let [done, failed] = [0, 0];

  /** @returns the test that has ended them early, if one has. */
  async function runInOrder(some: readonly Graded[]): Promise<GradedTest | undefined> {
    const planned = some.flatMap(({ test }) => seeds.map((seed) => ({ name: test.name, seed, isTraced })));
    let position = 0;
    for await (const outcome of runAll(hrefsOf(files), planned, threads, signal)) {
      const { test, runs } = some[Math.floor(position++ / times)] as Graded;
      const isLast = isEndless(outcome) || (failFast && "error" in outcome);
      if (done++ === 0 && !json) print(heading);
      if ("error" in outcome) failed++;
      runs.push({ ...outcome, trace: [] });
      if (isTraced) print([`--- ${test.name}, seed ${outcome.seed}`, ...outcome.trace], json ? stderr : undefined);
      if (!json && (runs.length === times || isLast)) {
        print([row(test, runs, runs.filter(({ verdict }) => verdict === "none").length)]);
      }
      if (times > 1) progress.show(`${done} of ${graded.length * times} runs, ${failed} failed`);
      if (isLast) return test;
    }
    return undefined;
  }

  const resumes = (json || jsonFile !== undefined) && !failFast;
  try {
    for (let left = graded; left.length > 0;) {
      const last = await runInOrder(left);
      left = last !== undefined && resumes ? left.filter(({ test }) => test.part > last.part) : [];
    }
  } finally {
    progress.clear();
  }
}

export function hrefsOf({ raft, kv }: Files): Files {
  return { raft: raft && pathToFileURL(raft).href, kv: kv && pathToFileURL(kv).href };
}

function progressOn(stream: Output) {
  let shownAt = Number.NEGATIVE_INFINITY;
  return {
    clear: () => void (stream.isTTY && stream.write("\r\u001b[K")),
    show(text: string) {
      if (stream.isTTY) stream.write(`\r${text}`);
      else if (performance.now() - shownAt >= PROGRESS_MS) {
        shownAt = performance.now();
        stream.write(`${text}\n`);
      }
    },
  };
}
