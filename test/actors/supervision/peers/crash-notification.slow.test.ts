import { describe, expect, it } from "vitest";
import type { Peer } from "../../../../src/actors/app/peer-handle.ts";
import { allFollow, applied, othersOf, PATIENT, Recorder, startCluster } from "../../fixtures/cluster.ts";

const PUT = { op: "put", key: "k", value: 1 };

/** A cluster whose peers all have the same log, and whose election timers outlast the rest of the test. */
async function startWithoutTimers() {
  const supervisor = await startCluster({ electionMs: [40_000, 50_000] });
  const { index, term } = await supervisor.propose(PUT);
  const leader = await allFollow(supervisor);
  const followers = othersOf(supervisor, leader) as [Peer, Peer];
  for (const follower of followers) await applied(follower, index);
  return { supervisor, leader, followers, term };
}

describe("the notification that a peer has crashed", () => {
  it("makes the others replace a crashed leader before any election timer fires", async () => {
    const { supervisor, leader, followers, term } = await startWithoutTimers();
    // Only a timer would resolve a split vote.
    await using _rival = await supervisor.faults.hold({ from: followers[1].id, type: "PreVote" });
    await leader.crash();
    expect((await supervisor.propose(PUT, { timeoutMs: 20_000 })).term).toBeGreaterThan(term);
  });

  it("does not cross a partition: the followers keep the dead leader", async () => {
    const { supervisor, leader, followers, term } = await startWithoutTimers();
    const recorder = new Recorder(supervisor);
    await supervisor.faults.isolate(leader.id);
    await leader.crash();
    // A notification would precede the restart, and a peer would handle it no later than a query that follows.
    await recorder.wait("up", ({ peer }) => peer === leader.id);
    for (const follower of followers) {
      await follower.query({ op: "get", key: "k" }, { consistency: "local" });
      expect(await follower.status()).toMatchObject({ role: "follower", currentTerm: term, leader: leader.id });
    }
  });

  it("is not needed once the election timers fire", async () => {
    const supervisor = await startCluster();
    const session = supervisor.session();
    const leader = await allFollow(supervisor);
    const { currentTerm } = await leader.status();
    await supervisor.faults.isolate(leader.id);
    await leader.crash();
    expect((await session.propose(PUT, PATIENT)).term).toBeGreaterThan(currentTerm);
  });
});
