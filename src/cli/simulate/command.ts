import { existsSync } from "node:fs";
import { writeFile } from "node:fs/promises";
import { resolve } from "node:path";
import { pathToFileURL } from "node:url";
import { Option } from "commander";
import { RaftError } from "../../base/errors/errors.ts";
import { counted, formatSeconds } from "../../base/quantities.ts";
import { shellWord } from "../../cluster/directory/etcd-directory.ts";
import { toJsonText } from "../../tools/testing/json-text.ts";
import { drawFailure } from "../../tools/testing/simulator/draw-failure.ts";
import type { SimulationFailure } from "../../tools/testing/simulator/investigate.ts";
import { SimulationError, type SimulationReport } from "../../tools/testing/simulator/report.ts";
import { type SimulateOptions, simulate } from "../../tools/testing/simulator/simulate.ts";
import { integer } from "../../tools/text/parsers.ts";
import { UsageError } from "../../tools/text/usage-error.ts";
import { declareCommand, runDeclared } from "../declaration.ts";
import { interruptible } from "../interrupt.ts";
import { type Output, stderr, stdout } from "../output.ts";
import { asPath } from "../values.ts";
import { checkPagePath, removeOldPage } from "./failure-file.ts";

const SUMMARY = "Runs clusters with faults in virtual time, one for each seed, and checks every property of Raft.";
const DETAILS = `A time has a unit, as in 500ms, 90s or 10m. --stuck has no effect with --threads 0.

Exit codes: 0 all properties hold, 1 one does not or there is no verdict, 2 wrong usage, 130 interrupted.`;

const UNITS = { ms: 1, s: 1_000, m: 60_000, h: 3_600_000 } as const;
const PROGRESS_EVERY_MS = 500;

interface Values
  extends Pick<
    SimulateOptions,
    "solo" | "soloDate" | "peers" | "threads" | "conformance" | "quiesce" | "compareResults"
  > {
  readonly seeds: readonly [number, number];
  readonly machine?: string;
  readonly commands?: string;
  readonly from?: string;
  readonly fromCommands?: string;
  readonly for: number;
  readonly stuck?: number;
  readonly trace?: number;
  readonly page?: string;
  readonly json?: true;
  readonly keep?: readonly number[];
  readonly quiet?: true;
  readonly until?: number;
  readonly deployAt?: number;
}

/** The modules, as they were typed. */
type Modules = Pick<Values, "machine" | "from">;

/** The subcommand `simulate`. @returns the exit code. @throws UsageError */
export function simulateSeeds(args: string[]): Promise<number> {
  const command = declareCommand("flotilla simulate", SUMMARY, DETAILS)
    .addOption(new Option("--seeds <a..b>", "the seeds to run").argParser(parseSeeds).default([1, 100], "1..100"))
    .option("--machine <module>", "a state machine, or classes of objects (default: the map)", asPath)
    .option("--commands <module>", 'the workload, exported as "simulation" (default: that of --machine)', asPath)
    .option("--from <module>", "the previous release: each run begins with it, and then deploys --machine", asPath)
    .option("--from-commands <module>", "the workload of the previous release (default: that of --from)", asPath)
    .addOption(
      new Option("--for <time>", "how long each seed's faults last").argParser(parseTime).default(60_000, "60s"),
    )
    .option("--solo", "runs the machine only alone, without a cluster, which suits a unit test")
    .option("--no-solo", "runs only clusters (default: first the solo runs of all seeds, then their clusters)")
    .option("--solo-date <date>", "when every solo run begins, such as 2026-01-01 (default: each run decides)")
    .option("--peers <n>", "number of peers, 1 to 7 (default: each seed decides)", integer(1, 7))
    .option("--threads <n>", "number of threads (default: one for each core)", integer(0, 1_024))
    .option("--stuck <time>", "fails a call of your code that takes this long (default: 10s)", parseTime)
    .option("--conformance", "also compares everything that each peer does with the reference")
    .option(
      "--quiesce",
      "in every seed, clients pause, the cluster sleeps, and spare followers may wait for a heartbeat",
    )
    .option("--no-quiesce", "in no seed (default: in half of the seeds; never with --conformance)")
    .option("--no-compare-results", "accepts results and answers that differ between peers")
    .option("--trace <n>", "how many of a failed run's last events to print (default: 20)", integer(1, 1_000_000))
    .option(
      "--page <file>",
      "writes the first failure as HTML to read step by step, or deletes an old page if all holds",
      asPath,
    )
    .option("--json", "prints the whole result as one JSON document")
    .optionsGroup("The printed command that replays a failure leaves out what the failure does not need:")
    .option("--keep <indexes>", "injects only these of the seed's faults, such as 0,4, or none", parseIndexes)
    .option("--quiet", "runs without noise on the links")
    .option("--until <time>", "ends the faults earlier than --for", parseTime)
    .option("--deploy-at <time>", "with --from, deploys at this time instead of the seed's", parseTime);
  return runDeclared(command, args, (values: Values) => interruptible("", (signal) => runSeeds(values, signal)));
}

function optionsOf(values: Values): SimulateOptions {
  const { for: forMs, machine, from, stuck, trace, page, json, keep, quiet, until, deployAt, ...unchanged } = values;
  const reduction = {
    ...(quiet && { quiet }),
    ...(keep && { keep }),
    ...(until !== undefined && { untilMs: until }),
    ...(deployAt !== undefined && { deployAtMs: deployAt }),
  };
  return {
    ...unchanged,
    forMs,
    machine: moduleUrl("--machine", machine),
    commands: moduleUrl("--commands", values.commands),
    from: moduleUrl("--from", from),
    fromCommands: moduleUrl("--from-commands", values.fromCommands),
    stuckMs: stuck === undefined ? undefined : Math.round(stuck),
    traceLines: trace,
    reduction: Object.keys(reduction).length > 0 ? reduction : undefined,
  };
}

async function runSeeds(values: Values, signal: AbortSignal): Promise<number> {
  const options = optionsOf(values);
  if (values.page !== undefined) await checkPagePath(values.page);
  const began = performance.now();
  const progress = progressOn(stderr, values.seeds[1] - values.seeds[0] + 1);
  try {
    const report = await simulate({ ...options, signal, ...progress.listeners }).catch(reportOfFailure);
    progress.end();
    const wallSeconds = (performance.now() - began) / 1_000;
    stdout.write(
      values.json ? `${toJsonText({ ...report, wallSeconds }, 2)}\n` : formatReport(report, wallSeconds, values),
    );
    if (values.page !== undefined) {
      const news = await updatePage(values.page, report, options, values);
      (values.json ? stderr : stdout).write(`${news}\n`);
    }
    return report.failures.length > 0 ? 1 : 0;
  } catch (error) {
    progress.end();
    if (error instanceof RaftError && error.code === "ERR_INVALID_OPTION") throw new UsageError(error.message);
    throw error;
  }
}

/** Writes the page of the first failure, or deletes that of an earlier run. @returns what to tell the user. */
async function updatePage(path: string, report: SimulationReport, options: SimulateOptions, modules: Modules) {
  const [failure] = report.failures;
  if (failure === undefined) {
    const isRemoved = await removeOldPage(path);
    return isRemoved
      ? `nothing failed, so the old page ${resolve(path)} is deleted`
      : "nothing failed, so there is no page";
  }
  const drawing = { ...options, threads: options.threads ?? 1 };
  await writeFile(path, await drawFailure(failure, drawing, commandOf(failure, modules)));
  return `the page of seed ${failure.seed} is ${resolve(path)}`;
}

function reportOfFailure(error: unknown): SimulationReport {
  if (error instanceof SimulationError) return error.report;
  throw error;
}

function formatReport(report: SimulationReport, wallSeconds: number, modules: Modules): string {
  const lines: string[] = [];
  const [failure, ...others] = report.failures;
  if (failure !== undefined) {
    const { seed, result, faults, trace, steps, commands = [] } = failure;
    const { check, message, atMs } = result.violation ?? { check: "", message: "", atMs: 0 };
    lines.push(`seed ${seed}: ${check}, after ${formatSeconds(atMs, 3)}`, `  ${message}`, "");
    if (faults.length > 0) lines.push("the faults that lead to it:", ...faults.map((fault) => `  ${fault}`), "");
    if (commands.length > 0) lines.push("the last commands:", ...commands, "");
    const part =
      steps?.length === trace.length ? "all steps" : `the last of ${steps?.length} steps (--trace <n> shows more)`;
    const title = steps ? `the machine fails without a cluster; ${part}:` : "the last events (--trace <n> shows more):";
    if (trace.length > 0) lines.push(title, trace.join("\n"), "");
    lines.push("to replay it:", `  ${commandOf(failure, modules)}`, "");
  }
  for (const other of others)
    lines.push(`seed ${other.seed} fails ${other.result.violation?.check}: ${commandOf(other, modules)}`);
  lines.push(...report.warnings.map((warning) => `warning: ${warning}`));
  const speed = Math.round(report.seconds / wallSeconds);
  const played = `${counted(report.seeds, "seed")}, ${Math.round(report.seconds)} simulated seconds`;
  const verdict = report.failures.length === 0 ? "all holds" : `${report.failures.length} failed`;
  lines.push(`${verdict}: ${played} in ${wallSeconds.toFixed(1)} s, ${speed} a second`);
  for (const kind of ["commands", "queries"] as const) {
    lines.push(`  ${kind}: ${report[kind].succeeded} succeeded, ${report[kind].threw} threw`);
  }
  if (report.deploys !== undefined) {
    const { started, refused, replayedByOld, replayedByNew } = report.deploys;
    lines.push(`  deploys: ${started} started, ${refused} refused at first`);
    lines.push(`  replays of old commands: ${replayedByOld} by the old machine, ${replayedByNew} by the new one`);
  }
  if (report.soloCalls > 0) {
    lines.push(`  calls in solo runs: ${report.soloCalls}`, `  longest solo run: ${report.longestSoloRun} commands`);
  }
  return `${lines.join("\n")}\n`;
}

/** The command that replays a failure. */
function commandOf({ replay }: SimulationFailure, { machine, from }: Modules): string {
  const parts = ["flotilla simulate", replay];
  if (machine !== undefined) parts.push(`--machine ${shellWord(machine)}`);
  if (from !== undefined) parts.push(`--from ${shellWord(from)}`);
  return parts.join(" ");
}

/** Shows progress on a single line. Prints nothing if `stream` is not a terminal. */
function progressOn(stream: Output, count: number) {
  let shown = 0;
  const show = (text: string): void => {
    if (!stream.isTTY || performance.now() - shown < PROGRESS_EVERY_MS) return;
    shown = performance.now();
    stream.write(`\r${text}\x1b[K`);
  };
  return {
    listeners: {
      onResult: (_result: unknown, played: number) => show(`${played} of ${count} seeds`),
      onSoloProgress: (played: number) => show(`solo runs: ${played} of ${count} seeds`),
    },
    end: (): void => {
      if (shown > 0) stream.write("\r\x1b[K");
    },
  };
}

function parseSeeds(text: string): readonly [number, number] {
  const match = /^(\d+)(?:\.\.(\d+))?$/.exec(text);
  const [first, last] = [Number(match?.[1]), Number(match?.[2] ?? match?.[1])];
  if (match === null || last < first) throw new UsageError("expected a range such as 1..100");
  return [first, last];
}

/** @returns milliseconds. */
function parseTime(text: string): number {
  const match = /^(\d+(?:\.\d+)?)(ms|s|m|h)$/.exec(text);
  if (match === null) throw new UsageError("expected a time such as 500ms, 90s or 10m");
  return Number(match[1]) * UNITS[match[2] as keyof typeof UNITS];
}

function parseIndexes(text: string): readonly number[] {
  if (text === "none") return [];
  if (!/^\d+(,\d+)*$/.test(text)) throw new UsageError("expected indexes such as 0,4, or none");
  return text.split(",").map(Number);
}

function moduleUrl(flag: string, path: string | undefined): URL | undefined {
  if (path === undefined) return undefined;
  const file = resolve(path);
  if (!existsSync(file)) throw new UsageError(`${flag}: there is no file "${path}"`);
  return pathToFileURL(file);
}
