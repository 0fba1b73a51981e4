import { tmpdir } from "node:os";
import { relative } from "node:path";
import { RaftError } from "../../base/errors/errors.ts";
import { localPath } from "../../base/options/local-path.ts";
import { wallNow } from "../../timers.ts";
import { UsageError } from "../text/usage-error.ts";
import { type BenchmarkOptions, type Combination, checkOptions, type ParameterLists } from "./benchmark-options.ts";
import { sampleFrom } from "./benchmark-sample.ts";
import { warningsAbout } from "./harness/busy.ts";
import type { BenchDocument, BenchResult } from "./harness/document.ts";
import { describeMachine, machineLine } from "./harness/machine.ts";
import { combinations } from "./harness/options.ts";
import { type RowContext, sweep } from "./harness/rounds.ts";
import { ENDED, resultOf, section, warningLines, withBusy } from "./harness/run.ts";
import { isVirtualResult, VIRTUAL_LOOP_NOTE } from "./harness/virtual.ts";
import { prepareFile, prepareReport, writeDocument, writeReport } from "./report/files.ts";

/**
 * Runs each combination of the parameters in interleaved rounds, so that all meet the same disturbances of the machine.
 * It shows its progress, and prints a table with the median of each figure over the rounds.
 *
 * If a run throws or the signal is aborted, it still prints and writes the runs that have finished.
 * @returns a result for each combination: the entries that `flotilla bench --json` writes under `results`.
 * @throws RaftError `ERR_INVALID_OPTION` before the first run, also if `json` or `report` cannot be written, and if `run`
 * returns anything but figures; whatever `run` throws; the reason of `signal`.
 */
export async function benchmark<const Lists extends ParameterLists = Record<never, never>>(
  options: BenchmarkOptions<Lists>,
): Promise<BenchResult[]> {
  checkOptions(options);
  const { name, print = (text: string) => void process.stdout.write(text) } = options;
  const { json, report } = await prepareFiles(options);
  const at = new Date(wallNow()).toISOString();
  const described = describeMachine(tmpdir());
  const results: BenchResult[] = [];
  let isComplete = false;
  try {
    await measureAll(options, results);
    isComplete = true;
    return results;
  } finally {
    const isRealTime = !results.every(isVirtualResult);
    const machine = isRealTime ? await withBusy(described) : described;
    const skipped = isComplete ? [] : [{ bench: name, reason: ENDED }];
    const table = section(name, results, skipped, (process.stdout.isTTY && process.stdout.columns) || undefined);
    const warnings = isRealTime ? warningsAbout(machine) : [];
    print(isRealTime ? `${machineLine(machine)}\n${table}${warningLines(warnings)}` : table);
    const document: BenchDocument = { format: 1, at, command: commandLine(), machine, results, skipped, warnings };
    if (json !== undefined) await writeDocument(json, document);
    if (report !== undefined) print(`${await writeReport(report, document)}\n`);
  }
}

/** Adds a result for each combination to `results`, even if it then rejects. */
function measureAll<Lists extends ParameterLists>(options: BenchmarkOptions<Lists>, results: BenchResult[]) {
  const { name, over = {}, runs = 3, seed = 1, signal = new AbortController().signal } = options;
  const { progress = (line: string) => void process.stderr.write(`${line}\n`) } = options;
  const context: RowContext = {
    signal,
    progress: (what) => progress(what === "" ? name : `${name}: ${what}`),
    report: (row, samples) => void results.push(resultOf(name, row, samples)),
    fail(reason) {
      throw new Error(reason);
    },
  };
  const rows = combinations<Record<string, number | string | boolean>>(over).map((values) => {
    const parameters = Object.entries(values).map(([key, value]) => [
      key,
      typeof value === "number" ? value : `${value}`,
    ]);
    return { values, parameters: Object.fromEntries(parameters), notes: [] as string[] };
  });
  return sweep(context, rows, runs, async (row, round) => {
    const combination = { ...row.values, seed: (seed + round - 1) >>> 0 } as Combination<Lists>;
    const sample = sampleFrom(await options.run(combination));
    if (sample.isVirtual) row.notes = [VIRTUAL_LOOP_NOTE];
    return sample;
  });
}

function commandLine(): string {
  const [, script, ...args] = process.argv;
  return ["node", ...(script === undefined ? [] : [relative(".", script)]), ...args].join(" ");
}

/** Finds out before the first run whether the files can be written. @returns their paths. */
async function prepareFiles(options: Pick<BenchmarkOptions, "json" | "report">) {
  const [json, report] = (["json", "report"] as const).map((key) =>
    options[key] === undefined ? undefined : localPath(`benchmark: ${key}`, options[key]),
  );
  try {
    if (report !== undefined) await prepareReport("benchmark: report", report);
    if (json !== undefined) await prepareFile("benchmark: json", json);
  } catch (error) {
    throw error instanceof UsageError ? new RaftError("ERR_INVALID_OPTION", error.message) : error;
  }
  return { json, report };
}
