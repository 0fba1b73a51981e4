import { expect, test } from "vitest";
import { allFollow, startCluster } from "./fixtures/cluster.ts";

test("stop, start and stop of a leader take effect in that order, although the first waits for a handover", async () => {
  const supervisor = await startCluster();
  const leader = await allFollow(supervisor);
  await Promise.allSettled([leader.stop(), leader.start(), leader.stop()]);
  expect((await leader.status()).state).toBe("down");
});
