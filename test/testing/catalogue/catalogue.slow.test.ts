import { describe, expect, it } from "vitest";
import { simulate } from "../../../src/testing/simulator/simulate.ts";
import { type BUGS, STYLES } from "./machines.ts";

const module = new URL("./machines.ts", import.meta.url);

const NONDETERMINISM = "The cause is nondeterminism";
const SNAPSHOT = "The cause is the snapshot";
const QUERY = "The cause is an earlier query";
const ALIAS = "The cause is a result that is part of the state";

const CAUSES: Record<keyof typeof BUGS, string> = {
  "a result from process.hrtime": NONDETERMINISM,
  "an error message from node:crypto": NONDETERMINISM,
  "a counter in a module variable": NONDETERMINISM,
  "a random value that only the state has": NONDETERMINISM,
  "a random order that only the state has": NONDETERMINISM,
  "a snapshot without a field that results show": SNAPSHOT,
  "a snapshot without a field that only queries show": SNAPSHOT,
  "a restore that drops a field that nothing shows": SNAPSHOT,
  "a cache that is never cleared": QUERY,
  "a query that writes": QUERY,
  "a result that is part of the state": ALIAS,
  "durable: a stored value from node:crypto": NONDETERMINISM,
  "durable: a result from a field": SNAPSHOT,
  "durable: a cache that is never cleared": QUERY,
};

async function simulated(variant: string, lastSeed: number) {
  const machine = { module, options: { variant } };
  const { failures } = await simulate({ machine, seeds: [7, lastSeed], forMs: 2_000, threads: 0, shrink: false });
  return failures[0]?.result.violation?.message;
}

describe("simulate", { timeout: 120_000 }, () => {
  it.each(Object.entries(CAUSES))("finds %s", async (variant, cause) => {
    expect(await simulated(variant, 100)).toContain(cause);
  });

  it.each(Object.keys(STYLES))("passes %s", async (variant) => {
    expect(await simulated(variant, 12)).toBeUndefined();
  });
});
