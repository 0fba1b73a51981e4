import * as fc from "fast-check";
import { expect, test } from "vitest";
import { stringifyFlat, stringifyWhole } from "../../../../src/services/object/state/whole.ts";

test("the short way to encode primitive fields gives the same text", async () => {
  const text = fc.oneof(
    fc.string(),
    fc.string({ unit: fc.integer({ min: 0, max: 0xffff }).map((unit) => String.fromCharCode(unit)) }),
    fc.constantFrom("\n", "\ud800", "7", "__proto__"),
  );
  const number = fc.double({ noNaN: true, noDefaultInfinity: true }).filter((value) => !Object.is(value, -0));
  const entries = fc.array(fc.tuple(text, fc.oneof(text, number, fc.boolean(), fc.constant(null))));
  await fc.assert(
    fc.property(fc.nat(), entries, (version, some) => {
      const fields = Object.fromEntries(some);
      const declared = Object.keys(fields);
      expect(stringifyFlat({ version, declared }, fields)).toBe(stringifyWhole({ version, declared, fields }));
    }),
  );
});

test.each([-0, Number.NaN, 1n, undefined, {}])("it declines %s", (value) => {
  expect(stringifyFlat({ version: 0, declared: ["value"] }, { value })).toBeUndefined();
});
