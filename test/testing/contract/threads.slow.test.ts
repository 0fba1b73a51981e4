import { describe } from "vitest";
import { spawnCluster } from "../../../src/testing/index.ts";
import { describeContract } from "./contract.ts";

describe("spawnCluster", () => describeContract((options) => spawnCluster({ ...options, durability: "process" })));

describe("spawnCluster with reuseThreads", () =>
  describeContract((options) => spawnCluster({ ...options, durability: "process", reuseThreads: true })));
