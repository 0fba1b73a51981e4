import { expect, it } from "vitest";
import { isSoak, soakSeed } from "../built/seed.ts";
import { canRecord } from "../soak/power/recording.ts";
import { powerLosses } from "../soak/power-losses.ts";
import { powerLossesInChanges } from "../soak/power-losses-in-changes.ts";

it.runIf(canRecord())(
  "a cluster has all acknowledged commands after a power loss, also during its first start",
  async () => {
    const times = isSoak() ? 20 : 10;
    const figures = await powerLosses({ times, seed: soakSeed(), dist: false });
    expect(figures["power losses"]).toBe(times);
  },
);

it.runIf(canRecord())("a power loss loses nothing while the log is compacted behind a durable state", async () => {
  // This app has the durable map, frequent snapshots, and peers that crash.
  const times = isSoak() ? 10 : 5;
  const figures = await powerLosses({ times, seed: soakSeed(), dist: false }, 9);
  expect(figures["power losses"]).toBe(times);
});

it.runIf(canRecord())("a power loss during a change of the members loses no command and no change", async () => {
  const times = isSoak() ? 4 : 2;
  const figures = await powerLossesInChanges({ times, seed: soakSeed(), dist: false });
  expect(figures).toMatchObject({
    "power losses": times,
    "with directories": times / 2,
    "in a write of cluster.json": 2,
  });
});
