import { expect, it } from "vitest";
import { soakSeed } from "../../built/seed.ts";
import { chaos } from "../../soak/chaos.ts";

it.each([
  ["in memory", false],
  ["in the stores", true],
])(
  "with the map %s, stays linearizable under all kinds of faults, and all peers reach the same state",
  async (_, durable) => {
    const figures = await chaos({ minutes: 8 / 60, seed: soakSeed(), dist: false, out: undefined, durable });
    expect(figures["get, ok"]).toBeGreaterThan(0);
    expect(figures["append, ok"]).toBeGreaterThan(0);
  },
  300_000,
);
