import { resolve } from "node:path";
import { runCommand } from "../../src/cli/bench/command-line.ts";
import { type BenchContext, type BenchDefinition, defineBench } from "../../src/tools/bench/harness/bench.ts";
import { ratio } from "../../src/tools/bench/harness/figures.ts";
import { type Options, option, TIMES } from "../../src/tools/bench/harness/options.ts";
import { type Contestant, compare, type Rounds } from "../../src/tools/bench/harness/rounds.ts";
import { number } from "../../src/tools/text/parsers.ts";
import { UsageError } from "../../src/tools/text/usage-error.ts";

// Runs a benchmark that does not ship with the command line, the tables and the reports of `flotilla bench`.

export const ROUNDS = { ...TIMES.runs, flag: "rounds", default: "3", help: "number of interleaved rounds" };
export const SCRIPT_TIMES = {
  runs: ROUNDS,
  warmUp: { ...TIMES.warmUp, default: "4" },
  seconds: { ...TIMES.seconds, parse: number(0.001, 3_600), default: "2" },
};

/** An option that names a folder. Its value is an absolute path, or undefined. */
export function folderOption(help: string) {
  return option((text) => (text === "" ? undefined : resolve(text)), help);
}

/** The option `--profile`. Its value is the flags for a contestant's Node. */
export const PROFILE = option(
  (text) => (text === "" ? [] : ["--cpu-prof", `--cpu-prof-dir=${resolve(text)}`]),
  "a folder for CPU profiles of the contestants' threads",
);

/** @param script `positionals` describes the arguments that are not options. Without it there must be none. */
export async function runScript<Declared extends Options>(
  script: BenchDefinition<Declared> & { readonly positionals?: string },
): Promise<void> {
  const benches = [defineBench(script)];
  const command = `node bench/${script.name}.ts`;
  const select = (positionals: readonly string[]) => ({ benches, script: { command, positionals } });
  try {
    const declared = { name: command, description: "", positionals: script.positionals, benches, select };
    process.exitCode = await runCommand(declared, process.argv.slice(2));
  } catch (error) {
    if (!(error instanceof UsageError)) throw error;
    console.error(`${error.message}\nTry: ${command} --help`);
    process.exitCode = 2;
  }
}

/** Compares contestants in interleaved rounds. The rows of the others also show the first one's figures over their own. */
export function compareWithFirst(
  context: BenchContext,
  rounds: Rounds,
  contestants: readonly Contestant[],
): Promise<void> {
  const label = `${contestants[0]?.series} / this`;
  return compare(context, rounds, contestants, (own, first) =>
    Object.fromEntries(Object.keys(own.figures).map((name) => [`${name}: ${label}`, ratio(name, first, own)])),
  );
}
