import { expect, it } from "vitest";
import { KeyValueMap } from "../../../../../src/cluster/kv/map/key-value.ts";
import type { PlannedFault } from "../../../../../src/tools/testing/simulator/faults.ts";
import { drawPlan } from "../../../../../src/tools/testing/simulator/plan.ts";
import { runPlan } from "../../../../../src/tools/testing/simulator/run.ts";

const SEEDS = 20;
const FOR_MS = 3_000;

it("the checks accept a peer alone in its cluster that restarts with applied entries whose commit they did not see", async () => {
  const faults = Array.from(
    { length: 20 },
    (_, at): PlannedFault => ({
      kind: "crash",
      victims: [0],
      point: "after save: state",
      role: undefined,
      atMs: at * 150,
      skip: 0,
      downMs: 5,
      lingerMs: 0,
      newsLateMs: 0,
    }),
  );
  let deaths = 0;
  for (let seed = 1; seed <= SEEDS; seed++) {
    // Sessions are abandoned early and opened again often, which adds entries that no machine applies.
    const drawn = drawPlan(seed, { peers: 1, forMs: FOR_MS });
    const plan = { ...drawn, durable: true, giveUpMs: 50, commandsPerSecond: 200, faults };
    const result = await runPlan(plan, { createMachine: () => new KeyValueMap(), workload: undefined });
    expect(result.violation, `seed ${seed}`).toBeUndefined();
    deaths += Object.values(result.deaths).reduce((sum, count) => sum + count, 0);
  }
  expect(deaths).toBeGreaterThan(SEEDS);
});
