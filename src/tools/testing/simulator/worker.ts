import { threadId } from "node:worker_threads";
import { type ErrorData, errorData } from "../../../base/errors/error-data.ts";
import { RaftError } from "../../../base/errors/errors.ts";
import { everyTick } from "../../../base/time/ticks.ts";
import { loadFactory } from "../../../cluster/replica/load-machine.ts";
import { setCommandSecret } from "../../../machine/clock/command-clock.ts";
import { type MachineSpec, mayLoadOnRetry } from "../../../machine/loading/load.ts";
import { secretOfSeed } from "../../../machine/release/secret.ts";
import { delay, nextIteration } from "../../../timers.ts";
import type { Moment } from "../../page/frame.ts";
import { emptyResult } from "./call-counts.ts";
import { unhandledError, type Violation } from "./checks/violation.ts";
import type { SimulatedRelease } from "./deploy/check.ts";
import { Evidence } from "./evidence.ts";
import { loadWorkload, type SimulatedSpec } from "./load-workload.ts";
import { LocalTimeWatch, markLocalFormats } from "./local-time.ts";
import { isObjectWorkload } from "./object-workload.ts";
import { exportsClasses, loadSimulatedObject } from "./objects/load.ts";
import { drawPlan, type PlanOptions } from "./plan.ts";
import { Field, Pulse } from "./pulse.ts";
import type { RunResult, Simulated } from "./run.ts";
import { runChecked } from "./run-checked.ts";
import { type Reduction, reducePlan } from "./shrink.ts";
import { type SoloPlan, SoloRun } from "./solo/play.ts";
import type { SoloStep } from "./solo/steps.ts";
import { Trace } from "./trace.ts";

const BEAT_MS = 50;

/** What all runs of a simulation have in common. */
export interface Setup {
  readonly machine: SimulatedSpec;
  /** The machine with which each run begins, before it deploys `machine`. */
  readonly from?: SimulatedSpec | undefined;
  readonly plan: PlanOptions;
  /** Whether to check records of all peers against the reference. */
  readonly conformance: boolean;
  /** See `CheckedMachines`. */
  readonly compareResults?: boolean | undefined;
  readonly stuckMs?: number | undefined;
  /** The time at which solo runs begin, in milliseconds since 1970. */
  readonly soloDate?: number | undefined;
}

/** One run of a seed. */
export interface Run {
  readonly seed: number;
  readonly reduction?: Reduction | { readonly solo: number; readonly keep?: undefined; readonly times?: undefined };
  /** Overrides that of the setup. */
  readonly conformance?: boolean;
  /** Overrides that of the setup. */
  readonly soloDate?: number;
  /** See `SoloPlan`. */
  readonly invariant?: SoloPlan["invariant"];
  /** What to record: this many lines of a trace, or the content of a page. Default: nothing. */
  readonly record?: number | "page";
  /** The step at which an earlier run lost its thread. This one ends before it, and so can return its recording. */
  readonly stopAt?: number | undefined;
}

/** The result of a run, with what `Run.record` has asked for. */
export interface RunOutput {
  readonly result: RunResult;
  /** Whether a second run must have the same hash. The methods of an object need not be deterministic. */
  readonly mustRepeat?: boolean;
  readonly trace?: readonly string[] | undefined;
  /** The steps of a solo run that has failed or is recorded; or `Scenario.steps` of a cluster that has done both. */
  readonly steps?: readonly SoloStep[] | undefined;
  /** Whether a solo run's workload has a `check`, which only clusters call. */
  readonly hasCheck?: boolean;
  /** Whether the run has shown nothing of the state of a user's machine; see {@link Evidence}. */
  readonly isBlind?: boolean;
  /** Objects and the built-in maps have no workload for solo runs. */
  readonly hasNoSolo?: true;
  readonly page?: { readonly moments: readonly Moment[]; readonly history: string } | undefined;
}

/** A run for a thread of the pool. */
export interface Task {
  readonly setup: Setup;
  readonly run: Run;
  readonly pulse: SharedArrayBuffer;
  /** Flags with preloads of the app that were not run in this thread. */
  readonly leftOut: readonly string[];
}

/** What a thread returns. The error of a module that does not load is data, since a clone would lose its class and code. */
export type TaskResult = RunOutput | { readonly unloadable: ErrorData } | undefined;

/** Loads the state machine and its workload in this thread. @param from see {@link Setup}. */
export async function loadSimulated(
  machine: SimulatedSpec,
  leftOut?: readonly string[],
  from?: SimulatedSpec,
): Promise<Simulated> {
  if (from !== undefined) {
    const old = releaseOf(from, await loadSimulated(from, leftOut));
    return { old, next: releaseOf(machine, await loadSimulated(machine, leftOut)) };
  }
  markLocalFormats();
  const isMany = await exportsClasses(machine, leftOut ?? []);
  const createMachine = isMany ? undefined : await loadFactory(machine, leftOut);
  const workload = await loadWorkload(machine, leftOut);
  if (isObjectWorkload(workload)) return { object: await loadSimulatedObject(machine, workload, leftOut ?? []) };
  return { createMachine: createMachine ?? (await loadFactory(machine, leftOut)), workload };
}

/** The state machine with its workload. Undefined for objects and the built-in maps. */
function asRelease(simulated: Simulated): SimulatedRelease | undefined {
  return "workload" in simulated && simulated.workload ? { ...simulated, workload: simulated.workload } : undefined;
}

/** @throws RaftError `ERR_MACHINE_MODULE` unless the module can be one side of a deploy. */
function releaseOf({ module }: MachineSpec, simulated: Simulated): SimulatedRelease {
  const release = asRelease(simulated);
  if (release !== undefined) return release;
  const message = `${module}: with from, each module must be a state machine whose simulation has command(). Objects and the built-in maps cannot be deployed in a simulation`;
  throw new RaftError("ERR_MACHINE_MODULE", message);
}

/** Executes a run in this thread. */
export async function execute(setup: Setup, simulated: Simulated, run: Run): Promise<RunOutput> {
  const { seed, reduction, record, conformance = setup.conformance } = run;
  const { compareResults } = setup;
  // Solo runs and the replays of the checks read no version marks.
  setCommandSecret(secretOfSeed(seed));
  const localTime = new LocalTimeWatch();
  const evidence = new Evidence();
  const machines = "old" in simulated ? simulated : asRelease(simulated);
  const workload = machines && ("old" in machines ? machines.next : machines).workload;
  if (reduction?.solo !== undefined) {
    if (machines === undefined || workload === undefined) return { result: emptyResult(seed), hasNoSolo: true };
    const { solo: length, keep, times } = reduction;
    const { soloDate: date = setup.soloDate, invariant } = run;
    const plan = { seed, length, forMs: setup.plan.forMs, keep, times, date, compareResults, invariant, evidence };
    const { result, steps } = localTime.during(() => new SoloRun(machines, plan).play());
    const needsSteps = record !== undefined || result.violation !== undefined;
    const hasCheck = typeof workload.check === "function";
    const isBlind = !evidence.showsState(result, workload, true);
    return { result: localTime.addWarning(result), steps: needsSteps ? steps : undefined, hasCheck, isBlind };
  }
  const whole = drawPlan(seed, setup.plan);
  const plan = reduction?.keep === undefined ? whole : reducePlan(whole, reduction);
  const trace = typeof record === "number" ? new Trace(plan.peers, record) : undefined;
  const page = record === "page" ? new (await import("./failure-page.ts")).MomentWatcher() : undefined;
  let steps: RunOutput["steps"];
  const onFailedSteps = (failed: readonly SoloStep[]) => {
    if (trace !== undefined) steps = failed;
  };
  const watcher = trace ?? page;
  const options = { conformance, compareResults, localTime, evidence, watcher, onFailedSteps };
  const result = await runChecked(plan, simulated, options);
  return {
    result: localTime.addWarning(result),
    isBlind: workload !== undefined && !evidence.showsState(result, workload, false),
    // The hash of a run covers its results.
    mustRepeat: compareResults !== false && !("object" in simulated),
    trace: trace?.lines,
    steps,
    page: page && { moments: page.latest, history: page.history },
  };
}

/** A pool serves one simulation, so each of its threads loads the module once. */
let loaded: Simulated | undefined;

/**
 * Executes a run in a thread of the pool. An error that nothing handles fails the run, as it would end a real peer.
 * @returns undefined if the module cannot be loaded here, but might be in a thread that runs the app's preloads.
 */
export default async function work({ setup, run, pulse, leftOut }: Task): Promise<TaskResult> {
  Pulse.current = new Pulse(pulse);
  Pulse.current.state[Field.thread] = threadId;
  try {
    loaded ??= await loadSimulated(setup.machine, leftOut, setup.from);
  } catch (error) {
    return mayLoadOnRetry(error, leftOut) ? undefined : { unloadable: errorData(error, "ERR_MACHINE_MODULE") };
  }
  Pulse.current.enter("none", 0);
  let unhandled: Violation | undefined;
  const onError = (error: unknown) => (unhandled ??= unhandledError(error));
  // A thread whose event loop runs is not stuck. The check of a history reports no other progress.
  const stopBeats = everyTick(BEAT_MS, () => Pulse.current.progress());
  process.on("unhandledRejection", onError).on("uncaughtException", onError);
  try {
    const output = await execute(setup, loaded, run);
    // Node.js reports rejections, and runs the callbacks that the run has left, only in the event loop.
    await Promise.all([nextIteration(), delay(1)]);
    if (unhandled === undefined || output.result.violation !== undefined) return output;
    const violation = { check: unhandled.check, message: unhandled.message, atMs: output.result.seconds * 1_000 };
    return { ...output, result: { ...output.result, violation } };
  } finally {
    process.off("unhandledRejection", onError).off("uncaughtException", onError);
    stopBeats();
  }
}
