import { availableParallelism } from "node:os";
import * as v from "valibot";
import { appFlags } from "../../base/app-flags.ts";
import { RaftError } from "../../base/errors.ts";
import { invalidOption } from "../../base/invalid-option.ts";
import { lenientOptions } from "../../base/option-names.ts";
import { processWarning } from "../../base/process-warning.ts";
import type { MachineSpec } from "../../machine/load.ts";
import { parseStrictly } from "../../options/parse-strictly.ts";
import { isUrl, machineModule } from "../../options/schema.ts";
import type { Pool } from "../../threads/pool.ts";
import type { SimulationFailure } from "./investigate.ts";
import type { RunResult } from "./run.ts";
import type { Reduction } from "./shrink.ts";
import type { Setup, Task } from "./worker.ts";

// `seed` is an option of `spawnCluster` and `drawNemesis`, which also take `peers`.
const SIMULATE = lenientOptions<SimulateOptions>(
  "simulate: ",
  {
    seeds: true,
    machine: true,
    forMs: true,
    peers: true,
    conformance: true,
    compareResults: true,
    traceLines: true,
    quiesce: true,
    threads: true,
    maxFailures: true,
    shrink: true,
    reduction: true,
    signal: true,
    onResult: true,
  },
  { ignored: ["seed"] },
);
const MACHINE = lenientOptions<MachineSpec>("simulate: machine.", { module: true, options: true });
const MODULE = v.object({ machine: machineModule });
const REDUCTION = lenientOptions<Reduction>("simulate: reduction.", { keep: true, quiet: true, untilMs: true });

/** Options of {@link simulate}. */
export interface SimulateOptions {
  /** The first and the last seed to run, inclusive. Default: [1, 100]. */
  readonly seeds?: readonly [first: number, last: number];
  /**
   * The URL or path of the state machine's module, as for `Supervisor.start`. It must also export a {@link Workload}
   * named `simulation`. Default: the key-value map, whose client history is then checked for linearizability.
   */
  readonly machine?: string | URL | { readonly module: string | URL; readonly options?: unknown } | undefined;
  /** How long each seed injects faults, in milliseconds of virtual time, from 1 to a day. Default: one minute. */
  readonly forMs?: number;
  /** How many peers the cluster has, from 1 to 7. Default: each seed draws a number, and without a `machine` some seeds also change the members. */
  readonly peers?: number | undefined;
  /**
   * Whether to record all peers and check the records, as `checkConformance` does, against a reference that shares no
   * code with the algorithm. This takes two to three times as long, and more memory. Default: false.
   */
  readonly conformance?: boolean;
  /**
   * Whether each result of a command and each answer to a query must equal that of a replay of the whole log. The order
   * of keys does not matter, and errors are compared by their message. States are compared either way. Default: true.
   */
  readonly compareResults?: boolean | undefined;
  /** How many of a failed run's last events its `trace` has, from 1 to a million. Default: 20. */
  readonly traceLines?: number | undefined;
  /**
   * Whether the clients pause now and then, the cluster sleeps when it is idle, and spare followers may wait for a
   * heartbeat. A seed's run differs between true and false. A recorded cluster does neither, so true excludes
   * `conformance`. Default: true for half of the seeds, or false with `conformance`.
   */
  readonly quiesce?: boolean | undefined;
  /** How many threads to start. With 0, the calling thread runs all seeds. Default: one per core. */
  readonly threads?: number | undefined;
  /** The simulation stops after this many failed seeds. Default: 1. */
  readonly maxFailures?: number;
  /** Whether to rerun the first failed seed with ever fewer faults, to find a short failure. Default: true. */
  readonly shrink?: boolean;
  /**
   * The part of a seed's plan to run, as in the `reduction` of a {@link SimulationFailure}. Requires a single seed.
   * Default: the whole plan.
   */
  readonly reduction?: Partial<Reduction> | undefined;
  /** Aborts the simulation. The promise then rejects with the signal's reason. */
  readonly signal?: AbortSignal | undefined;
  /** Called with the result of each seed, and the number of seeds run so far. Seeds may finish in any order. */
  readonly onResult?: (result: RunResult, finished: number) => void;
}

/** The result of {@link simulate}. */
export interface SimulationReport {
  /** How many seeds were run. */
  readonly seeds: number;
  /** The total virtual time of all runs, in seconds. */
  readonly seconds: number;
  /** How often processes crashed, by crash point and role: for example `before sweep / leader`. */
  readonly deaths: Readonly<Record<string, number>>;
  /** The seeds that failed, in ascending order. */
  readonly failures: readonly SimulationFailure[];
  /** What the simulation has left untested, with advice: a `migrate` that it never called. These are not failures. */
  readonly warnings: readonly string[];
}

const MAX_SEED = 2 ** 32 - 1;
/** A day. */
const MAX_MS = 86_400_000;
/**
 * The young generation size of each thread's heap; the default is 48. Nearly all objects of a simulation are
 * short-lived.
 */
const YOUNG_GENERATION_MB = 192;
/** How many seeds are run twice to check that a user's machine is deterministic. */
const SEEDS_RUN_TWICE = 5;

/**
 * Runs whole clusters in virtual time, each in one thread, with their disks, network and clients. They use the same
 * algorithm, driver and state machines as the threads of a real cluster. Every step is checked. A failed check does not
 * reject the promise: it is listed in the report's `failures`.
 *
 * The seed determines everything: the cluster's size, options, workload, latencies, faults, and the order of
 * simultaneous events. Every failure can therefore be reproduced.
 *
 * @throws RaftError `ERR_INVALID_OPTION` for an invalid option; `ERR_MACHINE_MODULE` if the machine's module cannot be
 * used.
 */
export async function simulate(options: SimulateOptions = {}): Promise<SimulationReport> {
  const { seeds, task, threads, maxFailures } = checkOptions(options);
  const { signal, onResult } = options;
  const results: RunResult[] = [];
  const failed: RunResult[] = [];
  if (options.reduction === undefined) {
    const isCustom = task.machine.module !== undefined;
    const portions = portionsOf(seeds, isCustom ? SEEDS_RUN_TWICE : 0);
    const take = (result: RunResult) => {
      results.push(result);
      if (result.violation !== undefined) failed.push(result);
      onResult?.(result, results.length);
    };
    await runAll(portions, {
      ...task,
      threads,
      signal,
      take,
      isEnough: () => failed.length >= maxFailures,
    });
  }
  failed.sort((one, other) => one.seed - other.seed);
  const failures: SimulationFailure[] = [];
  const again = options.reduction === undefined ? failed.map(({ seed }) => seed) : [seeds[0]];
  for (const [at, seed] of again.entries()) {
    const { investigate } = await import("./investigate.ts");
    const earlierResult = failed.find((result) => result.seed === seed);
    const failure = await investigate(seed, task, {
      shrink: (options.shrink ?? true) && at === 0 && options.reduction === undefined,
      reduction: options.reduction,
      traceLines: options.traceLines,
      earlierResult,
    });
    if (options.reduction !== undefined) results.push(failure.result);
    if (failure.result.violation !== undefined) failures.push(failure);
  }
  const deaths: Record<string, number> = {};
  for (const result of results) {
    for (const [key, count] of Object.entries(result.deaths)) deaths[key] = (deaths[key] ?? 0) + count;
  }
  const seconds = results.reduce((sum, result) => sum + result.seconds, 0);
  const warnings = [...new Set(results.flatMap((result) => result.warnings ?? []))];
  return { seeds: results.length, seconds, deaths, failures, warnings };
}

/** Seeds that one thread runs in sequence. */
interface Portion {
  readonly seeds: readonly number[];
  readonly twice: boolean;
}

/**
 * Divides the seeds into portions that are small enough to keep all threads busy until the end, and to show progress.
 * @param twice how many of the first seeds are run twice.
 */
function portionsOf([first, last]: readonly [number, number], twice: number): Portion[] {
  const portions: Portion[] = [];
  const size = Math.max(1, Math.min(8, Math.floor((last - first + 1) / 32)));
  for (let from = first; from <= last; ) {
    const isTwice = from - first < twice;
    const to = isTwice ? from : Math.min(last, from + size - 1);
    portions.push({ seeds: Array.from({ length: to - from + 1 }, (_, at) => from + at), twice: isTwice });
    from = to + 1;
  }
  return portions;
}

interface RunAllOptions extends Setup {
  readonly threads: number;
  readonly signal: AbortSignal | undefined;
  /** Called with the result of each seed. */
  readonly take: (result: RunResult) => void;
  /** Whether to skip the remaining portions. */
  readonly isEnough: () => boolean;
}

async function runAll(portions: readonly Portion[], options: RunAllOptions): Promise<void> {
  const { common, preloads } = appFlags();
  const couldRun = await runWith(common, options.threads === 0 ? [] : preloads, portions, options);
  if (!couldRun) await runWith([...common, ...preloads], [], portions, options);
}

/**
 * @param flags Node's flags for the threads.
 * @param leftOut see `Task`.
 * @returns false if the machine needs preloads of the app that the threads lack.
 */
async function runWith(
  flags: readonly string[],
  leftOut: readonly string[],
  portions: readonly Portion[],
  { threads, signal, take, isEnough, ...setup }: RunAllOptions,
): Promise<boolean> {
  const size = Math.min(threads, portions.length);
  const pool = threads === 0 ? await inThisThread() : await inThreads(size, flags);
  const waiting = [...portions];
  let couldRun = true;
  const next = async (): Promise<void> => {
    for (let portion = waiting.shift(); portion !== undefined && !isEnough(); portion = waiting.shift()) {
      signal?.throwIfAborted();
      const task = { ...portion, ...setup, leftOut };
      const results = await pool.run(task, signal);
      if (results === undefined) couldRun = false;
      if (!couldRun) return;
      for (const result of results ?? []) take(result);
    }
  };
  try {
    await Promise.all(Array.from({ length: Math.max(1, threads) }, next));
    return couldRun;
  } catch (error) {
    signal?.throwIfAborted();
    throw restored(error);
  } finally {
    await pool.destroy();
  }
}

type Simulators = Pool<Task, RunResult[] | undefined>;

async function inThisThread(): Promise<Simulators> {
  const { default: work } = await import("./worker.ts");
  return { run: work, destroy: async () => {} };
}

async function inThreads(size: number, flags: readonly string[]): Promise<Simulators> {
  const { startPool } = await import("../../threads/pool.ts");
  return startPool("testing/simulator/worker", size, YOUNG_GENERATION_MB, flags);
}

/** Restores the class and the code of an error, which are lost when it crosses threads. */
function restored(error: unknown): unknown {
  if (error instanceof RaftError || !(error instanceof Error) || error.name !== "RaftError") return error;
  return new RaftError("ERR_MACHINE_MODULE", error.message, { cause: error });
}

/** Checks the options, and fills in the defaults. @throws RaftError `ERR_INVALID_OPTION` */
export function checkOptions(options: SimulateOptions) {
  SIMULATE.check(options, processWarning);
  REDUCTION.check(options.reduction, processWarning);
  const {
    seeds = [1, 100],
    forMs = 60_000,
    peers,
    threads = availableParallelism(),
    maxFailures = 1,
    machine,
    quiesce = options.conformance ? false : ("drawn" as const),
    compareResults = true,
  } = options;
  const [first, last] = seeds;
  integer("seeds", first, 0, MAX_SEED);
  integer("seeds", last, 0, MAX_SEED);
  if (last < first)
    throw invalidOption("seeds", "a non-empty range, with the first seed no greater than the last", seeds);
  if (options.reduction !== undefined && first !== last)
    throw invalidOption("reduction", "a single seed with it", seeds);
  if (typeof forMs !== "number" || !(forMs >= 1 && forMs <= MAX_MS)) {
    throw invalidOption("forMs", `a number of milliseconds from 1 to ${MAX_MS}`, forMs);
  }
  const untilMs = options.reduction?.untilMs ?? forMs;
  if (typeof untilMs !== "number" || !(untilMs >= 1 && untilMs <= forMs)) {
    throw invalidOption("reduction.untilMs", `a number of milliseconds from 1 to forMs, which is ${forMs}`, untilMs);
  }
  if (peers !== undefined) integer("peers", peers, 1, 7);
  integer("threads", threads, 0, 1_024);
  integer("maxFailures", maxFailures, 1, MAX_SEED);
  if (options.traceLines !== undefined) integer("traceLines", options.traceLines, 1, 1_000_000);
  if (typeof compareResults !== "boolean") throw invalidOption("compareResults", "true or false", compareResults);
  if (quiesce && options.conformance) throw invalidOption("quiesce", "false, since conformance is true", quiesce);
  const spec = specOf(machine);
  // Membership changes test the algorithm. For a user's own module, they would only make failures harder to read.
  const plan = { forMs, peers, quiesce, mayChange: spec.module === undefined };
  const task = { machine: spec, plan, conformance: options.conformance ?? false, compareResults };
  return { seeds, task, threads, maxFailures };
}

function specOf(machine: SimulateOptions["machine"]): MachineSpec {
  if (machine === undefined) return { module: undefined };
  if (typeof machine !== "object" || machine === null || isUrl(machine)) return { module: hrefOf(machine) };
  MACHINE.check(machine, processWarning);
  return { module: hrefOf(machine.module), options: machine.options };
}

function hrefOf(module: unknown): string {
  return parseStrictly(MODULE, { machine: module }).machine;
}

function integer(name: string, value: unknown, min: number, max: number): void {
  if (Number.isInteger(value) && (value as number) >= min && (value as number) <= max) return;
  throw invalidOption(name, `a whole number from ${min} to ${max}`, value);
}
