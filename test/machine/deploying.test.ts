import { expect, test } from "vitest";
import Counter from "../../examples/counter-machine.ts";
import NextCounter from "../../examples/counter-v2.ts";
import { simulateCluster } from "../../src/tools/testing/index.ts";

test.each([false, true])("the next counter keeps the total, and counts only new additions (kill: %s)", async (kill) => {
  await using cluster = await simulateCluster({ machine: Counter });
  await cluster.propose({ add: 5 });

  const next = await cluster.redeploy(NextCounter, { kill });
  await next.propose({ add: 2 });
  expect(await next.query("total")).toEqual({ sum: 7, additions: 1 });

  const restarted = await next.redeploy(NextCounter);
  expect(await restarted.query("total")).toEqual({ sum: 7, additions: 1 });
});
