import { describe } from "vitest";
import { spawnCluster } from "../../../../src/tools/testing/index.ts";
import { useNewThreads } from "../../../built/thread.ts";
import { describeContract } from "./contract.ts";

describe("spawnCluster", () => {
  useNewThreads();
  describeContract((options) => spawnCluster({ ...options, durability: "process" }));
});

describe("spawnCluster with reuseThreads", () =>
  describeContract((options) => spawnCluster({ ...options, durability: "process", reuseThreads: true })));
