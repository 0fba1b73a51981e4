import { existsSync } from "node:fs";
import { writeFile } from "node:fs/promises";
import { dirname } from "node:path";
import { counted } from "../../base/quantities.ts";
import { servicePageOf } from "../../tools/lab/grader/kv/page.ts";
import { pageOf } from "../../tools/lab/grader/page.ts";
import { type Failed, type Files, LoadError, type Outcome, runAll } from "../../tools/lab/grader/run-all.ts";
import type { GradedTest } from "../../tools/lab/grader/tests.ts";
import { UsageError } from "../../tools/text/usage-error.ts";
import { interruptible } from "../interrupt.ts";
import { stderr, stdout } from "../output.ts";
import { gradeCommand } from "./command-line.ts";
import { runInChild } from "./in-child.ts";
import { writeJson } from "./json-file.ts";
import { type Graded, hasDebugger, hrefsOf, type RunOptions, runTests, testsOf } from "./run-tests.ts";
import { select } from "./select.ts";

/** A longer list of later failures would push the first one off the screen. */
const MAX_LATER_FAILURES = 10;

interface GradeOptions extends RunOptions {
  readonly page?: string | undefined;
}

/** `lab --raft` and `lab --kv`: tests a solution. @returns the exit code. @throws UsageError */
export async function grade(files: Files, names: readonly string[], options: GradeOptions): Promise<number> {
  const graded = select(testsOf(files), names, true).map((test): Graded => ({ test, runs: [] }));
  if (options.page !== undefined && !existsSync(dirname(options.page))) {
    throw new UsageError(`--page: there is no folder ${dirname(options.page)}`);
  }
  return interruptible("flotilla lab: ended early\n", async (signal) => {
    try {
      for (const file of ["kv", "raft"] as const) {
        const path = files[file];
        if (path === undefined || existsSync(path)) continue;
        const init = file === "kv" ? "--init-kv kv.ts" : "--init raft.ts";
        throw new LoadError(`There is no such file. \`flotilla lab ${init}\` writes one.`, file);
      }
      const mayFork = !(await hasDebugger()) && process.permission?.has("child") !== false;
      await (options.json && mayFork ? runInChild : runTests)(files, graded, options, signal);
    } catch (error) {
      if (!(error instanceof LoadError)) throw error;
      stderr.write(`flotilla: ${files[error.file]} cannot be loaded as a solution. ${error.message}\n`);
      return 2;
    }
    const all = graded.flatMap(({ test, runs }) => runs.map((run) => ({ test, run })));
    const shown = all.find(({ run }) => "error" in run) ?? all.at(-1);
    if (options.page !== undefined && shown !== undefined) await writePage(options.page, files, shown, signal);
    const figures = graded.map((one) => asJson(files, one));
    await writeJson(figures, options);
    if (!options.json) stdout.write(`${summaryOf(files, graded, options).join("\n")}\n`);
    const hasVerdict = all.some(({ run }) => run.verdict !== "none");
    return all.some(({ run }) => "error" in run) || !hasVerdict ? 1 : 0;
  });
}

/** The counts, the first failure in full, and a line for each of the next. */
function summaryOf(files: Files, graded: readonly Graded[], { times, seed, failFast }: GradeOptions): string[] {
  const failuresOf = ({ test, runs }: Graded) => runs.flatMap((run) => ("error" in run ? [{ test, ...run }] : []));
  const [first, ...others] = graded.flatMap((one) => failuresOf(one).slice(0, 1));
  const seeds = times === 1 ? `seed ${seed}` : `${times} seeds from ${seed}`;
  const undecided = graded.flatMap(({ test, runs }) => {
    const [run] = runs;
    return verdictOf(runs) === "none" && run?.verdict === "none" ? [`  ${test.name}: ${run.reason}`] : [];
  });
  const count = `${counted(undecided.length, "test has", "tests have")} no verdict`;
  if (first === undefined) {
    return [
      "",
      `Passed ${graded.length - undecided.length} of ${graded.length} tests, with ${seeds}.`,
      ...(undecided.length > 0 ? [`None failed, but ${count}:`, ...undecided] : []),
    ];
  }
  const later = others
    .slice(0, MAX_LATER_FAILURES)
    .map(({ test, seed, error }) => `  ${test.name}, seed ${seed}: ${error.message.split("\n")[0]}`);
  if (others.length > later.length) later.push(`  and ${others.length - later.length} more, which --json lists`);
  const failedSeeds = new Set(graded.flatMap(failuresOf).map((run) => run.seed)).size;
  const blamed = blamedFile(files, first.error);
  const skipped = graded.filter(({ runs }) => runs.length === 0).length;
  return [
    "",
    `Failed ${1 + others.length} of ${graded.length} tests, with ${seeds}.`,
    ...(undecided.length > 0 ? [`${count}.`] : []),
    ...(times > 1 ? [`${failedSeeds} of ${times} seeds failed.`] : []),
    ...(skipped > 0 ? [`Not run after the ${failFast ? "first failure" : "endless loop"}: ${skipped}.`] : []),
    "",
    `The first failure: ${first.test.name} (${first.test.title}), seed ${first.seed}`,
    ...(files.kv !== undefined && files.raft !== undefined && blamed !== undefined ? [`At fault: ${blamed}`] : []),
    explanationOf(first.error),
    "",
    ...first.error.timeline,
    "",
    "Repeat it with this command. Add --trace for all events, or --page failure.html for a diagram.",
    `  ${repeatCommand(files, first.test, first.seed)}`,
    ...(later.length > 0 ? ["", "Later failures, which may have the same cause:", ...later] : []),
  ];
}

/** A test has no verdict only if no seed gave one. It has failed if another failure kept it from running. */
function verdictOf(runs: readonly Outcome[]): Outcome["verdict"] {
  if (runs.length === 0 || runs.some(({ verdict }) => verdict === "failed")) return "failed";
  return runs.some(({ verdict }) => verdict === "passed") ? "passed" : "none";
}

/** The path of the file that is at fault, if that is known. */
function blamedFile(files: Files, { file }: Failed): string | undefined {
  return file && files[file];
}

function explanationOf({ rule, message }: Failed): string {
  return rule === undefined ? message : `Rule: ${rule}\n${message}`;
}

function repeatCommand(files: Files, { name }: GradedTest, seed: number): string {
  return gradeCommand(files, name, "--seed", String(seed));
}

/** Repeats a run for its events, which are too many to keep of every run. */
async function writePage(path: string, files: Files, shown: { test: GradedTest; run: Outcome }, signal: AbortSignal) {
  const { test } = shown;
  const { seed, stopAt } = shown.run;
  const run = { name: test.name, seed, stopAt, keepsEvents: true };
  for await (const outcome of runAll(hrefsOf(files), [run], 1, signal)) {
    const failure = "error" in outcome ? outcome.error : undefined;
    const noVerdict = outcome.verdict === "none" ? outcome.reason : undefined;
    const command = repeatCommand(files, test, seed);
    const draw = files.kv === undefined || failure?.file === "raft" ? pageOf : servicePageOf;
    await writeFile(
      path,
      await draw({ title: test.name, peers: test.peers, events: outcome.events, failure, noVerdict, command }),
    );
  }
}

function asJson(files: Files, { test, runs }: Graded) {
  const { name, title, part, kind, peers, unreliable, mit = null } = test;
  const verdict = verdictOf(runs);
  const described = runs.map(({ seed, ...run }) => {
    if (run.verdict === "passed") return { seed, passed: true, verdict: run.verdict, ...run.columns };
    if (run.verdict === "none") return { seed, passed: true, verdict: run.verdict, reason: run.reason, ...run.columns };
    const { message: error, rule = null, peer = null, timeline } = run.error;
    const command = repeatCommand(files, test, seed);
    const blame = files.kv === undefined ? {} : { file: blamedFile(files, run.error) ?? null };
    return { seed, passed: false, verdict: run.verdict, error, rule, peer, ...blame, timeline, command };
  });
  return { name, title, part, kind, peers, unreliable, mit, passed: verdict !== "failed", verdict, runs: described };
}
