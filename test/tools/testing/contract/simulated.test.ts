import { describe, inject } from "vitest";
import { simulateCluster } from "../../../../src/tools/testing/index.ts";
import { describeContract } from "./contract.ts";

describe.each([false, true])("simulateCluster with quiesce: %s", (quiesce) => {
  describeContract((options) => simulateCluster({ ...options, quiesce, seed: inject("seed") }));
});
