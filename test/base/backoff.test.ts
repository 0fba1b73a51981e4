import { expect, test } from "vitest";
import { backoff } from "../../src/base/time/backoff.ts";

test("a backoff doubles from the first delay, and stays at the longest", () => {
  expect([0, 1, 2, 3, 4, 5_000].map((attempt) => backoff([10, 50], attempt))).toEqual([10, 20, 40, 50, 50, 50]);
});
