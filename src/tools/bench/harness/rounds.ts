import { messageOf } from "../../../base/errors/thrown.ts";
import { type BenchContext, type ProgressContext, type Row, Unmeasurable } from "./bench.ts";
import type { Sample } from "./figures.ts";

/** What the rounds measure, and how many there are. */
export interface Rounds extends Row {
  readonly runs: number;
}

/** Where the rows of a benchmark go. */
export type RowContext = Pick<BenchContext, "signal" | "progress" | "report" | "fail">;

/**
 * Measures rows in interleaved rounds, in the order of {@link interleave}, and reports each. An unmeasurable row fails,
 * and is left out of the remaining rounds. After any other error, the runs that have finished are still reported.
 * @param once makes one run of a row. `round` counts from 1.
 */
export async function sweep<One extends Row>(
  context: RowContext,
  rows: readonly One[],
  runs: number,
  once: (row: One, round: number) => Promise<Sample>,
): Promise<void> {
  const samples = new Map(rows.map((row) => [row, [] as Sample[]]));
  try {
    for (let round = 1; round <= runs; round++) {
      for (const [row, own] of orderIn(round, [...samples])) {
        context.signal.throwIfAborted();
        context.progress(runTitleOf({ parameters: row.parameters, runs }, round));
        try {
          const sample = await once(row, round);
          // A run that was interrupted may have been cut short.
          context.signal.throwIfAborted();
          own.push(sample);
        } catch (error) {
          failRow(context, row, error);
          samples.delete(row);
        }
      }
    }
  } finally {
    for (const [row, own] of samples) if (own.length > 0) context.report(row, own);
  }
}

/** Measures one row: calls `once` for each run, and reports the samples. */
export function measure(context: RowContext, rounds: Rounds, once: () => Promise<Sample>): Promise<void> {
  return sweep(context, [rounds], rounds.runs, () => once());
}

/** Reports the samples of a row, or why it is unmeasurable. */
export async function reportRow(context: BenchContext, row: Row, samples: Promise<Sample[]>): Promise<void> {
  try {
    context.report(row, await samples);
  } catch (error) {
    failRow(context, row, error);
  }
}

/** Reports why a row is unmeasurable. @throws any other error. */
function failRow(context: RowContext, row: Row, error: unknown): void {
  if (!(error instanceof Unmeasurable)) throw error;
  context.fail(`${titleOf(row.parameters)}: ${error.message}`);
}

/** Calls `once` for each run, sequentially, and reports progress. `run` counts from 1. */
export async function repeat<Run>(
  { progress, signal }: ProgressContext,
  { parameters, runs }: Rounds,
  once: (run: number) => Promise<Run>,
): Promise<Run[]> {
  const done: Run[] = [];
  for (let run = 1; run <= runs; run++) {
    signal.throwIfAborted();
    progress(runTitleOf({ parameters, runs }, run));
    done.push(await once(run));
  }
  signal.throwIfAborted();
  return done;
}

/**
 * Runs the contestants in interleaved rounds, so that they meet the same disturbances of the machine. The order
 * alternates, so that a drift in the machine's speed favours none of them.
 * @returns the results of each round, in the order of the contestants.
 */
export function interleave<Run>(
  context: ProgressContext,
  rounds: Rounds,
  contestants: readonly (() => Promise<Run>)[],
): Promise<Run[][]> {
  const order = [...contestants.entries()];
  return repeat(context, rounds, async (round) => {
    const results: Run[] = [];
    for (const [at, run] of orderIn(round, order)) results[at] = await run();
    return results;
  });
}

function orderIn<Item>(round: number, items: readonly Item[]): readonly Item[] {
  return round % 2 === 1 ? items : items.toReversed();
}

export interface Contestant extends Pick<Row, "notes"> {
  readonly series: string;
  run(): Promise<Sample>;
}

/**
 * Measures contestants in interleaved rounds, and reports a row for each. One that fails is left out of the remaining
 * rounds. The first is the one under test, so its failure also fails the benchmark.
 * @param relate the figures that compare a sample of another contestant with the first one's, of the same round.
 */
export async function compare(
  context: BenchContext,
  rounds: Rounds,
  contestants: readonly Contestant[],
  relate: (own: Sample, first: Sample) => Sample["figures"],
): Promise<void> {
  const failed = new Set<number>();
  const attempts = contestants.map(({ series, run }, at) => async () => {
    if (failed.has(at)) return undefined;
    const title = `${titleOf(rounds.parameters)}: ${series}`;
    context.progress(title);
    return run().catch((error: unknown) => {
      context.signal.throwIfAborted();
      failed.add(at);
      (at === 0 ? context.fail : context.skip)(`${title}: ${messageOf(error, MAX_MESSAGE_LENGTH)}`);
      return undefined;
    });
  });
  const all = await interleave(context, rounds, attempts);
  for (const [at, { series, notes = [] }] of contestants.entries()) {
    const samples = all.flatMap(({ 0: first, [at]: own }) => {
      if (own === undefined) return [];
      return at === 0 || first === undefined ? own : { ...own, figures: { ...own.figures, ...relate(own, first) } };
    });
    if (samples.length > 0) context.report({ ...rounds, series, notes: [...(rounds.notes ?? []), ...notes] }, samples);
  }
}

/** Enough for the output of a program that has failed. */
const MAX_MESSAGE_LENGTH = 8_000;

function runTitleOf({ parameters, runs }: Rounds, run: number): string {
  return [titleOf(parameters), runs > 1 && `run ${run} of ${runs}`].filter(Boolean).join(", ");
}

function titleOf(parameters: Row["parameters"]): string {
  return Object.entries(parameters)
    .map((parameter) => parameter.join(" "))
    .join(", ");
}
