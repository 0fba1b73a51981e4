import { compactionCases } from "./conformance/compaction.ts";
import { logCases } from "./conformance/log.ts";
import { machineCases } from "./conformance/machine.ts";
import { openingCases } from "./conformance/opening.ts";
import { randomCases } from "./conformance/random.ts";
import { refusalCases } from "./conformance/refusals.ts";
import { snapshotCases } from "./conformance/snapshot.ts";
import type { ConformanceCase, StoreFactory } from "./conformance/subject.ts";

/**
 * Returns tests of the whole {@link Store} contract, for any test runner. To test a custom store,
 * register each test with `it(name, run)` or its equivalent. The tests use `node:assert`, share no state and can run in any
 * order.
 *
 *     for (const { name, run } of storeConformance(factory)) it(name, run);
 *
 * The longest test performs 5,000 sequential saves, so allow a generous timeout on a slow disk.
 */
export function storeConformance(factory: StoreFactory): readonly ConformanceCase[] {
  return [
    ...openingCases,
    ...logCases,
    ...snapshotCases,
    ...compactionCases,
    ...machineCases,
    ...refusalCases,
    ...randomCases,
  ].map(({ name, body }) => ({
    name,
    async run() {
      const fixture = await factory.create();
      try {
        await body(fixture);
      } finally {
        await fixture.destroy();
      }
    },
  }));
}

export type { ConformanceCase, StoreFactory, StoreFixture } from "./conformance/subject.ts";
