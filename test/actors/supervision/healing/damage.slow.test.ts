import { expect, inject, it } from "vitest";
import { isSoak } from "../../../built/seed.ts";
import { damageMatrix } from "../../../soak/damage.ts";

it("a sample of damaged files loses nothing on one peer, and is right or refused on two", async () => {
  const times = isSoak() ? 15 : 5;
  const figures = await damageMatrix({ times, seed: inject("seed"), dist: false });
  expect(figures["cases run"]).toBe(times);
  expect(figures["cases in the matrix"]).toBeGreaterThan(500);
});
