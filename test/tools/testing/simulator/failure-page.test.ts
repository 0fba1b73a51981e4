import { expect, it } from "vitest";
import { KeyValueMap } from "../../../../src/cluster/kv/map/key-value.ts";
import type { KeyValueQuery } from "../../../../src/cluster/kv/map/key-value-types.ts";
import { MomentWatcher } from "../../../../src/tools/testing/simulator/failure-page.ts";
import { drawPlan } from "../../../../src/tools/testing/simulator/plan.ts";
import { runPlan } from "../../../../src/tools/testing/simulator/run.ts";

/** A map that has forgotten everything whenever it is asked. */
class Forgetful extends KeyValueMap {
  override query(query: KeyValueQuery): ReturnType<KeyValueMap["query"]> {
    return new KeyValueMap().query(query);
  }
}

it("a page of answers that no order explains has a drawing of them", async () => {
  const seed = [1, 2, 3, 4, 5, 6, 7, 8].find((candidate) => !drawPlan(candidate, { forMs: 2_000 }).durable) ?? 0;
  const watcher = new MomentWatcher();
  const simulated = { createMachine: () => new Forgetful(), workload: undefined };
  const { violation } = await runPlan(drawPlan(seed, { forMs: 2_000 }), simulated, { watcher });
  expect(violation?.check).toBe("linearizability");
  expect(watcher.history).toMatch(/^<style>#history\{.*<rect class="culprit"/s);
  expect(watcher.latest.at(-1)?.peer).toBe("");
});
