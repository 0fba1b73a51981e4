import { describe, expect, it } from "vitest";
import { LabError, simulateCluster, spawnCluster, type TestCluster } from "../../../../src/tools/testing/index.ts";
import { isSoak } from "../../../built/seed.ts";
import { reportOf } from "../fixtures/report-of.ts";
import { type BUGS, type REFUSED, STYLES } from "./fixtures/machines.ts";

const module = new URL("./fixtures/machines.ts", import.meta.url);

const NONDETERMINISM = "The cause is nondeterminism";
const SNAPSHOT = "The cause is the snapshot";
const QUERY = "The cause is an earlier query";
const ENCODED = "The cause is applyEncoded";
// A run finds these at its end, unless a follower has installed a snapshot before.
const MERGE = /does not (replace the whole state|rebuild all of it)/;
const DISAGREEMENT = /beginRestore\(\) disagrees with restore\(\)|The cause is the snapshot/;
const EARLY = /changes the state before finish\(\)|The cause is the snapshot/;

/** `simulate` and `simulateCluster` find these bugs, and name this cause. `spawnCluster` sees only commands' results. */
const CATALOGUE: Record<keyof typeof BUGS, readonly [cause: string | RegExp, onThreads?: "finds" | "misses"]> = {
  "a result from process.hrtime": [NONDETERMINISM, "finds"],
  "an error message from node:crypto": [NONDETERMINISM, "finds"],
  "a counter in a module variable": [NONDETERMINISM, "finds"],
  "a random value that only the state has": [NONDETERMINISM, "misses"],
  "a random order that only the state has": [NONDETERMINISM, "misses"],
  "a snapshot without a field that results show": [SNAPSHOT, "finds"],
  "a snapshot without a field that only queries show": [SNAPSHOT, "misses"],
  "a restore that drops a field that nothing shows": [SNAPSHOT, "misses"],
  "a cache that is never cleared": [QUERY, "misses"],
  "a cache that is never cleared, in a query that reads the clock": [QUERY, "misses"],
  "a query that deletes what has expired": [QUERY, "misses"],
  "a frozenView that is a generator over the live state": [SNAPSHOT, "misses"],
  "a frozenView that yields live bytes after a header": [SNAPSHOT],
  "a beginRestore that adds to the state": [MERGE],
  "a beginRestore that drops a field": [DISAGREEMENT],
  "a beginRestore that clears the state at once": [EARLY],
  "an applyEncoded that applies a command and returns undefined": [ENCODED],
  "an applyEncoded with another result": [ENCODED],
  "an applyEncoded that keeps the log's bytes": [ENCODED],
  "a prepareQuery that changes an answer": ["The cause is prepareQuery"],
  "a query that writes": [QUERY, "finds"],
  "durable: a stored value from node:crypto": [NONDETERMINISM, "misses"],
  "durable: a result from a field": [SNAPSHOT, "finds"],
  "durable: an opened that does not rebuild a field": [SNAPSHOT],
  "durable: a cache that is never cleared": [QUERY, "misses"],
};
const bugs = Object.entries(CATALOGUE).map(([variant, [cause, onThreads]]) => ({ variant, cause, onThreads }));
const REFUSALS: Record<keyof typeof REFUSED, string> = {
  "an async snapshot": "snapshot of the state machine returned a promise",
  "a snapshot that is a string": "use Buffer.from(text)",
  "a restore that awaits": "restore of the state machine returned a promise",
  "a restore that reads its chunks twice": "can be read only once",
  "a Restoration that awaits": "Restoration.add of the state machine returned a promise",
};
const styles = Object.keys(STYLES);
/** A correct style runs with the seeds from 7 up to this one. */
const LAST_SEED = isSoak() ? 12 : 8;
const LAST_SOLO_SEED = isSoak() ? 12 : 7;

const machineOf = (variant: string) => ({ module, options: { variant } });

/** The message of the first failure of `simulate`, if any. */
async function simulated(variant: string, lastSeed: number, solo = false): Promise<string | undefined> {
  const options = { forMs: solo ? 30_000 : 2_000, threads: 0, shrink: false, solo };
  const { failures } = await reportOf({ ...options, machine: machineOf(variant), seeds: [7, lastSeed] });
  return failures[0]?.result.violation?.message;
}

/** Runs a test that asserts nothing itself, and restarts a peer from a snapshot. @returns the cluster's complaint. */
async function exercised(starting: Promise<TestCluster>): Promise<string | undefined> {
  const round = async (cluster: TestCluster) => {
    await Promise.allSettled([..."abcdefghijkl"].map((name) => cluster.propose(name)));
    const index = await cluster.one("a", 2);
    await cluster.query("a");
    for (const peer of cluster.peers) await peer.query("a", { consistency: "local", minIndex: index });
  };
  try {
    await using cluster = await starting;
    await round(cluster);
    const leader = await cluster.checkOneLeader();
    const follower = cluster.peer(leader.id === "p1" ? "p2" : "p1");
    await follower.snapshot();
    await follower.crash();
    await follower.start();
    await round(cluster);
  } catch (error) {
    if (error instanceof LabError) return error.message;
    throw error;
  }
  return undefined;
}

describe("simulate", { timeout: 120_000 }, () => {
  it.each(bugs)("finds $variant", async ({ variant, cause }) => {
    expect(await simulated(variant, 100)).toMatch(cause);
  });

  it.each(Object.entries(REFUSALS))("reports %s", async (variant, refusal) => {
    expect(await simulated(variant, 100)).toContain(refusal);
  });

  it.each(styles)("passes %s", async (variant) => {
    expect(await simulated(variant, LAST_SEED)).toBeUndefined();
  });
});

describe("solo runs", () => {
  // They call neither applyEncoded nor prepareQuery.
  it.each(bugs.filter(({ variant }) => !/applyEncoded|prepareQuery/.test(variant)))(
    "find $variant",
    async ({ variant, cause }) => {
      expect(await simulated(variant, 100, true)).toMatch(cause);
    },
  );

  it.each(styles)("pass %s", async (variant) => {
    expect(await simulated(variant, LAST_SOLO_SEED, true)).toBeUndefined();
  });
});

describe("simulateCluster", () => {
  const run = (variant: string) => exercised(simulateCluster({ peers: 2, machine: machineOf(variant), seed: 1 }));

  // Its peers free none of their log's bytes in so short a run.
  const visible = bugs.filter(({ variant }) => !variant.includes("keeps the log's bytes"));
  it.each(visible)("finds $variant", async ({ variant, cause }) => {
    expect(await run(variant)).toMatch(cause);
  });

  it.each(styles)("passes %s", async (variant) => {
    expect(await run(variant)).toBeUndefined();
  });
});

describe("spawnCluster", { timeout: 60_000 }, () => {
  const run = (variant: string) => exercised(spawnCluster({ peers: 2, machine: machineOf(variant) }));

  const tried = bugs.filter(({ onThreads }) => onThreads !== undefined);
  it.each(tried.map(({ onThreads, variant }) => [onThreads, variant]))("%s %s", async (onThreads, variant = "") => {
    expect(await run(variant)).toEqual(onThreads === "finds" ? expect.stringMatching(/returned|threw/) : undefined);
  });

  // The other styles differ only in their snapshots and queries, which it does not compare.
  it.each<keyof typeof STYLES>([
    "a result that is part of the state",
    "results whose keys are in another order after a restore",
    "the clock, Math.random and errors in apply",
  ])("passes %s", async (variant) => {
    expect(await run(variant)).toBeUndefined();
  });
});
