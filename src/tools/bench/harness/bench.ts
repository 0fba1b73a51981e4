import type { Routing } from "../../../cluster/options/settings.ts";
import { parseFlag } from "../../text/parsers.ts";
import type { BenchResult, Incident } from "./document.ts";
import type { Sample } from "./figures.ts";
import { describeIncident } from "./incidents.ts";
import { flagOf, type Options, textOf, type Values } from "./options.ts";

/** Names a line of a benchmark's table. */
export interface Row extends Pick<BenchResult, "parameters" | "notes"> {
  /** Default: "flotilla". */
  readonly series?: string;
}

/** Where something runs, and what ends it early. */
export interface RunContext {
  /** A temporary folder on a disk, which is removed at the end. */
  readonly folder: string;
  readonly signal: AbortSignal;
  /** The option `routing` of the clusters that it starts. */
  readonly routing?: Routing | undefined;
}

export interface ProgressContext extends RunContext {
  /** Reports what is being measured. */
  progress(what: string): void;
}

export interface BenchContext extends ProgressContext {
  /** The arguments of a script that are not options. */
  readonly positionals: readonly string[];
  /** Adds a result, which summarizes a sample from each run. It is kept even if the benchmark fails later. */
  report(row: Row, samples: readonly Sample[]): void;
  /** Reports that a part cannot run on this machine, and what is missing. */
  skip(reason: string): void;
  /** Reports that a part has failed. The benchmark continues, and the command exits with code 1. */
  fail(reason: string): void;
}

/** A benchmark cannot run on this machine. The message says what is missing. */
export class CannotRun extends Error {
  override readonly name = "CannotRun";
}

/** A row cannot be measured. The benchmark fails, but continues with its other rows. */
export class Unmeasurable extends Error {
  override readonly name = "Unmeasurable";

  constructor(reason: string, incidents: readonly Incident[] = []) {
    super([reason, ...incidents.map(describeIncident)].join("; "));
  }
}

export interface BenchDefinition<Declared extends Options> {
  readonly name: string;
  readonly summary: string;
  readonly options: Declared;
  /** @param specified the flags that are on the command line. @throws CannotRun */
  run(context: BenchContext, values: Values<Declared>, specified: ReadonlySet<string>): Promise<void>;
}

export interface Bench {
  readonly name: string;
  readonly summary: string;
  /** The options by flag. */
  readonly options: Options;
  /** Parses the flags, so that mistakes are found before anything is measured. @throws UsageError */
  prepare(flags: Readonly<Record<string, string>>, quick: boolean): (context: BenchContext) => Promise<void>;
}

export function defineBench<Declared extends Options>({ run, ...bench }: BenchDefinition<Declared>): Bench {
  const declared = Object.entries(bench.options).map(([key, option]) => ({ key, option, flag: flagOf(key, option) }));
  return {
    ...bench,
    options: Object.fromEntries(declared.map(({ flag, option }) => [flag, option])),
    prepare(flags, quick) {
      const values: Record<string, unknown> = {};
      for (const { key, option, flag } of declared) {
        values[key] = parseFlag(flag, textOf(flag, option, flags, quick), option.parse);
      }
      return (context) => run(context, values as Values<Declared>, new Set(Object.keys(flags)));
    },
  };
}
