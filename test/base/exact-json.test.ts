import * as fc from "fast-check";
import { expect, test } from "vitest";
import { extentOf, parseExactJson } from "../../src/base/bytes/exact-json.ts";

const SEEDED = { seed: 1 };

test.each(["9007199254740993", "-9007199254740993", "9007199254740993.0", "1e22", "1.5E+300", "-0", "-0.0"])(
  "%s reaches the caller as text, wherever it stands",
  (number) => {
    for (const text of [number, `[${number}]`, `["",\r\n\t${number}]`, `{"a" : ${number}}`]) {
      const seen: string[] = [];
      parseExactJson(text, (digits) => seen.push(digits));
      expect(seen).toEqual([number]);
    }
  },
);

test("a large number does not change how the values beside it are read", async () => {
  const property = fc.property(fc.json(), (json) => {
    const text = `[1e22,{"__proto__":${json}}]`;
    expect(JSON.stringify(parseExactJson(text, Number))).toBe(JSON.stringify(JSON.parse(text)));
  });
  await fc.assert(property, SEEDED);
});

test("the extent of a value ignores the brackets and quotes in its strings", async () => {
  const property = fc.property(fc.string({ unit: fc.constantFrom(...'{}[]"\\a') }), (string) => {
    const value = JSON.stringify({ [string]: [[string], {}] });
    expect(extentOf(`{}${value}[[[[`, 2)).toEqual({ end: 2 + value.length, depth: 3 });
    expect(extentOf(value.slice(0, -1), 0).end).toBe(value.length - 1);
  });
  await fc.assert(property, SEEDED);
});

test("of a name that appears twice, the last value counts, with its own digits", () => {
  expect(parseExactJson('{"a":9007199254740992,"a":9007199254740993}', BigInt)).toEqual({ a: 9007199254740993n });
});
