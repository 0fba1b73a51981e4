import { type MachineSpec, mayLoadOnRetry } from "../../machine/load.ts";
import { loadFactory } from "../../replica/load-machine.ts";
import { loadWorkload } from "./load-workload.ts";
import { isObjectWorkload } from "./object-workload.ts";
import { exportsClasses, loadSimulatedObject } from "./objects/load.ts";
import { drawPlan, type PlanOptions } from "./plan.ts";
import type { RunResult, Simulated } from "./run.ts";
import { runChecked } from "./run-checked.ts";

/** Seeds for a thread of the pool to run. */
export interface Task {
  readonly seeds: readonly number[];
  readonly machine: MachineSpec;
  readonly plan: PlanOptions;
  /** Whether to run each seed twice and compare the results. */
  readonly twice: boolean;
  /** Whether to check records of all peers against the reference. */
  readonly conformance: boolean;
  /** See `WorldOptions`. */
  readonly compareResults?: boolean | undefined;
  /** Flags with preloads of the app that were not run in this thread. */
  readonly leftOut: readonly string[];
}

/** What all runs of a simulation have in common. */
export type Setup = Pick<Task, "machine" | "plan" | "conformance" | "compareResults">;

/** Loads the state machine and its workload in this thread. */
export async function loadSimulated(machine: MachineSpec, leftOut?: readonly string[]): Promise<Simulated> {
  const isMany = await exportsClasses(machine, leftOut ?? []);
  const createMachine = isMany ? undefined : await loadFactory(machine, leftOut);
  const workload = await loadWorkload(machine);
  if (isObjectWorkload(workload)) return { object: await loadSimulatedObject(machine, workload, leftOut ?? []) };
  return { createMachine: createMachine ?? (await loadFactory(machine, leftOut)), workload };
}

/**
 * Runs seeds in a thread of the pool.
 * @returns their results, in order; undefined if the state machine cannot be loaded here, but might be in a thread that
 * runs the app's preloads.
 */
export default async function work(task: Task): Promise<RunResult[] | undefined> {
  const { seeds, machine, plan: options, twice, conformance, compareResults, leftOut } = task;
  const simulated = await loadSimulated(machine, leftOut).catch((error: unknown) => {
    if (mayLoadOnRetry(error, leftOut)) return undefined;
    throw error;
  });
  if (simulated === undefined) return undefined;
  // The methods of an object run once, so they need not be deterministic. The hash of a run covers its results.
  const isCompared = twice && compareResults !== false && !("object" in simulated);
  const results: RunResult[] = [];
  for (const seed of seeds) {
    const plan = drawPlan(seed, options);
    const result = await runChecked(plan, simulated, { conformance, compareResults });
    results.push(isCompared ? compare(result, await runChecked(plan, simulated, { conformance: false })) : result);
  }
  return results;
}

/** The result of a seed that was run twice. It has a violation if the two runs differ. */
function compare(one: RunResult, other: RunResult): RunResult {
  if (one.violation !== undefined || other.hash === one.hash) return one;
  const message = `seed ${one.seed} was run twice, with the different hashes ${one.hash} and ${other.hash}: the cause is nondeterminism. Does the workload keep state or draw random numbers of its own, or does a query or a snapshot use process.hrtime() or node:crypto?`;
  return { ...one, violation: { check: "determinism", message, atMs: one.seconds * 1_000 } };
}
