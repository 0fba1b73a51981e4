import { describe, expect, it } from "vitest";
import { complete } from "../../../../src/machine/state-field/instances.ts";
import type { AnyStateMachine } from "../../../../src/machine/state-machine.ts";
import { drawPlan, type Plan } from "../../../../src/tools/testing/simulator/plan.ts";
import { runChecked } from "../../../../src/tools/testing/simulator/run-checked.ts";
import { machineScenario } from "../../../../src/tools/testing/simulator/scenario.ts";
import { isSoak, seeds } from "../../../built/seed.ts";

class Ledger {
  state = { sum: 0, entries: [] as number[] };
  apply(amount: number) {
    this.state.entries.push(amount);
    this.state.sum += amount;
    return this.state.sum;
  }
  query() {
    return this.state.sum;
  }
}

const create = (): AnyStateMachine => complete(new Ledger(), { Class: Ledger, options: undefined, create });
const LEDGER = { createMachine: create, workload: { command: (_: unknown, count: number) => count, query: () => 0 } };
/** A snapshot takes 200 ms, which is longer than an election timeout. */
const LARGE = { smallPieces: 2, pieces: 100, pieceMs: 2 };

/** Runs a cluster without faults for half a minute, and notes what its peers do at each event. */
function observe(seed: number, peers: number, down = 0) {
  const plan: Plan = {
    ...drawPlan(seed, { peers, forMs: 60_000 }),
    ...{ heartbeatMs: 50, electionMs: [150, 300], faults: [], saveMs: [0.02, 0.5], wakeMs: [0.005, 0.02] },
    ...{ snapshotEvery: 100, spacesSnapshots: false, large: LARGE, queries: 0.2, commandsPerSecond: 20 },
    noise: { delayMs: [0.1, 1], loss: 0, duplicate: 0, hold: 0, heldMs: [0, 0], ghost: 0 },
  };
  const { world } = machineScenario(plan, LEDGER, {});
  world.run(1_000);
  for (const peer of world.peers.filter((peer) => peer !== world.leader).slice(0, down)) peer.giveUp();
  const running = world.peers.flatMap(({ process }) => process ?? []);
  const term = () => Math.max(...running.map(({ raft }) => raft.currentTerm));
  const firstTerm = term();
  const handedOver = new Set<number>();
  let [mostEncoding, hasLeaderEncoded] = [0, false];
  world.run(31_000, () => {
    const encoding = running.filter(({ turnReport }) => turnReport.turn === "encoding");
    mostEncoding = Math.max(mostEncoding, encoding.length);
    hasLeaderEncoded ||= encoding.some(({ role }) => role === "leader");
    for (const { raft } of running) if (raft.transferTarget !== undefined) handedOver.add(raft.currentTerm);
    return false;
  });
  const oldestSnapshot = Math.min(...running.map(({ raft }) => raft.snapshot?.index ?? 0));
  return { mostEncoding, hasLeaderEncoded, terms: term() - firstTerm, handovers: handedOver.size, oldestSnapshot };
}

describe.each(seeds(isSoak() ? 2 : 1))("without faults, and with seed %i", (seed) => {
  it.each([
    [2, 0],
    [3, 0],
    [3, 1],
    [5, 0],
  ])("%i peers, of which %i are down, take turns, and each new term is a handover", (peers, down) => {
    const seen = observe(seed, peers, down);
    expect(seen).toMatchObject({ mostEncoding: 1, hasLeaderEncoded: false, terms: seen.handovers });
    expect(seen.handovers).toBeGreaterThan(1);
    expect(seen.oldestSnapshot).toBeGreaterThan(200);
  });

  it("a lone peer takes its snapshots itself", () => {
    const seen = observe(seed, 1);
    expect(seen).toMatchObject({ hasLeaderEncoded: true, terms: 0, handovers: 0 });
    expect(seen.oldestSnapshot).toBeGreaterThan(200);
  });
});

it.each(seeds(isSoak() ? 30 : 4))("a large state passes all checks under faults, with seed %i", async (seed) => {
  const quiesce = seed % 2 === 0;
  const plan = drawPlan(seed, { forMs: 8_000, mayChange: true, quiesce });
  const large = { ...plan, large: plan.large ?? LARGE, snapshotEvery: 10 };
  expect((await runChecked(large, LEDGER, { conformance: !quiesce })).violation).toBeUndefined();
});
