import { expect, test } from "vitest";
import { figures, short } from "../../../src/tools/bench/harness/figures.ts";

test("runs are summarized name by name, without the runs that lack a name", () => {
  expect(figures([{ a: 1, b: 2 }, { a: 3, b: undefined }, { a: 2 }])).toEqual({
    a: { median: 2, low: 1, high: 3, runs: [1, 3, 2] },
    b: { median: 2, low: 2, high: 2, runs: [2] },
  });
});

test("numbers are rounded to about three significant digits", () => {
  expect([1234567.8, 999.6, 42.25, 1.234, 0.01234, 0, Number.NaN].map(short)).toEqual([
    "1,234,568",
    "1,000",
    "42.3",
    "1.23",
    "0.012",
    "0",
    "-",
  ]);
});
