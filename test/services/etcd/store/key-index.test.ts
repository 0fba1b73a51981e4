import * as fc from "fast-check";
import { expect, it } from "vitest";
import { seededRandom } from "../../../../src/base/random.ts";
import { after, type Version } from "../../../../src/services/etcd/store/key-history.ts";
import { isWithin, KeyIndex } from "../../../../src/services/etcd/store/key-index.ts";

const name = (number: number) => String(number).padStart(4, "0");

it("counts and visits the keys of many leaves at any revision, as a list of all versions does", async () => {
  await fc.assert(
    fc.property(fc.nat(), (seed) => {
      const random = seededRandom(seed);
      const below = (limit: number) => Math.floor(random() * limit);
      const index = new KeyIndex();
      let all: Version[] = [];
      const add = (key: string, version: number) => {
        const mod_revision = index.revision + 1;
        const added = {
          key,
          create_revision: 1,
          mod_revision,
          version,
          lease: 0n,
          bytes: 1,
          change: 0,
          record: "",
          place: 0,
        };
        index.add(added);
        all.push(added);
      };
      for (let round = 0; round < 3; round++) {
        const compacted = index.revision;
        for (let count = 0; count < 1_500; count++) add(name(below(2_000)), below(4));
        for (let question = 0; question < 10; question++) {
          const range = { key: name(below(1_000)), range_end: below(5) === 0 ? "\0" : name(below(2_200)) };
          const revision = below(2) === 0 ? index.revision : compacted + below(index.revision - compacted);
          const latest = new Map(all.filter((one) => one.mod_revision <= revision).map((one) => [one.key, one]));
          const wanted = [...latest.values()]
            .filter(({ key, version }) => version > 0 && isWithin(key, range))
            .sort((one, other) => (one.key < other.key ? -1 : 1))
            .map(({ mod_revision }) => mod_revision);
          expect(index.count(range, after(revision))).toBe(wanted.length);
          const isDescending = below(2) === 0;
          const found: number[] = [];
          index.visit(range, after(revision), isDescending, ({ mod_revision }) => found.push(mod_revision) > 0);
          expect(found).toEqual(isDescending ? wanted.reverse() : wanted);
        }
        // Whole leaves go with the next purge.
        for (const { key } of index.within({ key: name(round * 500), range_end: name(round * 500 + 900) })) add(key, 0);
        const gone = new Set(all.filter((one) => !index.survives(one, index.revision)));
        for (const { key } of gone) index.removeFirst(key, 1);
        all = all.filter((one) => !gone.has(one));
        expect(index.bytes).toBe(all.length);
      }
    }),
    { numRuns: 10, seed: 1 },
  );
});
