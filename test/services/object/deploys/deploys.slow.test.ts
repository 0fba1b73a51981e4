import { beforeAll, expect, inject, test } from "vitest";
import { Draw } from "../../../../src/tools/testing/simulator/draw.ts";
import { seeds } from "../../../built/seed.ts";
import { withoutPasses } from "../fixtures/without-passes.ts";
import { EVENTS, History, type Plan } from "./history.ts";
import { inMemory, onProcesses } from "./platforms.ts";
import { CHANGES } from "./releases.ts";

// Random releases (releases.ts) are deployed, rolled back and run side by side (history.ts), under calls, queries,
// timers and tasks (traffic.ts). Every outcome must be that of the oracle, which follows the manual and shares no code
// with src. A seed determines the steps, except after a race that can end in several ways.

beforeAll(withoutPasses);

const SEEDS = seeds(7, inject("seed"));
const reached = new Set<string>();

test.for(SEEDS)("deploys in memory agree with the oracle (seed %i)", async (seed) => {
  for (const kind of await new History(seed, planOf(seed), inMemory).play()) reached.add(kind);
});

test.runIf(SEEDS.length >= 200)("a long run in memory reaches every kind of step, error and warning", () => {
  const kinds = [
    ...Object.keys(EVENTS),
    ...Object.keys(CHANGES).map((change) => `release: ${change}`),
    ...["rollback", "hotfix", "refusal", "race for an object", "race for keys"],
    ...["edit", "view", "look", "lookUp", "fields", "patch", "takeBack", "delete", "erase", "history"],
    ...["pendingMigration", "migrateAll", "health", "query", "waitForIndex", "dropIndex"],
    ...["startChain", "startTask", "failed timer", "waiting timer"],
    ...["ERR_MACHINE_MODULE", "ERR_DUPLICATE_KEY", "ERR_INDEX_UNAVAILABLE", "ERR_READ_ONLY", "ERR_PATCH_CONFLICT"],
    ...["initial value", "old"].map((kind) => `warning: ${kind}`),
  ];
  expect(kinds.filter((kind) => !reached.has(kind))).toEqual([]);
});

test(`deploys on real processes agree with the oracle (seed ${inject("seed")})`, async () => {
  const events = ["deploy", "killedBuild", "transfer"] as const;
  await new History(inject("seed"), { processes: 2, isSingle: false, isLarge: false, events }, onProcesses).play();
});

/** Any 7 seeds in a row have every kind of plan. */
function planOf(seed: number): Plan {
  const draw = new Draw(seed, "plan");
  const isSingle = seed % 7 >= 5;
  const isLarge = seed % 7 === 0;
  const drawEvent = () => (isSingle ? draw.weighted({ deploy: 8, transfer: 1 }) : draw.weighted(EVENTS));
  const events = isLarge ? (["killedBuild", drawEvent()] as const) : Array.from({ length: 12 }, drawEvent);
  return { processes: draw.pick([1, 2, 3, 3]), isSingle, isLarge, events };
}
