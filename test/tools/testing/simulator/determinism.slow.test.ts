import { describe, expect, it } from "vitest";
import { KeyValueMap } from "../../../../src/cluster/kv/map/key-value.ts";
import { drawPlan } from "../../../../src/tools/testing/simulator/plan.ts";
import { runPlan } from "../../../../src/tools/testing/simulator/run.ts";
import { Trace } from "../../../../src/tools/testing/simulator/trace.ts";
import { isSoak, seeds } from "../../../built/seed.ts";

const MAP = { createMachine: () => new KeyValueMap(), workload: undefined };

describe("a seed determines the whole simulation", () => {
  it.each(seeds(isSoak() ? 6 : 3))("seed %i gives the same result twice", async (seed) => {
    const plan = drawPlan(seed, { forMs: 10_000 });
    expect(await runPlan(plan, MAP)).toEqual(await runPlan(plan, MAP));
  });

  it("different seeds give different results", async () => {
    const hashes = new Set<string>();
    for (let seed = 1; seed <= 10; seed++) hashes.add((await runPlan(drawPlan(seed, { forMs: 1_000 }), MAP)).hash);
    expect(hashes.size).toBe(10);
  });

  it.each(seeds(isSoak() ? 4 : 2, 11))("watching seed %i does not change its result", async (seed) => {
    const plan = drawPlan(seed, { forMs: 5_000 });
    const watcher = new Trace(plan.peers, 10);
    expect(await runPlan(plan, MAP, { watcher })).toEqual(await runPlan(plan, MAP));
    expect(watcher.lines.length).toBeGreaterThan(10);
  });
});
