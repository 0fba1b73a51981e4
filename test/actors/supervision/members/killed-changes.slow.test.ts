import { expect, inject, it } from "vitest";
import { CHANGES } from "../../../soak/apps/changes.ts";
import { killedChanges } from "../../../soak/killed-changes.ts";
import { canRecord } from "../../../soak/power/recording.ts";

it.runIf(canRecord()).each(Object.keys(CHANGES).map((name, at) => [name, at] as const))(
  "%s finishes when it is repeated after a kill",
  async (name, at) => {
    const seed = inject("seed");
    const title = `${name}, ${(seed + at) % 2 === 0 ? "directory" : "directories"}`;
    const figures = await killedChanges({ times: 2, seed, dist: false }, new RegExp(`^${title}$`));
    expect(Object.keys(figures)).toEqual([title]);
  },
);
