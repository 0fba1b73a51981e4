import { expect, it } from "vitest";
import { KeyValueMap } from "../../../../src/cluster/kv/map/key-value.ts";
import { DEFAULT_LIMITS } from "../../../../src/raft/options.ts";
import { Draw } from "../../../../src/tools/testing/simulator/draw.ts";
import { drawPlan, type Plan } from "../../../../src/tools/testing/simulator/plan.ts";
import { machineScenario } from "../../../../src/tools/testing/simulator/scenario.ts";
import type { World } from "../../../../src/tools/testing/simulator/world.ts";
import { seeds } from "../../../built/seed.ts";

const MAP = { createMachine: () => new KeyValueMap(), workload: undefined };
const FAULTS_MS = 4_000;
const RECOVERY_MS = 60_000;

/** A drawn plan whose clients write throughout, more slowly than the leader can send. No disk is damaged for good. */
function planOf(seed: number): Plan {
  const plan = drawPlan(seed, { peers: 3 + 2 * (seed % 2), forMs: FAULTS_MS, quiesce: "drawn" });
  const faults = plan.faults.filter(({ kind }) => kind !== "lost disk" && kind !== "flipped bit");
  return { ...plan, faults, idle: [], queries: 0, limits: DEFAULT_LIMITS, snapshotEvery: 10 };
}

/** Runs until so many more entries are committed. */
function commit(world: World, count: number): void {
  const goal = world.checker.commits.lastIndex + count;
  world.run(world.queue.now + RECOVERY_MS, () => world.checker.commits.lastIndex >= goal);
  expect(world.checker.commits.lastIndex).toBeGreaterThanOrEqual(goal);
}

/** Runs until each peer has been seen to have applied all but the latest few entries. @returns those that never have. */
function laggingPeers(world: World): string[] {
  const lagging = new Set(world.peers);
  world.run(world.queue.now + RECOVERY_MS, () => {
    const recent = world.checker.commits.lastIndex - world.plan.snapshotEvery;
    for (const peer of lagging) {
      const { process } = peer;
      // The effects of an iteration are visible from its beginning.
      if (process && process.busyUntil <= world.queue.now && process.lastApplied >= recent) lagging.delete(peer);
    }
    return lagging.size === 0;
  });
  return Array.from(lagging, ({ id }) => id);
}

it.each(seeds(6))("healthy peers catch up despite slow restores while the clients write, with seed %i", (seed) => {
  const { world } = machineScenario(planOf(seed), MAP, {});
  world.run(FAULTS_MS);
  world.heal(world.peers);
  commit(world, 10);
  expect(laggingPeers(world)).toEqual([]);

  world.run(world.queue.now + RECOVERY_MS, () => world.leader?.process?.driver.keepsLog === false);
  const draw = new Draw(seed, "slow restores");
  const followers = draw.shuffled(world.peers.filter((peer) => peer !== world.leader));
  const victims = followers.slice(0, draw.integer(1, (world.peers.length - 1) / 2));
  for (const victim of victims) victim.restoreMs = draw.between([2_000, 10_000]);
  const needSnapshot = () =>
    victims.every(({ image }) => image.lastIndex + 1 < (world.leader?.process?.raft.log.firstIndex ?? 0));
  world.run(world.queue.now + RECOVERY_MS, () => {
    // In each step, since the end of one of the plan's pauses resumes its peer.
    for (const victim of victims) victim.isPaused = true;
    return needSnapshot();
  });
  // If a victim's last reply arrives after a compaction, its catch-up has begun, and the leader compacts no further.
  expect(needSnapshot() || world.leader?.process?.driver.keepsLog).toBe(true);
  for (const victim of victims) {
    // The crash discards the entries in its inbox.
    victim.kill();
    victim.resume();
  }
  expect(laggingPeers(world)).toEqual([]);

  const { lastIndex } = world.checker.commits;
  const isCompacted = () => world.peers.every(({ process }) => (process?.raft.log.firstIndex ?? 0) > lastIndex);
  world.run(world.queue.now + RECOVERY_MS, isCompacted);
  expect(isCompacted()).toBe(true);
});
