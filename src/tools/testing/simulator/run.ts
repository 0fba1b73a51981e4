import type { CallCounts } from "./call-counts.ts";
import { type CheckName, Violation } from "./checks/violation.ts";
import type { SimulatedDeploy } from "./deploy/check.ts";
import { DeployScenario } from "./deploy/cluster.ts";
import type { DeployCounts } from "./deploy/plan.ts";
import { blameOldMachine } from "./deploy/steps.ts";
import type { SimulatedObject } from "./objects/load.ts";
import { objectScenario } from "./objects/scenario.ts";
import type { Plan } from "./plan.ts";
import { recover } from "./recovery.ts";
import { machineScenario, type Scenario, type ScenarioOptions, type SimulatedMachine } from "./scenario.ts";
import { checkSleep } from "./sleep.ts";
import { warningsOfRun } from "./warnings.ts";

/** The result of running a seed. */
export interface RunResult {
  readonly seed: number;
  /** A hash of everything that happened. Two runs with the same hash behaved identically. */
  readonly hash: string;
  /** The length of the run, in seconds of virtual time. */
  readonly seconds: number;
  /** The total number of loop iterations of all peers. */
  readonly turns: number;
  /** How many packets peers sent, delivered or not. */
  readonly packets: number;
  /** How many client operations completed. */
  readonly completed: number;
  /** The outcomes of those that were commands. */
  readonly commands: CallCounts;
  /** The outcomes of those that were queries. */
  readonly queries: CallCounts;
  /** Whether the run has deployed. Present only with `from`. */
  readonly deploys?: DeployCounts;
  /** The outcomes of the old machine's commands. Present once the run has begun its deploy. */
  readonly commandsBeforeDeploy?: CallCounts;
  /** The index of the last committed entry. */
  readonly committed: number;
  /** How often processes crashed, by crash point and role: for example `before sweep / leader`. */
  readonly deaths: Readonly<Record<string, number>>;
  /**
   * What the run has left untested, and the programming errors that the machine has thrown. Absent if there is nothing
   * to warn of.
   */
  readonly warnings?: readonly string[];
  /** The step in which the thread hung or exited, if it did. The hash is then empty, and the counts are 0. */
  readonly fatalStep?: number;
  /**
   * The first check that failed, with the virtual time in milliseconds; undefined if all passed. In a cluster,
   * `entry` is that of the failing command, or the last before a failing query, if the check knows it.
   */
  readonly violation:
    | { readonly check: CheckName; readonly message: string; readonly atMs: number; readonly entry?: number }
    | undefined;
}

/** What a run simulates: a state machine, a deploy of one, or the class of a replicated object. */
export type Simulated = SimulatedMachine | SimulatedDeploy | { readonly object: SimulatedObject };

/** Runs a plan with all checks. */
export async function runPlan(plan: Plan, simulated: Simulated, more: ScenarioOptions = {}): Promise<RunResult> {
  const scenario = scenarioOf(plan, simulated, more);
  const { world } = scenario;
  let violation: RunResult["violation"];
  try {
    await scenario.run(plan.forMs);
    await recover(scenario);
    await scenario.check();
    if (plan.quiesce && !("object" in simulated)) checkSleep(world);
  } catch (error) {
    if (!(error instanceof Violation)) throw error;
    const { check, entry } = error;
    const steps = scenario.steps?.().filter(({ index }) => index <= (entry ?? index));
    const message = steps && scenario.deploys ? blameOldMachine(error.message, steps) : error.message;
    violation = { check, message, atMs: world.queue.now, ...(entry !== undefined && { entry }) };
    if (steps !== undefined) more.onFailedSteps?.(steps);
  }
  world.chronicle?.end(world.queue.now, violation?.message.replace(/:?\n.*/s, ""));
  const warnings = warningsOfRun(simulated, [...world.checker.warnings, ...(scenario.warnings ?? [])]);
  return {
    seed: plan.seed,
    hash: world.hash.hex,
    seconds: world.queue.now / 1_000,
    turns: world.iterations,
    packets: world.network.sent,
    completed: Object.values(scenario.counts).reduce((sum, { succeeded, threw }) => sum + succeeded + threw, 0),
    ...scenario.counts,
    ...(scenario.deploys && { deploys: scenario.deploys }),
    ...(scenario.commandsBeforeDeploy && { commandsBeforeDeploy: scenario.commandsBeforeDeploy }),
    committed: world.checker.commits.lastIndex,
    deaths: Object.fromEntries(world.deaths),
    ...(warnings.length > 0 && { warnings }),
    violation,
  };
}

function scenarioOf(plan: Plan, simulated: Simulated, more: ScenarioOptions): Scenario {
  if ("object" in simulated) return objectScenario(plan, simulated.object, more);
  if ("old" in simulated) return new DeployScenario(plan, simulated.old, simulated.next, more);
  return machineScenario(plan, simulated, more);
}
