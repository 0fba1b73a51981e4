import { availableParallelism } from "node:os";
import { types } from "node:util";
import * as v from "valibot";
import { RaftError } from "../../../base/errors/errors.ts";
import { invalidOption } from "../../../base/options/invalid-option.ts";
import { strictOptions } from "../../../base/options/option-names.ts";
import { BOOLEAN, FUNCTION, integerIn, numberIn, optionType, SIGNAL } from "../../../base/options/option-types.ts";
import { parseStrictly } from "../../../base/options/parse-strictly.ts";
import { periodOf } from "../../../base/time/parse-time.ts";
import { machineModule, optionsSchema } from "../../../cluster/options/schema.ts";
import type { SupervisorOptions } from "../../../cluster/options/supervisor-options.ts";
import { checkArgument, LIST } from "../arguments.ts";
import { addCounts, describeAllThrown, noCalls } from "./call-counts.ts";
import type { DeployCounts } from "./deploy/plan.ts";
import type { SimulationFailure } from "./investigate.ts";
import type { SimulatedSpec } from "./load-workload.ts";
import { SimulationError, type SimulationReport } from "./report.ts";
import type { RunResult } from "./run.ts";
import { createRunner } from "./runner.ts";
import { SeedSearch } from "./seed-search.ts";
import type { Reduction } from "./shrink.ts";

// `seed` is an option of `spawnCluster` and `drawNemesis`, which also take `peers`.
const MAX_SEED = 2 ** 32 - 1;
/** A day. */
const MAX_MS = 86_400_000;
const MAX_DATE = Date.UTC(9_999, 0);

const SIMULATE = strictOptions<SimulateOptions>("simulate: ", {
  seeds: optionType("[first, last]", LIST.check),
  machine: true,
  commands: true,
  from: true,
  fromCommands: true,
  forMs: numberIn(`a number of milliseconds from 1 to ${MAX_MS}`, 1, MAX_MS),
  peers: integerIn(1, 7),
  conformance: BOOLEAN,
  compareResults: BOOLEAN,
  traceLines: integerIn(1, 1_000_000),
  quiesce: BOOLEAN,
  threads: integerIn(0, 1_024),
  stuckMs: integerIn(0, MAX_MS),
  maxFailures: integerIn(1, MAX_SEED),
  shrink: BOOLEAN,
  solo: BOOLEAN,
  soloDate: true,
  reduction: true,
  signal: SIGNAL,
  onResult: FUNCTION,
  onSoloProgress: FUNCTION,
});
const REDUCTION = strictOptions<Reduction>("simulate: reduction.", {
  keep: LIST,
  quiet: BOOLEAN,
  untilMs: true,
  deployAtMs: true,
  solo: integerIn(1, 10_000),
  times: true,
});

/** Options of {@link simulate}. */
export interface SimulateOptions {
  /** The first and the last seed to run, inclusive. Default: [1, 100]. */
  readonly seeds?: readonly [first: number, last: number];
  /**
   * The state machine's class or module, as for `Supervisor.start`. Default: the key-value map, whose client history is
   * then checked for linearizability.
   */
  readonly machine?: SupervisorOptions<unknown>["machine"];
  /**
   * The path or URL of the module with the {@link Workload} of `machine`. It exports that as `simulation`, by default, or
   * as separate functions. Default: the machine's own module.
   */
  readonly commands?: URL | string | undefined;
  /**
   * The previous release of `machine`, in the same form. Each run begins with it and the workload of `fromCommands`,
   * and deploys `machine` at a drawn moment, after a clean stop or a kill. After a kill, the previous release first
   * applies its last commands, and may be killed again. The run fails if the new machine throws while it takes over, or
   * is refused even after a clean stop. If its `appliesSince` covers the old commands, replaying them must also give the
   * same state as restoring or migrating the old machine's. Default: no run deploys.
   */
  readonly from?: SimulateOptions["machine"];
  /** Like `commands`, for `from`. It may be the same module. Default: the module of `from`. */
  readonly fromCommands?: URL | string | undefined;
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
  /** How many of a failed run's last events its `trace` has, from 1 to a million. Default: 20, or 60 for a solo run. */
  readonly traceLines?: number | undefined;
  /**
   * Whether the clients pause now and then, the cluster sleeps when it is idle, and spare followers may wait for a
   * heartbeat. A seed's run differs between true and false. A recorded cluster does neither, so true excludes
   * `conformance`. Default: true for half of the seeds, or false with `conformance`.
   */
  readonly quiesce?: boolean | undefined;
  /**
   * How many threads to start. With 0, the calling thread runs all seeds, so an endless loop, an exit or an unhandled
   * rejection hits the caller instead of failing its seed. Default: one per core.
   */
  readonly threads?: number | undefined;
  /** On threads, a seed fails if one call of your code takes this many real milliseconds; 0 for no limit. Default: 10,000. */
  readonly stuckMs?: number | undefined;
  /** The simulation stops after this many failed seeds. Default: 1. */
  readonly maxFailures?: number;
  /** Whether to rerun the first failed seed with ever fewer faults or steps, to find a short failure. Default: true. */
  readonly shrink?: boolean;
  /**
   * True plays only solo runs, in which the machine runs without a cluster, and needs a `machine` with a {@link
   * Workload}. False plays only clusters. Default: first the solo runs of all seeds, and then their clusters.
   */
  readonly solo?: boolean | undefined;
  /**
   * The time at which every solo run begins, for a workload with fixed dates: a `Date`, milliseconds since 1970, or a
   * text such as "2026-01-01", which is in UTC unless it has a zone. Clusters always begin on 2026-01-01.
   * Default: half of the runs begin then too, and the others shortly before the turn of a month, a year or a leap day.
   */
  readonly soloDate?: Date | number | string | undefined;
  /**
   * The part of a seed's plan to run, as in the `reduction` of a {@link SimulationFailure}. Requires a single seed.
   * Default: the whole plan.
   */
  readonly reduction?: Partial<Reduction> | undefined;
  /** Aborts the simulation. The promise then rejects with the signal's reason. */
  readonly signal?: AbortSignal | undefined;
  /**
   * Called with the result of each seed, which is that of its last solo run if that fails or `solo` is true, and the
   * number of seeds run so far. Seeds may finish in any order.
   */
  readonly onResult?: (result: RunResult, finished: number) => void;
  /** Called whenever the solo runs of a seed have passed, with the number of such seeds so far. */
  readonly onSoloProgress?: ((finished: number) => void) | undefined;
}

const CHECK_NOT_CALLED =
  "simulation.check was never called, since only clusters call it. Solo runs call simulation.invariant";
const NO_DEPLOY =
  "no run has deployed, since none had committed a command before its faults ended. Raise forMs (--for)";
const NOTHING_SHOWN =
  "no result, query or invariant has shown anything of the state: all commands had the same result, and all queries the same answer. " +
  "Give the simulation a query whose answer depends on the state, or an invariant";
const EXPECTED_COMMANDS = "the path or file: URL of a module that exports a workload, since each thread loads it";
const NO_SOLO = "false, since solo runs need a machine whose workload has `command`, and replay no cluster";

/**
 * Runs whole clusters in virtual time, each in one thread, with their disks, network and clients. They use the same
 * algorithm, driver and state machines as the threads of a real cluster. Every step is checked.
 *
 * The seed determines everything: the cluster's size, options, workload, latencies, faults, and the order of
 * simultaneous events. Every failure can therefore be reproduced.
 *
 * @throws SimulationError if a seed fails. It has the report.
 * @throws RaftError `ERR_INVALID_OPTION` for an invalid option; `ERR_MACHINE_MODULE` if a module cannot be
 * used, or if there is no verdict: every command or every query threw, or no result, answer, `invariant` or `check` has
 * shown anything of a state machine's state.
 */
export async function simulate(options: SimulateOptions = {}): Promise<SimulationReport> {
  const { seeds, task, threads, maxFailures } = checkOptions(options);
  const { signal, solo, reduction, traceLines, onResult, onSoloProgress } = options;
  const [first, last] = seeds;
  const size = Math.min(threads, last - first + 1);
  const runner = createRunner(task, size, signal);
  const search = new SeedSearch(task, runner, {
    first,
    last,
    maxFailures,
    threads: size,
    solo,
    onResult,
    onSoloProgress,
  });
  const failures: SimulationFailure[] = [];
  try {
    const wantsSolo = task.machine.module !== undefined && solo !== false && reduction === undefined;
    const hasSolo = wantsSolo && (await search.playSoloRuns());
    if (solo && !hasSolo && reduction?.solo === undefined) throw invalidOption("solo", NO_SOLO, true);
    if (reduction === undefined && !solo) await search.playClusters();
    const again = reduction === undefined ? [...search.failed.keys()].sort((one, other) => one - other) : [first];
    for (const seed of again) {
      const {
        result: earlierResult,
        steps: earlierSteps,
        solo: length = reduction?.solo,
      } = search.failed.get(seed) ?? {};
      const shrink = (options.shrink ?? true) && seed === again[0];
      const how = { shrink, reduction, traceLines, earlierResult, earlierSteps };
      let failure: SimulationFailure;
      if (length === undefined) {
        const { investigate } = await import("./investigate.ts");
        failure = await investigate(seed, task, how, runner);
      } else {
        const { investigateSolo } = await import("./solo/investigate.ts");
        failure = await investigateSolo(seed, length, task, how, runner);
      }
      if (reduction !== undefined) search.results.push(failure.result);
      if (failure.result.violation !== undefined) failures.push(failure);
    }
  } finally {
    await runner.destroy();
  }
  const report = reportOf(search, failures);
  if (failures.length > 0) throw new SimulationError(report);
  // A reduced run may consist of the one call that used to fail.
  if (reduction === undefined) refuseUnchecked(report, search);
  return report;
}

/** Replicas that only throw, or show nothing of their state, agree whatever their code does. @throws RaftError `ERR_MACHINE_MODULE` */
function refuseUnchecked({ commands, queries, warnings }: SimulationReport, search: SeedSearch): void {
  const results = [...search.soloResults, ...search.results];
  const old = noCalls().commands;
  for (const { commandsBeforeDeploy } of results) if (commandsBeforeDeploy) addCounts(old, commandsBeforeDeploy);
  const thrown =
    describeAllThrown("command before the deploy", old) ??
    describeAllThrown("command", commands) ??
    describeAllThrown("query", queries);
  if (thrown === undefined && !search.isBlind) return;
  const reason = thrown === undefined ? NOTHING_SHOWN : `${thrown}. Correct the machine, or the calls of its workload`;
  const message = `the simulation has no verdict, since ${reason}`;
  throw new RaftError("ERR_MACHINE_MODULE", [message, ...warnings].join("\n"));
}

function reportOf(search: SeedSearch, failures: readonly SimulationFailure[]): SimulationReport {
  const bySeed = (one: RunResult, other: RunResult) => one.seed - other.seed;
  const finished = search.results.toSorted(bySeed);
  const solo = search.soloResults.toSorted(bySeed);
  const results = solo.length > 0 && finished.every((result) => solo.includes(result)) ? solo : finished;
  const deaths: Record<string, number> = {};
  const { commands, queries } = noCalls();
  for (const result of results) {
    addCounts(commands, result.commands);
    addCounts(queries, result.queries);
    for (const [key, count] of Object.entries(result.deaths)) deaths[key] = (deaths[key] ?? 0) + count;
  }
  const seconds = results.reduce((sum, result) => sum + result.seconds, 0);
  // Errors with one stack are one bug, whatever the command.
  const all = [...solo, ...finished].flatMap((result) => result.warnings ?? []);
  const causes = all.map((warning) => warning.slice(warning.indexOf("\n") + 1));
  const warnings = all.filter((_, at) => causes.indexOf(causes[at] as string) === at);
  if (search.hasUncalledCheck && failures.length === 0) warnings.push(CHECK_NOT_CALLED);
  const deploys = deploysOf(results);
  if (deploys?.started === 0 && failures.length === 0) warnings.push(NO_DEPLOY);
  const seeds = new Set(results.map(({ seed }) => seed)).size;
  const soloCalls = solo.reduce((sum, { completed }) => sum + completed, 0);
  const longestSoloRun = solo.reduce((most, { commands }) => Math.max(most, commands.succeeded + commands.threw), 0);
  return {
    seeds,
    seconds,
    commands,
    queries,
    ...(deploys && { deploys }),
    soloCalls,
    longestSoloRun,
    deaths,
    failures,
    warnings,
  };
}

function deploysOf(results: readonly RunResult[]): DeployCounts | undefined {
  const all = results.flatMap(({ deploys }) => deploys ?? []);
  const sumOf = (name: keyof DeployCounts) => all.reduce((sum, counts) => sum + counts[name], 0);
  if (all.length === 0) return undefined;
  return {
    started: sumOf("started"),
    refused: sumOf("refused"),
    replayedByOld: sumOf("replayedByOld"),
    replayedByNew: sumOf("replayedByNew"),
  };
}

/** Checks the options, and fills in the defaults. @throws RaftError `ERR_INVALID_OPTION` */
export function checkOptions(options: SimulateOptions) {
  SIMULATE.check(options);
  if (options.reduction !== undefined) REDUCTION.check(options.reduction);
  const conformance = options.conformance ?? false;
  const quiesce = options.quiesce ?? (conformance ? false : ("drawn" as const));
  const {
    seeds = [1, 100],
    forMs = 60_000,
    peers,
    threads = availableParallelism(),
    stuckMs,
    maxFailures = 1,
    machine,
    compareResults = true,
  } = options;
  const [first, last] = seeds;
  for (const seed of [first, last]) checkArgument("seeds", seed, integerIn(0, MAX_SEED));
  if (last < first)
    throw invalidOption("seeds", "a non-empty range, with the first seed no greater than the last", seeds);
  if (options.reduction !== undefined && first !== last)
    throw invalidOption("reduction", "a single seed with it", seeds);
  const untilMs = options.reduction?.untilMs ?? forMs;
  if (typeof untilMs !== "number" || !(untilMs >= 1 && untilMs <= forMs)) {
    throw invalidOption("reduction.untilMs", `a number of milliseconds from 1 to forMs, which is ${forMs}`, untilMs);
  }
  if (quiesce && conformance) throw invalidOption("quiesce", "false, since conformance is true", quiesce);
  const spec = specOf(options, "machine", "commands") ?? { module: undefined };
  const from = specOf(options, "from", "fromCommands");
  if (from !== undefined && spec.module === undefined) {
    throw invalidOption("machine", "the module to deploy, since from is given", machine);
  }
  checkDeployTime(options.reduction?.deployAtMs, from !== undefined, forMs);
  // Membership changes test the algorithm. For a user's own module, they would only make failures harder to read.
  const plan = { forMs, peers, quiesce, mayChange: spec.module === undefined, deploys: from !== undefined };
  const task = { machine: spec, from, plan, conformance, compareResults, stuckMs, soloDate: dateOf(options.soloDate) };
  return { seeds, task, threads, maxFailures };
}

/** The machine that an option names, with the module of its workload. Undefined without that option. */
function specOf(
  options: SimulateOptions,
  machineName: "machine" | "from",
  commandsName: "commands" | "fromCommands",
): SimulatedSpec | undefined {
  const spec = parseStrictly(optionsSchema.entries.machine, options[machineName], machineName);
  const commands = options[commandsName];
  if (commands === undefined) return spec;
  if (spec === undefined) throw invalidOption(commandsName, `none, since ${machineName} is not given`, commands);
  if (!v.is(machineModule, commands)) throw invalidOption(commandsName, EXPECTED_COMMANDS, commands);
  return { ...spec, commands: v.parse(machineModule, commands) };
}

function checkDeployTime(atMs: number | undefined, hasFrom: boolean, forMs: number): void {
  if (atMs === undefined) return;
  if (!hasFrom) throw invalidOption("reduction.deployAtMs", "none, since from is not given", atMs);
  const expected = `a number of milliseconds from 0 to forMs, which is ${forMs}`;
  checkArgument("reduction.deployAtMs", atMs, numberIn(expected, 0, forMs));
}

function dateOf(date: SimulateOptions["soloDate"]): number | undefined {
  if (date === undefined) return undefined;
  const time = typeof date === "string" ? periodOf(date)?.from : types.isDate(date) ? date.getTime() : date;
  if (typeof time === "number" && time >= 0 && time < MAX_DATE) return Math.floor(time);
  throw invalidOption("soloDate", "a date from 1970 to 9998, such as 2026-01-01 or 2026-12-24T10:15:00Z", date);
}
