import * as fc from "fast-check";
import { describe, expect, test } from "vitest";
import { median, quantile } from "../../src/base/quantiles.ts";

describe("quantile", () => {
  test("is the smallest value that the given part of all values do not exceed", () => {
    const values = [5, 1, 4, 2, 3];
    expect([0, 0.2, 0.21, 0.5, 0.99, 1].map((part) => quantile(values, part))).toEqual([1, 1, 2, 3, 5, 5]);
  });

  test("is one of the values, and at least the given part of them is not greater", async () => {
    const numbers = fc.array(fc.double({ noNaN: true }), { minLength: 1 });
    await fc.assert(
      fc.property(numbers, fc.double({ min: 0, max: 1, noNaN: true }), (values, part) => {
        const found = quantile(values, part);
        expect(values).toContain(found);
        expect(values.filter((value) => value <= found).length).toBeGreaterThanOrEqual(part * values.length);
      }),
    );
  });

  test("of no values is NaN", () => {
    expect(quantile([], 0.5)).toBeNaN();
  });
});

test("the median of an even number of values is the mean of the two in the middle", () => {
  expect([median([3, 1]), median([4, 1, 3, 2]), median([9, 1, 5]), median([7])]).toEqual([2, 2.5, 5, 7]);
});
