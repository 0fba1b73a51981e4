import type { CheckName } from "./checks/violation.ts";
import { describeFault } from "./faults.ts";
import { drawPlan, type Plan } from "./plan.ts";
import type { RunResult, Simulated } from "./run.ts";
import { runChecked } from "./run-checked.ts";
import { type Reduction, reducePlan, shrink } from "./shrink.ts";
import { Trace } from "./trace.ts";
import { loadSimulated, type Setup } from "./worker.ts";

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
  /** The faults of this part, one per line. */
  readonly faults: readonly string[];
  /** The last `traceLines` events of the run, with a line for each event and a column for each peer. */
  readonly trace: readonly string[];
}

interface InvestigateOptions {
  readonly shrink: boolean;
  readonly traceLines?: number | undefined;
  readonly reduction: Partial<Reduction> | undefined;
  /** The result of the seed's earlier run. */
  readonly earlierResult: RunResult | undefined;
}

/** Reruns a failed seed, to shrink its plan and to write a trace. */
export async function investigate(
  seed: number,
  { machine, plan: options, conformance, compareResults }: Setup,
  how: InvestigateOptions,
): Promise<SimulationFailure> {
  const simulated: Simulated = await loadSimulated(machine);
  const plan = drawPlan(seed, options);
  const keep = plan.faults.map((_, at) => at);
  const all: Reduction = { keep, quiet: false, untilMs: plan.forMs, ...how.reduction };
  const check = how.earlierResult?.violation?.check;
  const judging = { compareResults, conformance: conformance && (check === undefined || check === "conformance") };
  const rerun = (other: Plan) => runChecked(other, simulated, judging);
  // Non-determinism shows only when two runs are compared, so such a failure cannot be shrunk.
  const canShrink = how.shrink && check !== undefined && check !== "determinism";
  const reduction = canShrink && how.earlierResult !== undefined ? await shrink(plan, how.earlierResult, rerun) : all;
  const reduced = reducePlan(plan, reduction);
  const trace = new Trace(plan.peers, how.traceLines ?? TRACE_LINES);
  const traced = await runChecked(reduced, simulated, { ...judging, watcher: trace });
  // A non-deterministic machine may not fail again. In that case, report the earlier result.
  const result = traced.violation === undefined && how.earlierResult !== undefined ? how.earlierResult : traced;
  return {
    seed,
    result,
    reduction,
    quiesce: plan.quiesce,
    trace: trace.lines,
    replay: replayOf(plan, reduction, options.peers, result.violation?.check, compareResults),
    faults: reduced.faults.map(describeFault),
  };
}

function replayOf(
  { seed, faults, forMs, quiesce }: Plan,
  { keep, quiet, untilMs }: Reduction,
  peers: number | undefined,
  check: CheckName | undefined,
  compareResults: boolean | undefined,
): string {
  const parts = [`--seeds ${seed}..${seed}`, `--for ${forMs}ms`];
  if (peers !== undefined) parts.push(`--peers ${peers}`);
  if (check !== "conformance") parts.push(quiesce ? "--quiesce" : "--no-quiesce");
  if (keep.length < faults.length) parts.push(`--keep ${keep.length === 0 ? "none" : keep.join(",")}`);
  if (quiet) parts.push("--quiet");
  if (untilMs < forMs) parts.push(`--until ${untilMs}ms`);
  if (check === "conformance") parts.push("--conformance");
  if (compareResults === false) parts.push("--no-compare-results");
  return parts.join(" ");
}
