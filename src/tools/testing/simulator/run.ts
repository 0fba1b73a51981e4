import type { CallCounts } from "./call-counts.ts";
import { type CheckName, Violation } from "./checks/violation.ts";
import type { SimulatedObject } from "./objects/load.ts";
import { objectScenario } from "./objects/scenario.ts";
import type { Plan } from "./plan.ts";
import { machineScenario, type Scenario, type ScenarioOptions, type SimulatedMachine } from "./scenario.ts";
import type { SimPeer } from "./sim-peer.ts";
import { checkSleep } from "./sleep.ts";
import { warningsOfRun } from "./warnings.ts";

/**
 * How long healthy peers may take to elect a leader and commit, whatever the others do, in multiples of the longest
 * election timeout. Restarts and leader stickiness take a few, and split votes some more. Peers that must send a lot
 * through a small window may take several such periods, provided that they make progress in each.
 */
const RECOVERY_TIMEOUTS = 40;
/** The maximum number of such periods. Endless elections or restarted transfers would also count as progress. */
const MAX_RECOVERY_PERIODS = 30;
/** The suffix of messages about recovery. */
const AFTER = `after ${RECOVERY_TIMEOUTS} election timeouts`;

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
  /** The first check that failed, with the virtual time in milliseconds; undefined if all passed. */
  readonly violation: { readonly check: CheckName; readonly message: string; readonly atMs: number } | undefined;
}

/** What a run simulates: a state machine, or the class of a replicated object. */
export type Simulated = SimulatedMachine | { readonly object: SimulatedObject };

/** Runs a plan with all checks. */
export async function runPlan(plan: Plan, simulated: Simulated, more: ScenarioOptions = {}): Promise<RunResult> {
  const scenario =
    "object" in simulated ? objectScenario(plan, simulated.object, more) : machineScenario(plan, simulated, more);
  const { world } = scenario;
  let violation: RunResult["violation"];
  try {
    await scenario.run(plan.forMs);
    await recover(scenario);
    await scenario.check();
    if (plan.quiesce && !("object" in simulated)) checkSleep(world);
  } catch (error) {
    if (!(error instanceof Violation)) throw error;
    violation = { check: error.check, message: error.message, atMs: world.queue.now };
    more.watcher?.note(undefined, world.queue.now, `!! ${violation.message.replace(/:?\n.*/s, "")}`);
  }
  const warnings = warningsOfRun(simulated, world.checker.warnings);
  return {
    seed: plan.seed,
    hash: world.hash.hex,
    seconds: world.queue.now / 1_000,
    turns: world.iterations,
    packets: world.network.sent,
    completed: Object.values(scenario.counts).reduce((sum, { succeeded, threw }) => sum + succeeded + threw, 0),
    ...scenario.counts,
    committed: world.checker.commits.lastIndex,
    deaths: Object.fromEntries(world.deaths),
    ...(warnings.length > 0 && { warnings }),
    violation,
  };
}

/**
 * Checks liveness, as TigerBeetle's simulator does. First only a majority is healed, and must commit; the faults of the
 * other peers stay. Then all peers are healed, and the members must reach the same state.
 */
async function recover(scenario: Scenario): Promise<void> {
  const { world } = scenario;
  const { plan, checker } = world;
  const timeoutMs = plan.electionMs[1] * 2 ** plan.maxElectionBackoff + 4 * plan.saveMs[1];
  const inside = world.drawMajority();
  const names = inside.map(({ id }) => id).join(" ");
  world.heal(inside);
  const before = checker.commits.lastIndex;
  const hasCommitted = () => checker.commits.lastIndex > before;
  await runUntil(scenario, timeoutMs, inside, hasCommitted, () => {
    return new Violation("liveness", `${names} are healthy, but have committed nothing more ${AFTER}`);
  });

  world.clients.stop();
  const sound = world.failDamaged();
  world.heal(sound);
  await scenario.finish?.(MAX_RECOVERY_PERIODS * RECOVERY_TIMEOUTS * timeoutMs);
  // A pending membership change may still be committed.
  const members = () => world.members.filter((peer) => sound.includes(peer));
  const isEqual = () => {
    const last = checker.commits.lastIndex;
    return members().every(({ process }) => process?.lastApplied === last && process.raft.log.lastIndex === last);
  };
  await runUntil(scenario, timeoutMs, sound, isEqual, () => {
    const applied = members().map(
      ({ id, process }) =>
        `${id} ${process === undefined ? "is down" : `${process.lastApplied} of ${process.raft.log.lastIndex}`}`,
    );
    const message = `all peers are healthy, and ${checker.commits.lastIndex} entries are committed; applied: ${applied.join(", ")}, ${AFTER}`;
    return new Violation("catching up", message);
  });
  for (const { process } of members()) if (process !== undefined) checker.compareAtEnd(process.machine);
  const hasAnswered = () => world.hasAnswered;
  await runUntil(
    scenario,
    timeoutMs,
    sound,
    hasAnswered,
    () => new Violation("liveness", `a call is still unanswered ${AFTER}`),
  );
  checker.checkRefused();
}

/** Advances time until `isDone`, as long as these peers' logs make progress. @throws the violation if they stall. */
async function runUntil(
  { world, run }: Scenario,
  timeoutMs: number,
  peers: readonly SimPeer[],
  isDone: () => boolean,
  violation: () => Violation,
): Promise<void> {
  const progress = () =>
    peers.reduce(
      (sum, { process, image }) => sum + (process?.lastApplied ?? 0) + image.lastIndex,
      world.checker.commits.lastIndex,
    );
  for (let times = 0; !isDone(); times++) {
    if (times === MAX_RECOVERY_PERIODS) throw violation();
    const before = progress();
    await run(world.queue.now + RECOVERY_TIMEOUTS * timeoutMs, isDone);
    if (!isDone() && progress() === before) throw violation();
  }
}
