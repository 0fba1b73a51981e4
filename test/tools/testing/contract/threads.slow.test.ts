import { describe } from "vitest";
import { spawnCluster } from "../../../../src/tools/testing/index.ts";
import { isSoak } from "../../../built/seed.ts";
import { useNewThreads } from "../../../built/thread.ts";
import { describeContract } from "./contract.ts";

describe("spawnCluster", () => {
  useNewThreads();
  // New and reused threads differ in how a peer starts and ends.
  describeContract((options) => spawnCluster({ ...options, durability: "process" }), { onlyPeers: !isSoak() });
});

describe("spawnCluster with reuseThreads", () =>
  describeContract((options) => spawnCluster({ ...options, durability: "process", reuseThreads: true })));
