import { expect, test } from "vitest";
import type { RunResult } from "../../../../src/tools/testing/simulator/run.ts";
import { isSoak } from "../../../built/seed.ts";
import { reportOf } from "../fixtures/report-of.ts";

async function play(seeds: readonly [number, number]): Promise<RunResult[]> {
  const results: RunResult[] = [];
  const machine = new URL("./fixtures/shop.ts", import.meta.url);
  await reportOf({
    machine,
    seeds,
    forMs: 4_000,
    threads: 0,
    shrink: false,
    onResult: (result) => results.push(result),
  });
  return results;
}

test("tasks keep their rules under faults, the same way each time", async () => {
  const results = await play([1, isSoak() ? 8 : 4]);
  expect(results.flatMap(({ seed, violation }) => (violation === undefined ? [] : { seed, ...violation }))).toEqual([]);
  expect(results.reduce((sum, { completed }) => sum + completed, 0)).toBeGreaterThan(100);
  expect(await play([1, 2])).toEqual(results.slice(0, 2));
});
