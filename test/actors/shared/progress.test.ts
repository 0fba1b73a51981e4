import { expect, onTestFinished, test } from "vitest";
import { markWaiting, markWorking, watchPeerProgress } from "../../../src/actors/shared/progress.ts";
import { everyTick } from "../../../src/base/time/ticks.ts";

test("only a peer that stays in one stretch of work is suspected, so an idle disk is never probed", async () => {
  const word = () => new Int32Array(new SharedArrayBuffer(4));
  const peers = { starting: word(), blocked: word(), idle: word(), busy: word() };
  markWorking(peers.blocked);
  markWaiting(peers.idle);
  const suspects = new Set<string>();
  for (const [name, peer] of Object.entries(peers)) onTestFinished(watchPeerProgress(peer, () => suspects.add(name)));
  onTestFinished(everyTick(1_000, () => markWorking(peers.busy)));
  await expect.poll(() => suspects.size, { timeout: 60_000 }).toBeGreaterThan(0);
  expect([...suspects]).toEqual(["starting", "blocked"]);
});
