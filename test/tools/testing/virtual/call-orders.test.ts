import { expect, onTestFinished, test } from "vitest";
import { simulateCluster } from "../../../../src/tools/testing/index.ts";
import { orders, stateAfter } from "../../../actors/fixtures/call-orders.ts";

test.each(["start", "stop"] as const)(
  "after %s, overlapping calls to a leader end as if each were awaited",
  async (first) => {
    const cluster = await simulateCluster();
    onTestFinished(() => cluster.stop());
    for (const calls of orders(3)) {
      const peer = await cluster.leader();
      await peer[first]();
      await Promise.allSettled(calls.map((call) => peer[call]()));
      expect((await peer.status()).state, calls.join()).toBe(stateAfter([first, ...calls]));
      await peer.start();
      await peer.resume();
    }
  },
);
