import { expect, it } from "vitest";
import { KeyValueMap } from "../../../../src/cluster/kv/map/key-value.ts";
import type { Role } from "../../../../src/raft/state.ts";
import { CRASH_POINTS, type CrashPoint, rolesAt } from "../../../../src/tools/testing/simulator/crash-points.ts";
import { Draw } from "../../../../src/tools/testing/simulator/draw.ts";
import { drawPlan } from "../../../../src/tools/testing/simulator/plan.ts";
import { RareCrashes } from "../../../../src/tools/testing/simulator/rare-crashes.ts";
import { runPlan } from "../../../../src/tools/testing/simulator/run.ts";

const MAP = { createMachine: () => new KeyValueMap(), workload: undefined };
/** Usually some dozens of seeds are enough, even after changes to the simulator. */
const MAX_SEEDS = 300;

/** Records which peers reach which crash points, and crashes none of them. */
class Lookout extends RareCrashes {
  readonly seen = new Set<string>();

  override get isActive(): boolean {
    return true;
  }

  override fires(point: CrashPoint, role: Role): boolean {
    this.seen.add(`${point} / ${role}`);
    return false;
  }
}

it("peers reach each crash point in exactly the roles that rolesAt names", { timeout: 300_000 }, async () => {
  // The fault `ambush` does not cover peers that are opening their disks, as those are not running yet.
  const points = CRASH_POINTS.filter((point) => point !== "idle" && !point.endsWith("opening"));
  const places = points.flatMap((point) => rolesAt(point).map((role) => `${point} / ${role}`)).sort();
  const lookout = new Lookout(new Draw("nobody"));
  for (let seed = 1; seed <= MAX_SEEDS && lookout.seen.size < places.length; seed++) {
    const plan = drawPlan(seed, { forMs: 10_000 });
    // Only plans with that fault bring peers to the rarer places.
    if (!plan.faults.some(({ kind }) => kind === "ambush")) continue;
    await runPlan(plan, MAP, { rareCrashes: lookout });
  }
  expect([...lookout.seen].sort()).toEqual(places);
});
