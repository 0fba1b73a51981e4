import { removeChunks } from "../remove-chunks.ts";
import type { Plan } from "./plan.ts";
import type { RunResult } from "./run.ts";

/** The part of a seed's plan to run. */
export interface Reduction {
  /** The faults to keep, by their positions in the plan. */
  readonly keep: readonly number[];
  /** Whether to leave out the noise on the links: lost, duplicated, held and repeated packets. */
  readonly quiet: boolean;
  /**
   * When the faults end, in milliseconds of virtual time. Unlike `forMs`, this does not change which faults the seed
   * draws.
   */
  readonly untilMs: number;
  /** With `from`, when a cluster deploys, in milliseconds of virtual time. Default: the seed decides. */
  readonly deployAtMs?: number;
  /**
   * Names a solo run of the seed, by the number of commands that it draws. `keep` then has the positions of its steps.
   */
  readonly solo?: number;
  /**
   * The times of a solo run's steps, by their positions, in milliseconds since 1970. Default: the run chooses them, so
   * that they depend on which steps it keeps.
   */
  readonly times?: Readonly<Record<number, number>>;
}

/** The maximum number of runs that {@link shrink} tries. */
const MAX_RUNS = 120;
/** The step between the earliest deploys that {@link shrink} tries. It doubles with each. */
const DEPLOY_STEP_MS = 250;
/** The least time that such a run has left, since its deploy may have to wait for an election and a command. */
const MIN_AFTER_DEPLOY_MS = 2_000;
/** Links without noise. Their delays stay as they are. */
const QUIET = { loss: 0, duplicate: 0, hold: 0, ghost: 0 } as const;

/** The part of a plan that `reduction` names. */
export function reducePlan(plan: Plan, { keep, quiet, untilMs, deployAtMs }: Reduction): Plan {
  return {
    ...plan,
    forMs: untilMs,
    idle: plan.idle.flatMap(([from, until]) => (from < untilMs ? [[from, Math.min(until, untilMs)] as const] : [])),
    noise: quiet ? { ...plan.noise, ...QUIET } : plan.noise,
    faults: plan.faults.filter((fault, at) => keep.includes(at) && fault.atMs < untilMs),
    ...(plan.deploy && { deploy: { ...plan.deploy, atMs: deployAtMs ?? plan.deploy.atMs } }),
  };
}

/**
 * Searches for a shorter run with fewer faults that fails the same check.
 * @param failed the result of `plan`.
 * @param run runs a part of it.
 * @returns the smallest failing part of the plan that was found.
 */
export async function shrink(
  plan: Plan,
  failed: RunResult,
  run: (reduction: Reduction) => Promise<RunResult>,
): Promise<Reduction> {
  let runs = 0;
  let atMs = failed.violation?.atMs ?? plan.forMs;
  let best: Reduction = { keep: plan.faults.map((_, at) => at), quiet: false, untilMs: plan.forMs };
  const attempt = async (reduction: Reduction): Promise<boolean> => {
    if (runs++ >= MAX_RUNS) return false;
    const { violation } = await run(reduction);
    // Every further run might wait as long for its thread.
    if (violation?.check === "every call returns") runs = MAX_RUNS;
    if (violation?.check !== failed.violation?.check) return false;
    best = reduction;
    atMs = violation?.atMs ?? atMs;
    return true;
  };
  const endAfterFailure = () => attempt({ ...best, untilMs: Math.min(best.untilMs, Math.ceil(atMs) + 1) });
  const halveDownTo = async (leastMs: number) => {
    while (best.untilMs > leastMs && (await attempt({ ...best, untilMs: Math.ceil(best.untilMs / 2) }))) {}
  };

  // If the check failed during the faults, end them right after the failure. If it failed later, try ever shorter
  // durations.
  if (atMs < plan.forMs) await endAfterFailure();
  else await halveDownTo(500);
  // An earlier deploy has fewer commands before it. The run keeps its length after the deploy.
  const plannedMs = plan.deploy?.atMs ?? 0;
  const afterMs = Math.ceil(best.untilMs - plannedMs);
  for (let deployAtMs = 0; afterMs > 0 && deployAtMs < plannedMs; deployAtMs = 2 * deployAtMs + DEPLOY_STEP_MS) {
    const untilMs = Math.min(plan.forMs, deployAtMs + Math.max(afterMs, MIN_AFTER_DEPLOY_MS));
    if (await attempt({ ...best, deployAtMs, untilMs })) break;
  }
  await attempt({ ...best, keep: best.keep.filter((at) => (plan.faults[at]?.atMs ?? 0) < best.untilMs) });
  await attempt({ ...best, quiet: true });
  await removeChunks(best.keep, async (keep) => {
    const stillFails = await attempt({ ...best, keep });
    return stillFails ? keep : undefined;
  });
  // With fewer faults the check may fail earlier.
  if (atMs < best.untilMs - 1) await endAfterFailure();
  // A shorter run has fewer commands after its deploy.
  if (best.deployAtMs !== undefined) await halveDownTo(DEPLOY_STEP_MS);
  return best;
}
