import { expect, test } from "vitest";
import { FirstElection } from "../../../../src/actors/supervision/start/first-election.ts";
import type { LogEnd } from "../../../../src/raft/log-end.ts";

const end = (lastTerm: number, lastIndex: number) => ({ lastTerm, lastIndex });
const isSettled = (promise: Promise<void>) =>
  Promise.race([
    promise.then(() => true),
    Promise.resolve()
      .then()
      .then(() => false),
  ]);

test("waits for every store to open or fail, and takes the minimum log from the best log of a voter", async () => {
  const election = new FirstElection(["a", "b", "c", "learner"], () => {});
  election.opened("a", end(1, 90));
  election.opened("b", end(2, 5));
  election.opened("learner", undefined);
  election.take({ type: "verify", peer: "c", fraction: 0.5 });
  expect(await isSettled(election.ready)).toBe(false);
  election.take({ type: "down", peer: "c" });
  expect(await isSettled(election.ready)).toBe(true);
  expect(election.minLogToCampaign("a")).toEqual(end(2, 5));
});

test("the minimum log drops when its peer is in trouble, and never rises", () => {
  const minLogs: (LogEnd | undefined)[] = [];
  const election: FirstElection = new FirstElection(["a", "b"], () => minLogs.push(election.minLogToCampaign("a")));
  election.opened("a", end(1, 3));
  election.opened("b", end(1, 7));
  election.take({ type: "reach", peer: "b", peers: [] });
  election.opened("b", end(1, 9));
  election.take({ type: "paused", peer: "a" });
  expect(minLogs).toEqual([end(1, 3), undefined]);
});

test("only two of the best logs may campaign at first, so that the vote is not split three ways", async () => {
  const peers = ["lags", "a", "b", "c"];
  const mayCampaign = () => peers.slice(1).filter((peer) => election.minLogToCampaign(peer)?.lastTerm === 1);
  let election!: FirstElection;
  const lowered = new Promise<void>((resolve) => (election = new FirstElection(peers, resolve)));
  for (const peer of peers.toReversed()) election.opened(peer, end(1, peer === "lags" ? 3 : 7));
  expect(mayCampaign()).toEqual(["a", "b"]);
  await lowered;
  expect(mayCampaign()).toEqual(["a", "b", "c"]);
});

test("a fault of the network does not end the wait for a store", async () => {
  const election = new FirstElection(["a", "b"], () => {});
  election.opened("a", end(1, 3));
  election.take({ type: "reach", peer: "b", peers: [] });
  expect(await isSettled(election.ready)).toBe(false);
});
