import { describe, expect, it } from "vitest";
import { KeyValueMap } from "../../../../src/cluster/kv/map/key-value.ts";
import { drawPlan, type Plan } from "../../../../src/tools/testing/simulator/plan.ts";
import { runChecked } from "../../../../src/tools/testing/simulator/run-checked.ts";
import { machineScenario } from "../../../../src/tools/testing/simulator/scenario.ts";
import { isSoak, seeds } from "../../../built/seed.ts";

const MAP = { createMachine: () => new KeyValueMap(), workload: undefined };

/** Runs three peers for two minutes, in which each write of the slow ones takes 400 ms. */
function starve(seed: number, maxElectionBackoff: number, slow: "all" | "followers") {
  const plan: Plan = {
    ...drawPlan(seed, { peers: 3, forMs: 200_000 }),
    ...{ heartbeatMs: 50, electionMs: [150, 300], maxElectionBackoff, faults: [], queries: 0 },
    ...{ snapshotEvery: 1_000, commandsPerSecond: 5, durable: false, chunkBytes: 128 << 10 },
    noise: { delayMs: [0.1, 1], loss: 0, duplicate: 0, hold: 0, heldMs: [0, 0], ghost: 0 },
  };
  const { world } = machineScenario(plan, MAP, {});
  const term = () => Math.max(...world.peers.map(({ process }) => process?.raft.currentTerm ?? 0));
  world.run(2_000);
  for (const peer of world.peers) if (slow === "all" || peer !== world.leader) peer.slowMs = 400;
  const before = { term: term(), index: world.checker.commits.lastIndex };
  world.run(122_000);
  return { world, terms: term() - before.term, committed: world.checker.commits.lastIndex - before.index };
}

describe.each(["all", "followers"] as const)("with slow peers (%s)", (slow) => {
  it.each(seeds(isSoak() ? 2 : 1))("a fixed timeout keeps no leader, with seed %i", (seed) => {
    expect(starve(seed, 0, slow).terms).toBeGreaterThan(30);
  });

  it.each(seeds(isSoak() ? 4 : 2))("the backoff keeps one, and ends with the stalls, with seed %i", (seed) => {
    const { world, terms, committed } = starve(seed, 5, slow);
    expect(terms).toBeLessThanOrEqual(12);
    expect(committed).toBeGreaterThan(50);
    world.heal(world.peers);
    world.run(world.queue.now + 60_000);
    for (const { process } of world.peers) expect(process?.raft.electionMs).toEqual([150, 300]);
  });
});

it.each(seeds(isSoak() ? 12 : 4))("slow peers pass all checks under faults, with seed %i", async (seed) => {
  const quiesce = seed % 2 === 0;
  const plan = drawPlan(seed, { forMs: 15_000, mayChange: true, quiesce });
  const slowDisks = Array.from({ length: plan.peers }, (_, victim) => {
    return { kind: "slow disk", victim, atMs: 1_000, forMs: 8_000, saveMs: plan.electionMs[1] } as const;
  });
  const faults = [...plan.faults, ...slowDisks];
  const { violation } = await runChecked({ ...plan, faults, maxElectionBackoff: 5 }, MAP, { conformance: !quiesce });
  expect(violation).toBeUndefined();
});
