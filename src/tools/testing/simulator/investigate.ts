import { relative } from "node:path";
import { fileURLToPath } from "node:url";
import { formatSeconds } from "../../../base/quantities.ts";
import { shellWord } from "../../../cluster/directory/etcd-directory.ts";
import type { CheckName } from "./checks/violation.ts";
import { lastSteps } from "./deploy/steps.ts";
import { describeFault, describeNoise } from "./describe-fault.ts";
import { drawPlan, type Plan } from "./plan.ts";
import type { RunResult } from "./run.ts";
import { createRunner } from "./runner.ts";
import { type Reduction, reducePlan, shrink } from "./shrink.ts";
import { describeStep } from "./solo/describe-step.ts";
import type { SoloStep } from "./solo/steps.ts";
import type { RunOutput, Setup } from "./worker.ts";

/** How many events a trace has by default. */
const TRACE_LINES = 20;

/** A seed for which a check failed. */
export interface SimulationFailure {
  readonly seed: number;
  readonly result: RunResult;
  /** The part of the plan that still fails. `result`, `faults` and `trace` belong to this part. */
  readonly reduction: Reduction;
  /** The `quiesce` of this run, whether it was given or drawn. `simulate` always sets it. */
  readonly quiesce?: boolean;
  /** The `flotilla simulate` options that reproduce the failure. */
  readonly replay: string;
  /** The faults of this part up to the failure, in plain words and in order of time, one per line. A solo run has none. */
  readonly faults: readonly string[];
  /**
   * The last `traceLines` events of the run, with a line for each event and a column for each peer. For a solo run, the
   * last of its `steps`.
   */
  readonly trace: readonly string[];
  /**
   * The last `traceLines` commands up to the failure with their results, one per line. After a deploy, also the deploy and
   * as many before it. Present for a cluster of a user's state machine. A solo run has these lines in `trace`.
   */
  readonly commands?: readonly string[];
  /** All steps of this part, if it is a solo run. */
  readonly steps?: readonly SoloStep[];
}

/** How a failed run is shrunk and traced. */
export interface InvestigateOptions {
  readonly shrink: boolean;
  readonly traceLines?: number | undefined;
  readonly reduction: Partial<Reduction> | undefined;
  /** The result of the seed's earlier run. */
  readonly earlierResult: RunResult | undefined;
  /** Its steps, if it is a solo run and has kept its thread. */
  readonly earlierSteps?: readonly SoloStep[] | undefined;
}

/** Reruns a failed seed, to shrink its plan and to write a trace. */
export async function investigate(
  seed: number,
  setup: Setup,
  how: InvestigateOptions,
  { run } = createRunner(setup, 0),
): Promise<SimulationFailure> {
  const plan = drawPlan(seed, setup.plan);
  const keep = plan.faults.map((_, at) => at);
  const all: Reduction = { keep, quiet: false, untilMs: plan.forMs, ...how.reduction };
  const check = how.earlierResult?.violation?.check;
  const conformance = setup.conformance && (check === undefined || check === "conformance");
  /** The latest result that failed the check. */
  let failed = how.earlierResult;
  const rerun = async (reduction: Reduction) => {
    const { result } = await run({ seed, reduction, conformance });
    if (result.violation?.check === check) failed = result;
    return result;
  };
  // Non-determinism shows only when two runs are compared, and each run that hangs takes `stuckMs`.
  const canShrink = how.shrink && check !== undefined && check !== "determinism" && check !== "every call returns";
  const reduction = canShrink && how.earlierResult !== undefined ? await shrink(plan, how.earlierResult, rerun) : all;
  const record = how.traceLines ?? TRACE_LINES;
  const traceUpTo = (stopAt?: number) => run({ seed, reduction, conformance, record, stopAt });
  const traced: RunOutput = failed?.fatalStep === undefined ? await traceUpTo() : { result: failed };
  // A run that has lost its thread has no trace, so it is repeated up to that step.
  const step = traced.result.fatalStep;
  const { trace = [], steps } = step ? await traceUpTo(step) : traced;
  // A non-deterministic machine may not fail again. In that case, report the earlier result.
  const result = traced.result.violation === undefined ? (failed ?? traced.result) : traced.result;
  return {
    seed,
    result,
    reduction,
    quiesce: plan.quiesce,
    trace,
    replay: replayOf(plan, reduction, setup, result.violation?.check),
    faults: faultsUpTo(result.violation?.atMs ?? Number.POSITIVE_INFINITY, reducePlan(plan, reduction)),
    ...(steps && { commands: lastSteps(steps, record).map(describeStep) }),
  };
}

/** The lines of `SimulationFailure.faults`. The recovery overrides the durations of the faults, so it has a line too. */
function faultsUpTo(failedAtMs: number, { faults, noise, forMs }: Plan): string[] {
  const begun = faults.filter(({ atMs }) => atMs <= failedAtMs).sort((one, other) => one.atMs - other.atMs);
  const lines = [...describeNoise(noise), ...begun.map((fault) => describeFault(fault))];
  if (lines.length === 0 || failedAtMs <= forMs) return lines;
  return [
    ...lines,
    `after ${formatSeconds(forMs, 3)}: a majority is healed, and the other peers once it has committed`,
  ];
}

function replayOf(
  { seed, faults, forMs, quiesce }: Plan,
  { keep, quiet, untilMs, deployAtMs }: Reduction,
  setup: Setup,
  check: CheckName | undefined,
): string {
  const parts = [`--seeds ${seed}..${seed}`, `--for ${forMs}ms`];
  if (setup.plan.peers !== undefined) parts.push(`--peers ${setup.plan.peers}`);
  if (check !== "conformance") parts.push(quiesce ? "--quiesce" : "--no-quiesce");
  if (keep.length < faults.length) parts.push(`--keep ${keep.length === 0 ? "none" : keep.join(",")}`);
  if (quiet) parts.push("--quiet");
  if (untilMs < forMs) parts.push(`--until ${untilMs}ms`);
  if (deployAtMs !== undefined) parts.push(`--deploy-at ${deployAtMs}ms`);
  if (check === "conformance") parts.push("--conformance");
  if (setup.machine.module !== undefined) parts.push("--no-solo");
  return [...parts, ...flagsOf(setup)].join(" ");
}

/** The options that every replay repeats. */
export function flagsOf({ machine, from, compareResults, stuckMs }: Setup): string[] {
  const wordOf = (href: string) => shellWord(href.startsWith("file:") ? relative("", fileURLToPath(href)) : href);
  return [
    ...(machine.commands === undefined ? [] : [`--commands ${wordOf(machine.commands)}`]),
    ...(from?.commands === undefined ? [] : [`--from-commands ${wordOf(from.commands)}`]),
    ...(compareResults === false ? ["--no-compare-results"] : []),
    ...(stuckMs === undefined ? [] : [`--stuck ${stuckMs}ms`]),
  ];
}
