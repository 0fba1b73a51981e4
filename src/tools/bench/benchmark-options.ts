import { isObject } from "../../base/is-object.ts";
import { invalidOption } from "../../base/options/invalid-option.ts";
import { strictOptions } from "../../base/options/option-names.ts";
import { FUNCTION, integerIn, optionType, required, SIGNAL } from "../../base/options/option-types.ts";
import type { LoopRun } from "./harness/loops.ts";

/** The values of each parameter of a benchmark, by its name. */
export type ParameterLists = Readonly<Record<string, readonly (number | string | boolean)[]>>;

/** What one run gets: a value of each parameter, and the seed of its round. */
export type Combination<Lists extends ParameterLists> = { readonly [Name in keyof Lists]: Lists[Name][number] } & {
  readonly seed: number;
};

/**
 * What one run has measured: the result of a loop, or figures of your own by name, or both in one object, as in
 * `{ ...result, elections: 2 }`. A name should include the unit. A figure that is undefined or not finite is left out,
 * and so is one that has the name of a property of the loop's result, such as `done`.
 */
export type BenchmarkRun = LoopRun | Readonly<Record<string, number | undefined>>;

/** Options of {@link benchmark}. */
export interface BenchmarkOptions<Lists extends ParameterLists = ParameterLists> {
  /** The title of the table, and the `bench` of each result. */
  readonly name: string;
  /** The parameters. Each combination of their values is a row, and the first varies slowest. Default: a single row. */
  readonly over?: Lists | undefined;
  /** The number of rounds, in each of which every combination runs once. Default 3. */
  readonly runs?: number | undefined;
  /** The seed of the first round, from 0 to 2^32 - 1. Each further round has the next. Default 1. */
  readonly seed?: number | undefined;
  /** Makes one run. It should start a new cluster, so that no run depends on the one before. */
  run(combination: Combination<Lists>): BenchmarkRun | Promise<BenchmarkRun>;
  /** A file for all results, as `--json` writes it. Default: none. */
  readonly json?: string | URL | undefined;
  /** A folder for the report and its charts, as `--report` writes it. It is created if it is missing. Default: none. */
  readonly report?: string | URL | undefined;
  /** Ends the benchmark after the current run, which is left out. To end that run early, pass it to the loop too. */
  readonly signal?: AbortSignal | undefined;
  /** Receives the table and the notes, as text that ends with a line break. Default: writes to stdout. */
  readonly print?: ((text: string) => void) | undefined;
  /** Receives a line, without a line break, before each run. Default: writes to stderr. */
  readonly progress?: ((line: string) => void) | undefined;
}

const OPTIONS = strictOptions<BenchmarkOptions>("benchmark: ", {
  name: required(optionType("a string that is not empty", (name) => typeof name === "string" && name !== "")),
  over: optionType("lists by name, such as { peers: [3, 5] }", (over) => isObject(over) && !(Symbol.iterator in over)),
  runs: integerIn(1, 1e6),
  seed: integerIn(0, 2 ** 32 - 1),
  run: required(FUNCTION),
  json: true,
  report: true,
  signal: SIGNAL,
  print: FUNCTION,
  progress: FUNCTION,
});

/** Checks all but the paths. @throws RaftError `ERR_INVALID_OPTION` */
export function checkOptions(options: Pick<BenchmarkOptions, "over">): void {
  OPTIONS.check(options);
  for (const [name, values] of Object.entries(options.over ?? {})) {
    const path = `benchmark: over.${name}`;
    if (name === "seed")
      throw invalidOption(path, "no such list, since the options seed and runs give the seeds", values);
    if (!Array.isArray(values) || values.length === 0 || !Array.from(values).every(isParameter)) {
      throw invalidOption(path, "a list of one or more finite numbers, strings or booleans", values);
    }
    if (new Set(values.map(String)).size < values.length) throw invalidOption(path, "each value only once", values);
  }
}

function isParameter(value: unknown): boolean {
  return Number.isFinite(value) || typeof value === "string" || typeof value === "boolean";
}
