import * as fc from "fast-check";
import { expect, test } from "vitest";
import { listFrom, sortedKeysOf } from "../../src/base/sorted-keys.ts";

test("strings are ordered by their UTF-16 code units, and no two sets share keys", () => {
  const keys = sortedKeysOf<string>(["\uffff", "a", "10", ""]);
  for (const key of ["9", "\u{10000}", "B"]) keys.set(key, undefined);
  expect(keys.keysArray()).toEqual(["", "10", "9", "B", "a", "\u{10000}", "\uffff"]);
  expect(sortedKeysOf().keysArray()).toEqual([]);
});

test("numbers are listed as from a sorted array, and a clone keeps its keys whatever is added and removed", async () => {
  const step = fc.record({ key: fc.nat(3_000), removed: fc.oneof(fc.constant(0), fc.nat(3), fc.nat(200)) });
  const rounds = fc.array(fc.array(step, { maxLength: 100, size: "max" }), { minLength: 1 });
  await fc.assert(
    fc.property(rounds, fc.nat(3_000), fc.nat(600), (rounds, from, limit) => {
      const twin = new Set(Array.from({ length: 2_000 }, (_, at) => at));
      const keys = sortedKeysOf<number>();
      for (const key of twin) keys.set(key, undefined);
      const clones = rounds.map((steps) => {
        for (const { key, removed } of steps) {
          keys.set(key, undefined);
          twin.add(key);
          keys.deleteRange(key, key + removed, false);
          for (let at = 0; at < removed; at++) twin.delete(key + at);
        }
        return { clone: keys.clone(), expected: [...twin].sort((one, other) => one - other) };
      });
      for (const { clone, expected } of clones) {
        expect(listFrom(clone, 0)).toEqual(expected);
        expect(listFrom(clone, from, limit)).toEqual(expected.filter((key) => key >= from).slice(0, limit));
      }
    }),
    { numRuns: 30 },
  );
});
