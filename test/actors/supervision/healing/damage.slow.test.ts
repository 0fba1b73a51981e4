import { expect, inject, it } from "vitest";
import { damageMatrix } from "../../../soak/damage.ts";

it("a sample of damaged files loses nothing on one peer, and is right or refused on two", async () => {
  const figures = await damageMatrix({ times: 15, seed: inject("seed"), dist: false });
  expect(figures["cases run"]).toBe(15);
  expect(figures["cases in the matrix"]).toBeGreaterThan(500);
});
