import { expect, it } from "vitest";
import { soakSeed } from "../built/seed.ts";
import { canRecord } from "../soak/power/recording.ts";
import { powerLosses } from "../soak/power-losses.ts";
import { powerLossesInChanges } from "../soak/power-losses-in-changes.ts";

it.runIf(canRecord())(
  "a cluster has all acknowledged commands after a power loss, also during its first start",
  async () => {
    const figures = await powerLosses({ times: 20, seed: soakSeed(), dist: false });
    expect(figures["power losses"]).toBe(20);
  },
);

it.runIf(canRecord())("a power loss loses nothing while the log is compacted behind a durable state", async () => {
  // This app has the durable map, frequent snapshots, and peers that crash.
  const figures = await powerLosses({ times: 10, seed: soakSeed(), dist: false }, 9);
  expect(figures["power losses"]).toBe(10);
});

it.runIf(canRecord())("a power loss during a change of the members loses no command and no change", async () => {
  const figures = await powerLossesInChanges({ times: 4, seed: soakSeed(), dist: false });
  expect(figures).toMatchObject({ "power losses": 4, "with directories": 2, "in a write of cluster.json": 2 });
});
