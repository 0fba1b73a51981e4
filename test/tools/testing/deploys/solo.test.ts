import { describe, expect, test } from "vitest";
import { BUGS, CORRECT, simulateDeploy } from "./catalogue.ts";

const SOLO = { solo: true, forMs: 10_000 };

describe.each(BUGS)("$name: $variant", (bug) => {
  test("is found", async () => {
    const { failures } = await simulateDeploy(bug, { ...SOLO, seeds: [1, 100] });
    expect(failures[0]?.result.violation?.message).toMatch(bug.expected);
  });

  test("does not show without a deploy", async () => {
    const { failures } = await simulateDeploy(bug, { ...SOLO, seeds: [1, 1], from: undefined });
    expect(failures).toEqual([]);
  });
});

test.each(CORRECT)("$name: $variant passes", async (release) => {
  const { failures, warnings, deploys } = await simulateDeploy(release, { ...SOLO, seeds: [1, 2] });
  expect(failures.map(({ result }) => result.violation)).toEqual([]);
  expect(warnings).toEqual([]);
  expect(deploys?.started).toBeGreaterThan(0);
  expect(deploys?.refused).toBe(0);
  expect(deploys?.replayedByNew).toBe(release.expected ? 0 : deploys?.started);
});
