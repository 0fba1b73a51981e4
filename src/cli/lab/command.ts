import { randomInt } from "node:crypto";
import { writeFile } from "node:fs/promises";
import { Option } from "commander";
import type { Supervisor } from "../../actors/app/supervisor.ts";
import { runScenario, type Scenario, scenarios } from "../../tools/lab/scenarios/index.ts";
import type { Moment } from "../../tools/page/frame.ts";
import { recordMoments } from "../../tools/page/record-moments.ts";
import { recordingHtml } from "../../tools/page/recording.ts";
import { timeline } from "../../tools/testing/timeline.ts";
import { integer } from "../../tools/text/parsers.ts";
import { alignRows } from "../../tools/text/table.ts";
import { UsageError } from "../../tools/text/usage-error.ts";
import { declareCommand, runDeclared } from "../declaration.ts";
import { interruptible } from "../interrupt.ts";
import { stderr, stdout } from "../output.ts";
import { asPath, repeated } from "../values.ts";
import { prepareJsonFile, writeJson } from "./json-file.ts";
import { select } from "./select.ts";
import { type LabRun, tableOf } from "./table.ts";

const SUMMARY = "Runs the tests of MIT's 6.5840 labs 3 and 4, and prints their figures beside MIT's.";
const TESTS = alignRows(
  scenarios.map(({ name, title }) => [name, { content: title, hAlign: "left" }]),
  "left",
);
const DETAILS = `A name selects every test whose name contains it, such as "3B". Without a name all tests run, which takes minutes.
2A to 2D are the older names of 3A to 3D. MIT's spelling, such as TestInitialElection3A, works too.

With --raft or --kv, the tests run in virtual time: a seed repeats a run exactly, and --times runs the seeds that follow it.
docs/lab/raft.md and docs/lab/key-value.md describe them. On flotilla itself, timing varies.

Tests:
${TESTS.map((line) => `  ${line.trimEnd()}`).join("\n")}

Exit codes: 0 no test failed, 1 one failed or none has a verdict, 2 wrong usage or a solution that cannot be loaded,
130 interrupted.`;

interface Values extends Partial<Record<"init" | "initKv" | "raft" | "jsonFile" | "page", string>> {
  readonly kv?: readonly string[];
  readonly times: number;
  readonly seed?: number;
  readonly failFast?: true;
  readonly json?: true;
  readonly trace?: true;
}

/** A test and its runs. */
interface Tested {
  readonly scenario: Scenario;
  readonly runs: readonly LabRun[];
}

/** The data from which a run's page is rendered. */
interface KeptRun {
  readonly scenario: Scenario;
  readonly run: LabRun;
  readonly peers: readonly string[];
  readonly moments: readonly Moment[];
}

interface Plan {
  readonly selected: readonly Scenario[];
  readonly times: number;
  /** The seed of every run. Undefined: each run draws its own. */
  readonly seed: number | undefined;
  readonly failFast: boolean;
  readonly trace: ((line: string) => void) | undefined;
  /** Receives the recording of each run, if a page was requested. */
  readonly keep: ((run: KeptRun) => void) | undefined;
  readonly signal: AbortSignal;
}

/** The subcommand `lab`. @returns the exit code. @throws UsageError */
export function lab(args: string[]): Promise<number> {
  const skeleton = (flags: string, description: string) =>
    new Option(flags, description).argParser(asPath).conflicts(["raft", "kv"]);
  const command = declareCommand("flotilla lab", SUMMARY, DETAILS)
    .argument("[name...]", "the tests to run")
    .option("--times <n>", "how often each test runs; the figures are medians", integer(1, 10_000), 1)
    .option("--seed <n>", "decides all random choices (default: random, printed on failure)", integer(0, 2 ** 32 - 1))
    .option("--fail-fast", "stops at the first failure")
    .option("--json", "prints the figures of every run as JSON instead of the table")
    .option("--json-file <file>", "writes those figures to a file, beside the table", asPath)
    .option("--trace", "prints a timeline of every run, with a column for each peer; to stderr with --json")
    .option("--page <file>", "writes the first run that fails, or else the last, as HTML to read step by step", asPath)
    .optionsGroup("Your own Raft:")
    .addOption(skeleton("--init <file>", "writes a skeleton, as .ts or .js; overwrites nothing").conflicts("initKv"))
    .option("--raft <file>", "tests that solution instead of flotilla", asPath)
    .optionsGroup("Your own key-value service:")
    .addOption(skeleton("--init-kv <file>", "writes a skeleton with the classes Server and Clerk"))
    .option("--kv <file>", "tests that service on flotilla's Raft, or with --raft on your own", repeated(asPath));
  return runDeclared(command, args, runLab);
}

async function runLab(values: Values, positionals: string[]): Promise<number> {
  const { times, seed, page, jsonFile, json = false, failFast = false } = values;
  const [kv, secondKv] = values.kv ?? [];
  if (secondKv !== undefined)
    throw new UsageError(`--kv takes one file, but got "${kv}" and "${secondKv}": test one at a time`);
  if (values.init !== undefined) return (await import("./init.ts")).init("init", values.init);
  if (values.initKv !== undefined) return (await import("./init.ts")).init("init-kv", values.initKv);
  if (jsonFile !== undefined) await prepareJsonFile(jsonFile, [values.raft, kv]);
  if (values.raft !== undefined || kv !== undefined) {
    const { grade } = await import("./grade.ts");
    const options = { times, seed: seed ?? randomInt(2 ** 31), json, jsonFile, failFast, trace: !!values.trace, page };
    return grade({ raft: values.raft, kv }, positionals, options);
  }
  const selected = select(scenarios, positionals);

  const traced = values.json ? stderr : stdout;
  const trace = values.trace ? (line: string) => void traced.write(`${line.trimEnd()}\n`) : undefined;
  let kept: KeptRun | undefined;
  const keep = (run: KeptRun) => {
    if (kept === undefined || !("error" in kept.run)) kept = run;
  };
  return interruptible("flotilla lab: ended early\n", async (signal) => {
    const print = values.json ? undefined : (line: string) => void stdout.write(`${line}\n`);
    const plan = { selected, times, seed, failFast, trace, keep: page === undefined ? undefined : keep, signal };
    const tested = await testAll(plan, print);
    if (values.page !== undefined && kept !== undefined) await writeFile(values.page, await pageOf(kept));
    await writeJson(tested.map(asJson), { json, jsonFile });
    return tested.every(({ runs }) => runs.every((run) => "columns" in run)) ? 0 : 1;
  });
}

/**
 * Runs the tests sequentially, so that they do not slow each other down. Prints each row of the table as soon as it is
 * known.
 */
async function testAll(plan: Plan, print: ((line: string) => void) | undefined): Promise<readonly Tested[]> {
  const tested: Tested[] = [];
  const { heading, row } = tableOf(plan.selected);
  for (const line of heading) print?.(line.trimEnd());
  for (const scenario of plan.selected) {
    const runs: LabRun[] = [];
    const isOver = () => plan.failFast && runs.some((run) => "error" in run);
    for (let time = 1; time <= plan.times && !isOver(); time++) {
      const run = await runOnce(scenario, plan);
      if ("error" in run) stderr.write(`${run.error.message}\n`);
      runs.push(run);
    }
    tested.push({ scenario, runs });
    print?.(row(scenario, runs));
    if (isOver()) break;
  }
  return tested;
}

async function runOnce(scenario: Scenario, plan: Plan): Promise<LabRun> {
  const { seed = randomInt(2 ** 32), trace, keep, signal } = plan;
  trace?.(`--- ${scenario.name}, seed ${seed}`);
  let peers: readonly string[] = [];
  let recorded: Promise<readonly Moment[]> = Promise.resolve([]);
  const observe = async (cluster: Supervisor) => {
    peers = cluster.peers.map(({ id }) => id);
    if (keep !== undefined) recorded = recordMoments(cluster);
    await Promise.all([recorded, trace && timeline(cluster, trace)]);
  };
  const isObserved = trace !== undefined || keep !== undefined;
  const run = await outcomeOf(scenario, { seed, signal, observe: isObserved ? observe : undefined });
  keep?.({ scenario, run, peers, moments: await recorded });
  return run;
}

async function outcomeOf(scenario: Scenario, options: Parameters<typeof runScenario>[1] & { readonly seed: number }) {
  const { seed, signal } = options;
  try {
    return { seed, columns: await runScenario(scenario, options) };
  } catch (error) {
    signal?.throwIfAborted();
    return { seed, error: error instanceof Error ? error : new Error(String(error)) };
  }
}

function pageOf({ scenario: { name }, run, peers, moments }: KeptRun): Promise<string> {
  const problem = "error" in run ? run.error.message : undefined;
  const at = moments.at(-1)?.at ?? 0;
  const end: Moment[] = problem === undefined ? [] : [{ at, peer: "", event: { type: "broken", text: problem } }];
  return recordingHtml({
    title: name,
    peers,
    moments: [...moments, ...end],
    problem,
    faults: [],
    command: `flotilla lab ${name} --seed ${run.seed}`,
  });
}

function asJson({ scenario, runs }: Tested) {
  const { name, title, part, peers, unreliable, mit } = scenario;
  return {
    name,
    title,
    part,
    peers,
    unreliable,
    mit: mit ?? null,
    runs: runs.map((run) =>
      "columns" in run
        ? { seed: run.seed, passed: true, ...run.columns }
        : { seed: run.seed, passed: false, error: run.error.message },
    ),
  };
}
