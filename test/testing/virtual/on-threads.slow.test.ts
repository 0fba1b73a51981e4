import { test } from "vitest";
import { spawnCluster } from "../../../src/testing/index.ts";
import { exercise, OPTIONS } from "./shared-body.ts";

test("the body that runs on a simulated cluster also runs on threads", async () => {
  await using cluster = await spawnCluster(OPTIONS);
  await exercise(cluster);
});
