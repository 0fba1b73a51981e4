import { expect, test } from "vitest";
import { BUGS, CORRECT, simulateDeploy } from "./catalogue.ts";

const CLUSTERS = { solo: false, forMs: 4_000 };

/** A bug for each way in which a deploy fails. Solo runs play all bugs, at a fraction of the cost. */
const SAMPLED = [
  "a fee that old commands pay too",
  "a new field that restore fills from the clock",
  "a restore that reads only the new format",
  "a beginRestore that reads only the new format",
  "a new format without migrate",
  "a migration that throws for a key without a slash",
  "an opened that expects the migrated state",
  "a version that was lowered",
];
const SAMPLES = SAMPLED.map((name) => BUGS.find(({ variant }) => variant === name) ?? expect.unreachable(name));

test.each(SAMPLES)("clusters find $name: $variant", async (bug) => {
  const { failures } = await simulateDeploy(bug, { ...CLUSTERS, seeds: [1, 100] });
  expect(failures[0]?.result.violation?.message).toMatch(bug.expected);
});

test.each(CORRECT)("clusters pass $name: $variant", async (release) => {
  const { failures, deploys } = await simulateDeploy(release, { ...CLUSTERS, forMs: 2_000, seeds: [1, 2] });
  expect(failures.map(({ result }) => result.violation)).toEqual([]);
  expect(deploys?.started).toBeGreaterThan(0);
});
