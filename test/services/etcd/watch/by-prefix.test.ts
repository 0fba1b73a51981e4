import * as fc from "fast-check";
import { expect, it } from "vitest";
import { isWithin, type KeyRange } from "../../../../src/services/etcd/store/key-index.ts";
import { ByPrefix } from "../../../../src/services/etcd/watch/by-prefix.ts";

const keys = fc.string({ unit: fc.constantFrom("\0", "a", "b", "c", "\xff"), minLength: 1, maxLength: 3 });
const steps = fc.oneof(
  { weight: 4, arbitrary: fc.record({ key: keys, range_end: keys }) },
  fc.record({ deleted: fc.nat() }),
  fc.record({ changed: fc.array(keys, { minLength: 1, maxLength: 3 }) }),
);

it("the candidates include each range that holds a key, once and in the order of addition", async () => {
  await fc.assert(
    fc.property(fc.array(steps, { maxLength: 80, size: "max" }), (all) => {
      const index = new ByPrefix<{ interest: KeyRange }>();
      const items: { interest: KeyRange }[] = [];
      for (const step of all) {
        if ("key" in step) {
          const item = { interest: step };
          items.push(item);
          index.add(item);
        } else if ("deleted" in step) {
          for (const item of items.splice(step.deleted % (items.length + 1), 1)) {
            expect([index.delete(item), index.delete(item)]).toEqual([true, false]);
          }
        } else {
          const found = index.candidates(new Set(step.changed));
          const isNeeded = (item: { interest: KeyRange }) =>
            found.includes(item) || step.changed.some((key) => isWithin(key, item.interest));
          expect(found.map((item) => items.indexOf(item))).toEqual(
            items.flatMap((item, at) => (isNeeded(item) ? [at] : [])),
          );
        }
      }
    }),
    { numRuns: 500, seed: 1 },
  );
});
