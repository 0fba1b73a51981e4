import { expect, test } from "vitest";
import { allFollow, Recorder, startCluster } from "../../fixtures/cluster.ts";

test("stop, start and stop of a leader take effect in that order, although the first waits for a handover", async () => {
  const supervisor = await startCluster();
  const leader = await allFollow(supervisor);
  await Promise.allSettled([leader.stop(), leader.start(), leader.stop()]);
  expect((await leader.status()).state).toBe("down");
});

test("a start that still waits for a handover when the cluster stops leaves the peer down, and not given up", async () => {
  const supervisor = await startCluster();
  const leader = await allFollow(supervisor);
  const events = new Recorder(supervisor);
  // No follower answers, so the handover is still in progress when the cluster stops.
  await supervisor.faults.isolate(leader.id);
  await Promise.allSettled([leader.stop(), leader.start(), supervisor.stop()]);
  await events.ended;
  expect([(await leader.status()).state, events.all("given-up")]).toEqual(["down", []]);
});
