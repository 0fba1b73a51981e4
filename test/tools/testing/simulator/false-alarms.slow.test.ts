import { afterEach, expect, it, vi } from "vitest";
import { Proposer } from "../../../../src/cluster/client/proposer.ts";
import { Replica } from "../../../../src/cluster/replica/replica.ts";
import { beginStep } from "../../../../src/machine/clock/command-clock.ts";
import type { PlannedFault } from "../../../../src/tools/testing/simulator/faults.ts";
import { App } from "../../../../src/tools/testing/simulator/objects/app.ts";
import { CallChecks } from "../../../../src/tools/testing/simulator/objects/call-checks.ts";
import { drawObjectPlan, drawTaskPlan, MAX_APPS } from "../../../../src/tools/testing/simulator/objects/plan.ts";
import { objectScenario } from "../../../../src/tools/testing/simulator/objects/scenario.ts";
import { drawPlan, type Plan } from "../../../../src/tools/testing/simulator/plan.ts";
import { runPlan } from "../../../../src/tools/testing/simulator/run.ts";
import { loadSimulated } from "../../../../src/tools/testing/simulator/worker.ts";
import Tally, { simulation } from "./fixtures/tally.ts";

/* Situations that a correct system may be in, and that the simulator must not report as violations. */

afterEach(() => void vi.restoreAllMocks());

/** A plan without faults, for the first seed whose apps are never killed and that meets the condition. */
function calmPlan(peers: number, isWanted = (_seed: number) => true): Plan {
  for (let seed = 1; ; seed++) {
    const { lifeMs, killOnCommand } = drawObjectPlan(seed, 0);
    const isCalm = lifeMs === undefined && killOnCommand === 0 && drawTaskPlan(seed, 1).fates.kills === 0;
    if (isCalm && isWanted(seed)) return { ...drawPlan(seed, { peers, forMs: 1_000 }), faults: [] };
  }
}

async function loadShop() {
  const shop = await loadSimulated({ module: new URL("./fixtures/shop.ts", import.meta.url).href, options: undefined });
  return "object" in shop ? shop : expect.unreachable();
}

it("a peer that is to crash before a command does not crash between the steps of another", async () => {
  const seen: unknown[] = [];
  class InSteps extends Tally {
    override apply(name: string): number {
      try {
        beginStep();
      } catch (error) {
        seen.push(error);
      }
      return super.apply(name);
    }
  }
  const applied = vi.spyOn(Replica.prototype, "apply");
  // Each crash lets one more candidate pass, so that one of them would meet a step.
  const where = { victims: [0, 1, 2], point: "before apply", role: "follower" } as const;
  const how = { kind: "crash", downMs: 5, lingerMs: 0, newsLateMs: 0 } as const;
  const faults = [1, 2, 3].map((skip): PlannedFault => ({ ...how, ...where, atMs: 600 * skip, skip }));
  const plan = { ...calmPlan(3), forMs: 2_400, commandsPerSecond: 100, queries: 0, faults };
  const { violation, deaths } = await runPlan(plan, { createMachine: () => new InSteps(), workload: simulation });
  expect({ seen, violation }).toEqual({ seen: [], violation: undefined });
  expect(deaths["before apply / follower"]).toBeGreaterThan(0);
  // The checker's full replay is one replica, so the steps have also reached a peer.
  const replicas = [...new Set(applied.mock.contexts as Replica[])];
  expect(replicas.filter(({ steps, lastApplied }) => steps > lastApplied).length).toBeGreaterThan(1);
});

it("a call that is aborted after its app was killed ends once", async () => {
  const opened = vi.spyOn(App.prototype, "open");
  const ended = vi.spyOn(CallChecks.prototype, "ended");
  const scenario = objectScenario(calmPlan(1), (await loadShop()).object, {});
  const app = opened.mock.contexts[0] as App;
  await scenario.run(60_000, () => app.isOpen);
  const controller = new AbortController();
  const options = { signal: controller.signal, idempotencyKey: "aborted" };
  const isAnswered = app.call({ method: "Customer.leave", args: ["c1"] }, options);
  app.kill();
  controller.abort();
  expect(await isAnswered).toBe(false);
  const ends = ended.mock.calls.filter(([{ idempotencyKey }]) => idempotencyKey === "aborted");
  expect(ends.map(([, outcome]) => outcome)).toEqual(["unknown"]);
});

it("the long polls of the most idle workers leave a peer with the smallest limit room for calls", async () => {
  const { object } = await loadShop();
  const plan = calmPlan(1, (seed) => drawObjectPlan(seed, 0).apps === MAX_APPS && drawTaskPlan(seed, 1).workers === 2);
  const refused = vi.spyOn(Proposer.prototype, "onRefused");
  const isOverloaded = () => refused.mock.calls.some(([, , , { code }]) => code === "ERR_OVERLOADED");
  const play = async (maxPendingBytes: number) => {
    refused.mockClear();
    const { world, run } = objectScenario({ ...plan, maxPendingBytes }, object, {});
    await run(1_500, isOverloaded);
    return { isOverloaded: isOverloaded(), reserve: world.plan.maxPendingBytes - maxPendingBytes };
  };
  const smallest = await play(100);
  expect(smallest.isOverloaded).toBe(false);
  // Without the reserve, the same run does fill the peer.
  expect(await play(100 - smallest.reserve)).toMatchObject({ isOverloaded: true });
});
