import { inspect } from "node:util";
import { wallNow } from "../../../timers.ts";
import { UsageError } from "../../text/usage-error.ts";
import { isSingleRun, SINGLE_RUN, supportedPart } from "../report/supported.ts";
import { resultTables } from "../report/table.ts";
import { type Bench, type BenchContext, CannotRun, type Row } from "./bench.ts";
import { measureBusy, warningsAbout } from "./busy.ts";
import type { BenchDocument, BenchResult, Machine, Skipped } from "./document.ts";
import { type Sample, summarize } from "./figures.ts";
import { temporaryFolder } from "./folder.ts";
import { describeMachine, machineLine } from "./machine.ts";

export const ENDED = "ended early";

export interface BenchPlan {
  readonly benches: readonly Bench[];
  readonly quick: boolean;
  /** The flags on the command line, by name. Each is an option of at least one of the benchmarks. */
  readonly flags: Readonly<Record<string, string>>;
  /** The command and the arguments of a script. Undefined for `flotilla bench`. */
  readonly script?: { readonly command: string; readonly positionals: readonly string[] } | undefined;
  /** The directory for the stores. Undefined: the system's temporary directory. */
  readonly directory: string | undefined;
  /** Aborts the benchmarks. The results so far are kept. */
  readonly signal: AbortSignal;
  /** Prints tables and errors. */
  readonly print: (text: string) => void;
  /** How many columns a table may have. Default 120. */
  readonly width?: number | undefined;
  /** Reports what is being measured. */
  readonly progress: (what: string) => void;
}

/**
 * Runs the benchmarks in sequence and prints a table for each. If one fails, the others still run.
 * @throws UsageError before anything is measured.
 */
export async function runBenches(
  plan: BenchPlan,
): Promise<{ readonly document: BenchDocument; readonly failed: number }> {
  const { benches, signal, print, progress } = plan;
  const runs = new Map(benches.map((bench) => [bench, prepare(bench, plan)]));
  await using folder = await temporaryFolder(plan.directory);
  // Other programs cannot distort figures in virtual time.
  const isRealTime = !("virtual" in plan.flags);
  let machine = describeMachine(folder.path);
  if (isRealTime) machine = await withBusy(machine);
  const warningsNow = () => (isRealTime ? warningsAbout(machine) : []);
  const at = new Date(wallNow()).toISOString();
  print(`${machineLine(machine)}\n${warningLines(warningsNow())}`);
  const results: BenchResult[] = [];
  const skipped: Skipped[] = [];
  let failed = 0;
  for (const [bench, run] of runs) {
    if (signal.aborted) {
      skipped.push({ bench: bench.name, reason: ENDED });
      continue;
    }
    const found: BenchResult[] = [];
    const missing: Skipped[] = [];
    const skip = (reason: string) => void missing.push({ bench: bench.name, reason });
    const context: BenchContext = {
      folder: folder.path,
      signal,
      positionals: plan.script?.positionals ?? [],
      progress: (what) => progress(`${bench.name}: ${what}`),
      report: (row, samples) => void found.push(resultOf(bench.name, row, samples)),
      skip,
      fail(reason) {
        skip(reason);
        failed++;
      },
    };
    await run(context).catch((error: unknown) => {
      if (signal.aborted) skip(ENDED);
      else if (error instanceof CannotRun) skip(error.message);
      else if (error instanceof UsageError) throw error;
      else context.fail(inspect(error));
    });
    results.push(...found);
    skipped.push(...missing);
    print(section(`${bench.name}: ${bench.summary}`, found, missing, plan.width));
    if (isRealTime && found.length > 0 && !signal.aborted) machine = await withBusy(machine);
  }
  const warnings = warningsNow();
  if (warnings.length > 0) print(warningLines(warnings));
  const document: BenchDocument = { format: 1, at, command: commandLine(plan), machine, results, skipped, warnings };
  return { document, failed };
}

export function resultOf(bench: string, row: Row, samples: readonly Sample[]): BenchResult {
  const { series = "flotilla", parameters, notes = [] } = row;
  const summary = summarize(samples);
  return { bench, series, parameters, ...summary, notes: [...summary.notes, ...notes] };
}

/** Measures the machine's other work once more, and keeps the most. */
export async function withBusy(machine: Machine): Promise<Machine> {
  const busy = await measureBusy();
  return busy === undefined ? machine : { ...machine, busy: Math.max(busy, machine.busy ?? 0) };
}

/** Formats warnings for the terminal. */
export function warningLines(warnings: readonly string[]): string {
  return warnings.map((text) => `\nWarning: ${text}\n`).join("");
}

/** Reads a benchmark's options. @throws UsageError that names the benchmark, since others may accept the value. */
function prepare(bench: Bench, { quick, flags }: BenchPlan) {
  try {
    return bench.prepare(flags, quick);
  } catch (error) {
    throw error instanceof UsageError ? new UsageError(`${bench.name}: ${error.message}`) : error;
  }
}

/** The table of a benchmark, with its notes and what was not run. */
export function section(
  title: string,
  all: readonly BenchResult[],
  missing: readonly Skipped[],
  width?: number,
): string {
  const results = all.map(supportedPart);
  const lines = [`\n${title}`];
  if (results.length > 0) lines.push("", resultTables(results, width));
  if (results.length > 0 && isSingleRun(results)) lines.push("", SINGLE_RUN);
  for (const note of new Set(results.flatMap((result) => result.notes ?? []))) lines.push("", note);
  for (const { reason } of missing) lines.push("", `not run: ${reason}`);
  return `${lines.join("\n")}\n`;
}

function commandLine({ benches, quick, flags, script, directory }: BenchPlan): string {
  const words = script
    ? [script.command, ...script.positionals]
    : ["flotilla bench", ...benches.map(({ name }) => name)];
  const all = { ...flags, ...(directory !== undefined && { directory }) };
  const isSwitch = (name: string) => benches.some(({ options }) => options[name]?.isSwitch);
  const options = Object.entries(all).map(([name, value]) => (isSwitch(name) ? `--${name}` : `--${name} ${value}`));
  return [...words, ...(quick ? ["--quick"] : []), ...options].join(" ");
}
