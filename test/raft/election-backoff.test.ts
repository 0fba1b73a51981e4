import { describe, expect, it } from "vitest";
import type { RaftOptions } from "../../src/raft/options.ts";
import { Disk } from "./disk.ts";
import { appendEntries, appends, ELECTION_MS, elect, installs, Peer, rejection, success } from "./harness.ts";

const [MIN, MAX] = ELECTION_MS;
const LOG_END = { lastLogIndex: 99, lastLogTerm: 99 };
const factorOf = ({ raft }: Peer) => raft.electionMs[0] / MIN;

/** A follower of b, which announces this backoff. */
function follower(backoff = 0, options: Partial<RaftOptions> = { maxElectionBackoff: 3 }): Peer {
  const peer = new Peer("a", new Disk(["a", "b", "c"]), options);
  peer.receive("b", appendEntries({ backoff }));
  return peer;
}

/** A leader whose timeout is lengthened eightfold, and whose first entry b has acknowledged. */
function leader(): Peer {
  const peer = follower(3, { maxElectionBackoff: 3, leaseMs: MIN });
  for (const request of appends(elect(peer, "b"), "b")) peer.receive("b", success(request));
  return peer;
}

/** Runs a leader's timers on time. The followers in `answering` reply at once. */
function lead(peer: Peer, ms: number, ...answering: string[]): void {
  for (const until = peer.now + ms; peer.now < until && peer.raft.role === "leader";) {
    const sent = peer.wake();
    for (const id of answering) for (const request of appends(sent, id)) peer.receive(id, success(request));
  }
}

/** Lets b win five elections, each after `before`. @returns the peer's factor after each. */
function factorsAfter(before: (peer: Peer) => unknown, peer = follower(), isTransfer = false): number[] {
  return [2, 3, 4, 5, 6].map((term) => {
    before(peer);
    peer.receive("b", { type: "RequestVote", term, ...LOG_END, isTransfer });
    expect(peer.raft.currentTerm).toBe(term);
    const factor = factorOf(peer);
    peer.receive("b", appendEntries({ term, backoff: Math.log2(factor) }));
    return factor;
  });
}

function stall(peer: Peer, ms: number = MIN): void {
  peer.now = peer.raft.wakeAt + ms;
}

describe("the election timeout", () => {
  const UNCHANGED = [1, 1, 1, 1, 1];

  it("doubles up to its limit while stalls and elections follow each other", () => {
    expect(factorsAfter((peer) => stall(peer, 8 * MIN))).toEqual([1, 2, 4, 8, 8]);
  });

  it("grows no further than the stalls need, however many elections the network causes", () => {
    expect(factorsAfter((peer) => stall(peer, 0.75 * MIN))).toEqual([1, 2, 2, 2, 2]);
  });

  it("is fixed by default, whatever the leader announces", () => {
    expect(factorsAfter(stall, follower(2, {}))).toEqual(UNCHANGED);
  });

  it.each<[string, (peer: Peer) => unknown]>([
    ["without stalls", (peer) => peer.wake()],
    ["that are far apart", (peer) => stall(peer, 60 * MAX)],
    ["after deaths", (peer) => [peer.raft.peerDied("b", 1, peer.now), stall(peer)]],
    ["after deliberate pauses", (peer) => [stall(peer), peer.raft.resumed(peer.now)]],
  ])("ignores elections %s", (_, before) => {
    expect(factorsAfter(before)).toEqual(UNCHANGED);
  });

  it("ignores transfers", () => {
    expect(factorsAfter(stall, follower(), true)).toEqual(UNCHANGED);
    const target = follower();
    for (const term of [1, 2, 3]) {
      stall(target);
      target.receive("b", { type: "TimeoutNow", term });
    }
    expect([target.raft.currentTerm, factorOf(target)]).toEqual([4, 1]);
  });

  it("ignores the pre-votes of an isolated peer", () => {
    const peer = follower();
    for (let attempt = 0; attempt < 10; attempt++) peer.tick(2 * MAX);
    expect([peer.raft.role, factorOf(peer)]).toEqual(["pre-candidate", 1]);
  });

  it("doubles for a punctual leader whose followers reply late", () => {
    const peer = follower();
    const requests = appends(elect(peer, "b"), "b");
    lead(peer, 2 * MAX);
    for (const request of requests) peer.receive("b", success(request));
    expect(appends(elect(peer, "b"), "b")).toMatchObject([{ backoff: 1 }]);
  });

  it("falls by one level in a lull, and rises without an election after a longer stall", () => {
    const peer = leader();
    stall(peer, 0.75 * MIN);
    lead(peer, 60 * MAX, "b");
    expect(factorOf(peer)).toBe(4);
    peer.tick(3 * MIN);
    expect([peer.raft.role, factorOf(peer)]).toEqual(["leader", 8]);
  });

  it("stays as long as the stalls need it, and then returns", () => {
    const peer = leader();
    for (let round = 0; round < 10; round++) {
      stall(peer, 1.5 * MIN);
      lead(peer, 20 * MAX, "b");
    }
    expect(factorOf(peer)).toBe(4);
    lead(peer, 110 * MAX, "b");
    expect([peer.raft.role, factorOf(peer)]).toEqual(["leader", 1]);
  });
});

describe("a lengthened timeout", () => {
  it("delays a follower's campaign, but not its vote", () => {
    const peer = follower(3);
    expect(peer.raft.wakeAt).toBe(8 * MIN);
    peer.tick(MIN);
    const sent = peer.receive("c", { type: "RequestVote", term: 2, ...LOG_END });
    expect(sent).toMatchObject([{ message: { voteGranted: true } }]);
  });

  it("does not delay the campaign after a death", () => {
    const peer = follower(3);
    peer.raft.peerDied("b", 1, peer.now);
    expect(peer.raft.wakeAt).toBe(peer.now);
  });

  it("delays the quorum check, but not the end of the lease", () => {
    const peer = leader();
    expect(peer.raft.leaseIndex(peer.now + MIN - 1)).toBeDefined();
    expect(peer.raft.leaseIndex(peer.now + MIN + 1)).toBeUndefined();
    lead(peer, 7 * MAX);
    expect(peer.raft.role).toBe("leader");
    lead(peer, 2 * MAX);
    expect(peer.raft.role).toBe("follower");
  });

  it("lets a slow follower take over", () => {
    const peer = leader();
    lead(peer, 2 * MAX);
    expect(peer.raft.transferLeadership("b", peer.now)).toBeUndefined();
    lead(peer, 7 * MIN);
    expect(peer.raft.transferTarget).toBe("b");
  });

  it("gives a follower longer to acknowledge chunks", () => {
    const peer = leader();
    lead(peer, 2 * MAX, "b");
    expect(installs(peer.takeSnapshot(), "c")).not.toEqual([]);
    const resentAt: number[] = [];
    for (const until = peer.now + 10 * MAX; peer.now < until;) {
      const sent = peer.wake();
      for (const request of appends(sent, "c")) sent.push(...peer.receive("c", rejection(request, 2)));
      if (installs(sent, "c").length > 0) resentAt.push(peer.now);
    }
    expect(resentAt).toHaveLength(1);
    lead(peer, 2 * MAX, "b");
    expect(peer.raft.isSendingSnapshot(peer.now)).toBe(true);
  });
});
