import { describe, expect, it } from "vitest";
import { KeyValueMap } from "../../../src/kv/map/key-value.ts";
import { drawPlan } from "../../../src/testing/simulator/plan.ts";
import { runPlan } from "../../../src/testing/simulator/run.ts";
import { simulate } from "../../../src/testing/simulator/simulate.ts";
import { seeds } from "../../built/seed.ts";

const MAP = { createMachine: () => new KeyValueMap(), workload: undefined };

describe("a simulated cluster that sleeps", () => {
  it.each(seeds(8))("passes all checks with seed %i", async (seed) => {
    const { violation } = await runPlan(drawPlan(seed, { forMs: 15_000, mayChange: true, quiesce: true }), MAP);
    expect(violation).toBeUndefined();
  });

  it("sends far fewer packets while it is idle", async () => {
    const forMs = 120_000;
    const idle = { ...drawPlan(1, { peers: 3, forMs }), faults: [], idle: [[0, forMs]] as const };
    const [awake, asleep] = [await runPlan(idle, MAP), await runPlan({ ...idle, quiesce: true }, MAP)];
    expect([awake.violation, asleep.violation]).toEqual([undefined, undefined]);
    expect(asleep.packets).toBeLessThan(awake.packets / 4);
  });

  it("cannot be compared with the reference", async () => {
    await expect(simulate({ quiesce: true, conformance: true })).rejects.toThrow(/quiesce.*conformance/);
  });
});
