import { existsSync } from "node:fs";
import { writeFile } from "node:fs/promises";
import { resolve } from "node:path";
import { pathToFileURL } from "node:url";
import { RaftError } from "../base/errors.ts";
import { toJsonText } from "../tools/testing/json-text.ts";
import { drawFailure } from "../tools/testing/simulator/draw-failure.ts";
import type { SimulationFailure } from "../tools/testing/simulator/investigate.ts";
import { type SimulateOptions, type SimulationReport, simulate } from "../tools/testing/simulator/simulate.ts";
import { listenForInterrupt } from "./interrupt.ts";
import { type Output, stderr, stdout } from "./output.ts";
import { parseInteger, parseOptions, printAnswer, UsageError } from "./usage.ts";

const HELP = `flotilla simulate: runs clusters with faults in virtual time, one for each seed, and checks every property of Raft

Options:
  --seeds <a>..<b>    the seeds to run (default: 1..100)
  --machine <module>  a state machine whose module exports a workload as "simulation" (default: the key-value map)
  --for <time>        how long the faults of each seed last, such as 500ms, 90s or 10m (default: 60s)
  --solo              runs the machine only alone, without a cluster, which suits a unit test
  --no-solo           runs only clusters (default: first the solo runs of all seeds, then their clusters)
  --solo-date <date>  the date at which every solo run begins, such as 2026-01-01 (default: each run decides)
  --peers <n>         number of peers, 1 to 7 (default: each seed decides)
  --threads <n>       number of threads (default: one for each core)
  --stuck <time>      a seed fails if one call of your code takes this long, unless --threads is 0 (default: 10s)
  --conformance       also compares everything that each peer does with the reference
  --quiesce           in every seed, clients pause, the idle cluster sleeps, and spare followers may wait for a heartbeat
  --no-quiesce        in no seed (default: in half of the seeds; never with --conformance)
  --no-compare-results
                      accepts results and answers that differ between peers
  --trace <n>         how many of a failed run's last events to print (default: 20)
  --page <file>       writes the first failure as an HTML file, in which it can be read step by step
  --json              prints the whole result as one JSON document
  --help              this text

For a failing seed it prints the command that replays it. These options leave out what the failure does not need:
  --keep <indexes>    injects only these of the seed's faults, such as 0,4, or none
  --quiet             runs without noise on the links
  --until <time>      ends the faults earlier than --for

Exit codes: 0 all properties hold, 1 one does not or every call threw, 2 wrong usage, 130 interrupted.
`;

const UNITS = { ms: 1, s: 1_000, m: 60_000, h: 3_600_000 } as const;
const PROGRESS_EVERY_MS = 500;
const FLAGS = {
  seeds: { type: "string", default: "1..100" },
  machine: { type: "string" },
  for: { type: "string", default: "60s" },
  solo: { type: "boolean" },
  "no-solo": { type: "boolean", default: false },
  "solo-date": { type: "string" },
  peers: { type: "string" },
  threads: { type: "string" },
  stuck: { type: "string" },
  conformance: { type: "boolean", default: false },
  quiesce: { type: "boolean" },
  "no-quiesce": { type: "boolean", default: false },
  "no-compare-results": { type: "boolean", default: false },
  trace: { type: "string" },
  keep: { type: "string" },
  quiet: { type: "boolean", default: false },
  until: { type: "string" },
  page: { type: "string" },
  json: { type: "boolean", default: false },
  help: { type: "boolean", default: false },
} as const;

/** The subcommand `simulate`. @returns the exit code. */
export async function simulateSeeds(args: string[]): Promise<number> {
  const values = parseOptions(args, FLAGS);
  if (values.help) return printAnswer(HELP);
  if (values.quiesce && values["no-quiesce"]) throw new UsageError("give either --quiesce or --no-quiesce, not both");
  if (values.solo && values["no-solo"]) throw new UsageError("give either --solo or --no-solo, not both");
  const seeds = parseSeeds(values.seeds);
  const count = seeds[1] - seeds[0] + 1;
  const { keep, quiet, until } = values;
  const isReduced = keep !== undefined || quiet || until !== undefined;
  const options: SimulateOptions = {
    seeds,
    forMs: parseTime("for", values.for),
    machine: values.machine === undefined ? undefined : moduleUrl(values.machine),
    peers: values.peers === undefined ? undefined : parseInteger("peers", values.peers, 1, 7),
    threads: values.threads === undefined ? undefined : parseInteger("threads", values.threads, 0, 1_024),
    stuckMs: values.stuck === undefined ? undefined : Math.round(parseTime("stuck", values.stuck)),
    conformance: values.conformance,
    quiesce: values["no-quiesce"] ? false : values.quiesce,
    solo: values["no-solo"] ? false : values.solo,
    soloDate: values["solo-date"],
    compareResults: !values["no-compare-results"],
    traceLines: values.trace === undefined ? undefined : parseInteger("trace", values.trace, 1, 1_000_000),
    reduction: isReduced
      ? {
          quiet,
          ...(keep !== undefined && { keep: parseIndexes(keep) }),
          ...(until !== undefined && { untilMs: parseTime("until", until) }),
        }
      : undefined,
  };
  const interrupt = listenForInterrupt();
  const began = performance.now();
  const progress = progressOn(stderr, count);
  try {
    const report = await simulate({ ...options, signal: interrupt.signal, ...progress.listeners });
    progress.end();
    const wallSeconds = (performance.now() - began) / 1_000;
    const [failure] = report.failures;
    if (values.page !== undefined && failure !== undefined) {
      const drawing = { ...options, threads: options.threads ?? 1 };
      await writeFile(values.page, await drawFailure(failure, drawing, commandOf(failure, values.machine)));
    }
    stdout.write(
      values.json
        ? `${toJsonText({ ...report, wallSeconds }, 2)}\n`
        : formatReport(report, wallSeconds, values.machine),
    );
    return report.failures.length > 0 ? 1 : 0;
  } catch (error) {
    progress.end();
    if (interrupt.signal.aborted) return interrupt.exitCode;
    if (error instanceof RaftError && error.code === "ERR_INVALID_OPTION") throw new UsageError(error.message);
    throw error;
  } finally {
    interrupt.release();
  }
}

function formatReport(report: SimulationReport, wallSeconds: number, machine: string | undefined): string {
  const lines: string[] = [];
  const [failure, ...others] = report.failures;
  if (failure !== undefined) {
    const { seed, result, faults, trace, steps } = failure;
    const { check, message, atMs } = result.violation ?? { check: "", message: "", atMs: 0 };
    lines.push(`seed ${seed}: ${check}, after ${(atMs / 1_000).toFixed(3)} s`, `  ${message}`, "");
    if (faults.length > 0) lines.push("the faults that are left:", ...faults.map((fault) => `  ${fault}`), "");
    const part =
      steps?.length === trace.length ? "all steps" : `the last of ${steps?.length} steps (--trace <n> shows more)`;
    const title = steps ? `the machine fails without a cluster; ${part}:` : "the last events (--trace <n> shows more):";
    if (trace.length > 0) lines.push(title, trace.join("\n"), "");
    lines.push("to replay it:", `  ${commandOf(failure, machine)}`, "");
  }
  for (const other of others)
    lines.push(`seed ${other.seed} fails ${other.result.violation?.check}: ${commandOf(other, machine)}`);
  lines.push(...report.warnings.map((warning) => `warning: ${warning}`));
  const speed = Math.round(report.seconds / wallSeconds);
  const played = `${report.seeds} ${report.seeds === 1 ? "seed" : "seeds"}, ${Math.round(report.seconds)} simulated seconds`;
  const verdict = report.failures.length === 0 ? "all holds" : `${report.failures.length} failed`;
  lines.push(`${verdict}: ${played} in ${wallSeconds.toFixed(1)} s, ${speed} a second`);
  for (const kind of ["commands", "queries"] as const) {
    lines.push(`  ${kind}: ${report[kind].succeeded} succeeded, ${report[kind].threw} threw`);
  }
  if (report.soloCalls > 0) {
    lines.push(`  calls in solo runs: ${report.soloCalls}`, `  longest solo run: ${report.longestSoloRun} commands`);
  }
  return `${lines.join("\n")}\n`;
}

/** The command that replays a failure. */
function commandOf({ replay }: SimulationFailure, machine: string | undefined): string {
  return `flotilla simulate ${replay}${machine === undefined ? "" : ` --machine ${machine}`}`;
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
  if (match === null) throw new UsageError(`--seeds: expected a range such as 1..100, got "${text}"`);
  if (last < first) throw new UsageError(`--seeds: there is no seed in "${text}"`);
  return [first, last];
}

function parseTime(option: string, text: string): number {
  const match = /^(\d+(?:\.\d+)?)(ms|s|m|h)$/.exec(text);
  if (match === null) throw new UsageError(`--${option}: expected a time such as 500ms, 90s or 10m, got "${text}"`);
  return Number(match[1]) * UNITS[match[2] as keyof typeof UNITS];
}

function parseIndexes(text: string): readonly number[] {
  if (text === "none") return [];
  if (!/^\d+(,\d+)*$/.test(text)) throw new UsageError(`--keep: expected indexes such as 0,4, or none, got "${text}"`);
  return text.split(",").map(Number);
}

function moduleUrl(path: string): URL {
  const file = resolve(path);
  if (!existsSync(file)) throw new UsageError(`--machine: there is no file "${path}"`);
  return pathToFileURL(file);
}
