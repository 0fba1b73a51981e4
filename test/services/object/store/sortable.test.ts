import { expect, test } from "vitest";
import { sortable } from "../../../../src/services/object/store/keys.ts";

test("a number in a stored key has eleven digits in base 36", () => {
  const powers = [2, 10, 36].flatMap((base) => Array.from({ length: 60 }, (_, exponent) => base ** exponent));
  const numbers = powers.flatMap((power) => [power - 1, power, power + 1, power + 0.5, -power]);
  expect(numbers.map(sortable)).toEqual(numbers.map((number) => number.toString(36).padStart(11, "0")));
});
