// The command line of benchmarks, for `flotilla bench` and for the scripts in `bench`.
import { type Command, Option } from "commander";
import type { Bench } from "../../tools/bench/harness/bench.ts";
import { warningsOf } from "../../tools/bench/harness/busy.ts";
import { type BenchPlan, runBenches, warningLines } from "../../tools/bench/harness/run.ts";
import { prepareFile, prepareReport, writeDocument, writeReport } from "../../tools/bench/report/files.ts";
import { readDocument } from "../../tools/bench/report/read-document.ts";
import { UsageError } from "../../tools/text/usage-error.ts";
import { declareCommand, runDeclared } from "../declaration.ts";
import { listenForInterrupt } from "../interrupt.ts";
import { outputWidth, stderr, stdout } from "../output.ts";
import { asPath } from "../values.ts";

const DETAILS = `Lists are comma-separated: --outstanding 1,64.
When interrupted, it still writes and draws the results so far.

Exit codes: 0 all ran or cannot run on this machine, 1 one failed, 2 wrong usage, 130 interrupted.`;

export interface BenchCommand {
  /** As it is typed. */
  readonly name: string;
  readonly description: string;
  /** How the help shows the arguments that are not options. Without it there must be none. */
  readonly positionals?: string | undefined;
  readonly benches: readonly Bench[];
  /** Interprets those arguments. @throws UsageError */
  select(positionals: readonly string[], flags: BenchPlan["flags"]): Pick<BenchPlan, "benches" | "script">;
}

interface Values {
  readonly quick?: true;
  readonly json?: string;
  readonly report?: string;
  readonly from?: string;
  readonly directory?: string;
}

/** @returns the exit code. @throws UsageError */
export function runCommand(declared: BenchCommand, args: string[]): Promise<number> {
  const command = declareCommand(declared.name, declared.description, DETAILS)
    .usage(`[options] ${declared.positionals ?? ""}`.trim())
    .allowExcessArguments(declared.positionals !== undefined)
    .option("--quick", "smaller sizes and a single run of each: for a first look, not for results")
    .option("--json <file>", "writes all results to a file", asPath)
    .option(
      "--report <folder>",
      "draws the results: a self-contained index.html, each chart as SVG, and results.json",
      asPath,
    )
    .option("--from <file>", "runs nothing, and draws the results that --json wrote earlier; needs --report", asPath)
    .option(
      "--directory <path>",
      "the folder for the stores (default: the temporary directory, if it is on a disk)",
      asPath,
    );
  const options = addOptionsOf(declared.benches, command);
  return runDeclared(command, args, (values: Values, positionals) => {
    if (values.from !== undefined) {
      const others = specified(command, command.options).filter(([flag]) => flag !== "from" && flag !== "report");
      return redraw(values.from, values.report, [...positionals, ...others.map(([flag]) => `--${flag}`)]);
    }
    const flags = Object.fromEntries(specified(command, options));
    return measure({ ...declared.select(positionals, flags), flags }, values);
  });
}

/**
 * Benchmarks share flags, but each has its own ranges and defaults. So the help lists a flag under each benchmark, while
 * the command accepts it once, as a text that the chosen benchmarks parse. @returns the options that it accepts.
 */
function addOptionsOf(benches: readonly Bench[], command: Command): Option[] {
  const listed = benches.flatMap(optionsOf);
  const visible = [...command.createHelp().visibleOptions(command), ...listed];
  command.configureHelp({ ...command.configureHelp(), visibleOptions: () => visible });
  const accepted = [...new Set(listed.map(({ flags }) => flags))].map((flags) => new Option(flags));
  for (const option of accepted) command.addOption(option);
  return accepted;
}

function optionsOf({ name, summary, options }: Bench): Option[] {
  return Object.entries(options).map(([flag, { help, default: usual, quick, virtual, isSwitch }]) => {
    const defaults = [usual, usual !== quick && `with --quick: ${quick}`, virtual && `with --virtual: ${virtual}`];
    return new Option(isSwitch ? `--${flag}` : `--${flag} <value>`, help)
      .default(usual || undefined, defaults.filter(Boolean).join("; "))
      .helpGroup(`${name}: ${summary}`);
  });
}

/** The flags and values of those options that are on the command line. */
function specified(command: Command, options: readonly Option[]): [flag: string, text: string][] {
  return options.flatMap((option) => {
    const value: unknown = command.getOptionValue(option.attributeName());
    return value === undefined ? [] : [[option.name(), String(value)]];
  });
}

async function redraw(from: string, report: string | undefined, [ignored]: readonly string[]): Promise<number> {
  if (report === undefined) throw new UsageError("--from: --report is missing, which names the output folder");
  if (ignored !== undefined) {
    throw new UsageError(`--from runs nothing: it can only be combined with --report, not ${ignored}`);
  }
  const document = await readDocument(from);
  await prepareReport("--report", report);
  stdout.write(warningLines(warningsOf(document)));
  stdout.write(`${await writeReport(report, document)}\n`);
  return 0;
}

async function measure(
  chosen: Pick<BenchPlan, "benches" | "script" | "flags">,
  { quick, json, report, directory }: Values,
): Promise<number> {
  for (const flag of Object.keys(chosen.flags)) {
    if (chosen.benches.some(({ options }) => Object.hasOwn(options, flag))) continue;
    throw new UsageError(`--${flag} is not an option of ${chosen.benches.map(({ name }) => name).join(", ")}`);
  }
  if (json !== undefined) await prepareFile("--json", json);
  if (report !== undefined) await prepareReport("--report", report);
  const interrupt = listenForInterrupt();
  try {
    const { document, failed } = await runBenches({
      ...chosen,
      quick: quick ?? false,
      directory,
      signal: interrupt.signal,
      print: (text) => void stdout.write(text),
      width: outputWidth(),
      progress: (what) => void stderr.write(`${what}\n`),
    });
    if (json !== undefined) await writeDocument(json, document);
    if (report !== undefined) stdout.write(`${await writeReport(report, document)}\n`);
    if (!interrupt.signal.aborted) return failed === 0 ? 0 : 1;
    stderr.write("flotilla bench: ended early\n");
    return interrupt.exitCode;
  } finally {
    interrupt.release();
  }
}
