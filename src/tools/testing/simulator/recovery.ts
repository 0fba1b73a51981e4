import { Violation } from "./checks/violation.ts";
import type { Plan } from "./plan.ts";
import type { Scenario } from "./scenario.ts";
import type { SimPeer } from "./sim-peer.ts";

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

/**
 * Checks liveness, as TigerBeetle's simulator does. First only a majority is healed, and must commit; the faults of the
 * other peers stay. Then all peers are healed, and the members must reach the same state.
 */
export async function recover(scenario: Scenario): Promise<void> {
  const { world } = scenario;
  const { plan, checker } = world;
  const inside = world.drawMajority();
  world.heal(inside);
  await awaitCommit(scenario, inside);

  world.clients.stop();
  const sound = world.failDamaged();
  world.heal(sound);
  await scenario.finish?.(MAX_RECOVERY_PERIODS * periodMsOf(plan));
  await awaitEqualLogs(scenario, sound);
  for (const { process } of membersAmong(scenario, sound)) {
    if (process !== undefined) checker.compareAtEnd(process.machine);
  }
  await runUntil(
    scenario,
    sound,
    () => world.hasAnswered,
    () => new Violation("liveness", `a call is still unanswered ${AFTER}`),
  );
  checker.checkRefused();
}

/** Advances time until these healthy peers have committed a further entry. @throws Violation if they stall. */
export async function awaitCommit(scenario: Scenario, healthy: readonly SimPeer[]): Promise<void> {
  const { commits } = scenario.world.checker;
  const before = commits.lastIndex;
  const names = healthy.map(({ id }) => id).join(" ");
  const hasCommitted = () => commits.lastIndex > before;
  await runUntil(scenario, healthy, hasCommitted, () => {
    return new Violation("liveness", `${names} are healthy, but have committed nothing more ${AFTER}`);
  });
}

/** Advances time until the members among these healthy peers have applied the same log. @throws Violation if they stall. */
export async function awaitEqualLogs(scenario: Scenario, healthy: readonly SimPeer[]): Promise<void> {
  const { commits } = scenario.world.checker;
  // A pending membership change may still be committed.
  const members = () => membersAmong(scenario, healthy);
  const isEqual = () => {
    const last = commits.lastIndex;
    return members().every(({ process }) => process?.lastApplied === last && process.raft.log.lastIndex === last);
  };
  await runUntil(scenario, healthy, isEqual, () => {
    const applied = members().map(
      ({ id, process }) =>
        `${id} ${process === undefined ? "is down" : `${process.lastApplied} of ${process.raft.log.lastIndex}`}`,
    );
    const message = `all peers are healthy, and ${commits.lastIndex} entries are committed; applied: ${applied.join(", ")}, ${AFTER}`;
    return new Violation("catching up", message);
  });
}

function membersAmong({ world }: Scenario, peers: readonly SimPeer[]): SimPeer[] {
  return world.members.filter((peer) => peers.includes(peer));
}

function periodMsOf(plan: Plan): number {
  return RECOVERY_TIMEOUTS * (plan.electionMs[1] * 2 ** plan.maxElectionBackoff + 4 * plan.saveMs[1]);
}

/** Advances time until `isDone`, as long as these peers' logs make progress. @throws the violation if they stall. */
async function runUntil(
  { world, run }: Scenario,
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
    await run(world.queue.now + periodMsOf(world.plan), isDone);
    if (!isDone() && progress() === before) throw violation();
  }
}
