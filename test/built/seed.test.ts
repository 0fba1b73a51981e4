import * as fc from "fast-check";
import { expect, inject, test } from "vitest";
import { seeds, soakSeed } from "./seed.ts";

test("the seed is 1 unless FLOTILLA_TEST_SEED names another", () => {
  expect(soakSeed({})).toBe(1);
  expect(soakSeed({ FLOTILLA_TEST_SEED: "42" })).toBe(42);
  expect(() => soakSeed({ FLOTILLA_TEST_SEED: "abc" })).toThrow('got "abc"');
});

test("FLOTILLA_TEST_SEED replaces the first seed of a test with one case for each, and a range replaces all", () => {
  expect(seeds(2, 7, {})).toEqual([7, 8]);
  expect(seeds(2, 7, { FLOTILLA_TEST_SEED: "42" })).toEqual([42, 43]);
  expect(seeds(2, 7, { FLOTILLA_TEST_SEED: "42-42" })).toEqual([42]);
  expect(seeds(2, 7, { FLOTILLA_TEST_SEED: "0-2" })).toEqual([0, 1, 2]);
  expect(() => seeds(2, 7, { FLOTILLA_TEST_SEED: "5-3" })).toThrow('got "5-3"');
});

test("property tests use the seed", async () => {
  await expect(fc.assert(fc.property(fc.nat(), () => false))).rejects.toThrow(`seed: ${inject("seed")},`);
});
