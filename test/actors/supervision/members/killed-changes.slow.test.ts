import { expect, inject, it } from "vitest";
import { isSoak } from "../../../built/seed.ts";
import { useReusedThreads } from "../../../built/thread.ts";
import { CHANGES } from "../../../soak/apps/changes.ts";
import { killedChanges } from "../../../soak/killed-changes.ts";
import { canRecord } from "../../../soak/power/recording.ts";

// This applies to the clusters that prepare and repeat a change. The apps that are killed always start new threads.
if (!isSoak()) useReusedThreads();

it.runIf(canRecord()).each(Object.keys(CHANGES).map((name, at) => [name, at] as const))(
  "%s finishes when it is repeated after a kill",
  async (name, at) => {
    const seed = inject("seed");
    const title = `${name}, ${(seed + at) % 2 === 0 ? "directory" : "directories"}`;
    const figures = await killedChanges({ times: isSoak() ? 2 : 1, seed, dist: false }, new RegExp(`^${title}$`));
    expect(Object.keys(figures)).toEqual([title]);
  },
);
