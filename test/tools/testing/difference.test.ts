import { describe, expect, it } from "vitest";
import { compareOutcomes, findDifference } from "../../../src/tools/testing/difference.ts";

const returned = (result: unknown) => ({ result, threw: undefined });
const threw = (name: string, message: string) => ({ result: undefined, threw: { name, message } });
const compare = (one: unknown, other: unknown) => compareOutcomes(returned(one), returned(other));

describe("compareOutcomes", () => {
  it.each<[unknown, unknown]>([
    [
      { a: 1, b: [{ c: 2, d: 3 }] },
      { b: [{ d: 3, c: 2 }], a: 1 },
    ],
    [Number.NaN, Number.NaN],
    [2n ** 60n, 2n ** 60n],
    [new Date(5), new Date(5)],
    [Buffer.of(1, 2), Uint8Array.of(1, 2)],
    [new Set([1, 2]), new Set([2, 1])],
    [new Map(Object.entries({ a: 1, b: 2 })), new Map(Object.entries({ b: 2, a: 1 }))],
  ])("finds %o equal to %o", (one, other) => {
    expect(compare(one, other)).toBeUndefined();
  });

  it.each<[unknown, unknown, string]>([
    [1, 1n, ""],
    [null, undefined, ""],
    [[], {}, ""],
    [{ at: new Date(5) }, { at: new Date(6) }, ".at"],
    [{ at: new Date(5) }, { at: {} }, ".at"],
    [[Uint8Array.of(1)], [[1]], "[0]"],
    [[1], [1, undefined], "[1]"],
    [{ a: undefined }, {}, ".a"],
    [{ "a b": [{ c: 1 }] }, { "a b": [{ c: 2 }] }, '["a b"][0].c'],
    [new Set([1]), new Set([2]), ""],
    [new Map([["a", 1]]), new Map([["a", 2]]), ""],
  ])("tells %o from %o", (one, other, path) => {
    expect(compare(one, other)?.path).toBe(path);
    expect(compare(other, one)?.path).toBe(path);
  });

  it("describes both values and the first field that differs", () => {
    expect(compare({ ok: true, token: 2 }, { ok: true })).toEqual({
      path: ".token",
      one: "returned { ok: true, token: 2 }",
      other: "returned { ok: true }",
      detail: "They first differ in .token: 2 and nothing.",
    });
  });

  it("shows where long strings and bytes differ", () => {
    const [one, other] = [`${"x".repeat(500)}a`, `${"x".repeat(500)}b`];
    expect(compare(one, other)?.detail).toMatch(/at offset 500, .* 'x+a' and 'x+b'/);
    expect(compare(Buffer.from(one), Buffer.from(other))?.detail).toMatch(/offset 500, .*7861> and .*7862>/);
  });

  it("compares errors by their message", () => {
    expect(compareOutcomes(threw("Error", "no"), threw("RangeError", "no"))).toBeUndefined();
    expect(compareOutcomes(threw("Error", "no"), threw("Error", "never"))?.other).toBe("threw Error: 'never'");
    expect(compareOutcomes(threw("Error", ""), returned(undefined))?.other).toBe("returned undefined");
  });
});

it("findDifference takes an undefined property for a missing one", () => {
  expect(findDifference({ a: undefined }, {})).toBeUndefined();
});
