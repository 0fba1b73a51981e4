import { mkdir, open, readFile, writeFile } from "node:fs/promises";
import { join } from "node:path";
import { messageOf } from "../../../base/thrown.ts";
import { toText } from "../../../tools/testing/history-file/text.ts";
import { listenForInterrupt } from "../../interrupt.ts";
import { stderr, stdout } from "../../output.ts";
import { parseWithArguments, printAnswer, UsageError } from "../../usage.ts";
import { drawCharts } from "../report/charts.ts";
import { drawReport } from "../report/page.ts";
import type { Bench } from "./bench.ts";
import type { BenchDocument } from "./document.ts";
import { type BenchPlan, runBenches, warningLines } from "./run.ts";

/** A command line that runs benchmarks: `flotilla bench`, or a script. */
export interface BenchCommand {
  /** The first lines of its help. */
  readonly usage: string;
  readonly benches: readonly Bench[];
  /** Interprets the arguments that are not options. @param flags the options, by name. @throws UsageError */
  select(
    positionals: readonly string[],
    flags: Readonly<Record<string, unknown>>,
  ): Pick<BenchPlan, "benches" | "script">;
}

const helpText = ({ usage, benches }: BenchCommand) => `${usage}
Lists are comma-separated: --outstanding 1,64.

Options:
  --quick            smaller sizes and a single run of each: for a first look, not for results
  --json <file>      writes all results to a file
  --report <folder>  draws the results: a self-contained index.html, each chart as SVG, and results.json
  --from <file>      runs nothing, and draws the results that --json wrote earlier; needs --report
  --directory <path> the folder for the stores (default: the temporary directory, if it is on a disk)
  --help             this text

Benchmarks and their options, with the default and, if it differs, the default with --quick:
${benches.map(helpOf).join("\n")}

When interrupted, it still writes and draws the results so far.

Exit codes: 0 all ran or cannot run on this machine, 1 one failed, 2 wrong usage, 130 interrupted.
`;

function helpOf({ name, summary, options }: Bench): string {
  const lines = Object.entries(options).map(([option, { default: usual, quick, help }]) => {
    const defaults = usual === quick ? usual : `${usual}; ${quick}`;
    return `    --${option.padEnd(14)} ${help}${defaults && ` (${defaults})`}`;
  });
  return [`  ${name.padEnd(12)} ${summary}`, ...lines].join("\n");
}

const COMMON_OPTIONS = {
  quick: { type: "boolean", default: false },
  json: { type: "string" },
  report: { type: "string" },
  from: { type: "string" },
  directory: { type: "string" },
  help: { type: "boolean", default: false },
} as const;

/** @returns the exit code. @throws UsageError */
export async function runCommand(command: BenchCommand, args: string[]): Promise<number> {
  const names = new Set(command.benches.flatMap(({ options }) => Object.keys(options)));
  const texts = Object.fromEntries([...names].map((name) => [name, { type: "string" as const }]));
  const { values, positionals } = parseWithArguments(args, { ...texts, ...COMMON_OPTIONS });
  const { quick, json, report, from, directory, help } = values;
  if (help) return printAnswer(helpText(command));
  if (from !== undefined) {
    if (report === undefined) throw new UsageError("--from: --report is missing, which names the output folder");
    const others = Object.entries({ ...values, from: undefined, report: undefined });
    const ignored = [...positionals, ...others.flatMap(([name, value]) => (value ? [`--${name}`] : []))];
    if (ignored.length > 0)
      throw new UsageError(`--from runs nothing: it can only be combined with --report, not ${ignored[0]}`);
    const document = await readDocument(from);
    await prepareReport(report);
    stdout.write(warningLines(document.machine));
    await writeReport(report, document);
    return 0;
  }
  const { benches, script } = command.select(positionals, values);
  const flags: Record<string, string> = {};
  for (const name of names) {
    const value: unknown = (values as Readonly<Record<string, unknown>>)[name];
    if (typeof value !== "string") continue;
    flags[name] = value;
    if (benches.some(({ options }) => Object.hasOwn(options, name))) continue;
    throw new UsageError(`--${name} is not an option of ${benches.map((one) => one.name).join(", ")}`);
  }
  if (json !== undefined) await prepareFile("--json", json);
  if (report !== undefined) await prepareReport(report);
  const interrupt = listenForInterrupt();
  try {
    const { document, failed } = await runBenches({
      benches,
      quick,
      flags,
      script,
      directory,
      signal: interrupt.signal,
      print: (text) => void stdout.write(text),
      progress: (what) => void stderr.write(`${what}\n`),
    });
    if (json !== undefined) await writeFile(json, `${JSON.stringify(document, undefined, 2)}\n`);
    if (report !== undefined) await writeReport(report, document);
    if (!interrupt.signal.aborted) return failed === 0 ? 0 : 1;
    stderr.write("flotilla bench: ended early\n");
    return interrupt.exitCode;
  } finally {
    interrupt.release();
  }
}

/** Checks that the report can be written before hours are spent measuring. @throws UsageError */
async function prepareReport(folder: string): Promise<void> {
  try {
    await mkdir(folder, { recursive: true });
  } catch (error) {
    throw new UsageError(`--report: "${folder}" cannot be a folder: ${messageOf(error)}`);
  }
  await prepareFile("--report", join(folder, "results.json"));
}

/** Checks that a file can be written, without changing its content. @throws UsageError */
async function prepareFile(option: string, path: string): Promise<void> {
  try {
    await (await open(path, "a")).close();
  } catch (error) {
    throw new UsageError(`${option}: "${path}" cannot be written: ${messageOf(error)}`);
  }
}

async function writeReport(folder: string, document: BenchDocument): Promise<void> {
  await writeFile(join(folder, "results.json"), `${JSON.stringify(document, undefined, 2)}\n`);
  await writeFile(join(folder, "index.html"), drawReport(document));
  for (const { name, svg } of drawCharts(document.results)) await writeFile(join(folder, `${name}.svg`), svg);
  stdout.write(`${join(folder, "index.html")}\n`);
}

/** Reads a file written by --json. @throws UsageError if it contains anything else. */
async function readDocument(file: string): Promise<BenchDocument> {
  let document: unknown;
  try {
    document = JSON.parse(toText(await readFile(file)));
  } catch (error) {
    throw new UsageError(`--from: "${file}" cannot be read: ${messageOf(error)}`);
  }
  if (!isDocument(document)) throw new UsageError(`--from: "${file}" was not written by --json`);
  return document;
}

/** Whether a value has the shape of a document. The file may come from another program. */
function isDocument(value: unknown): value is BenchDocument {
  if (typeof value !== "object" || value === null) return false;
  const { format, machine, results, skipped } = value as Partial<Record<keyof BenchDocument, unknown>>;
  const isMachine = typeof machine === "object" && machine !== null && "versions" in machine;
  return format === 1 && isMachine && Array.isArray(results) && Array.isArray(skipped);
}
