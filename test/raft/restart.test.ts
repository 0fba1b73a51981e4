import { describe, expect, it } from "vitest";
import { DEFAULT_LIMITS } from "../../src/raft/options.ts";
import { Raft } from "../../src/raft/raft.ts";
import { MemoryDisk, MemoryStore } from "../../src/storage/memory.ts";
import { Disk } from "./disk.ts";
import { batch, texts } from "./entries.ts";
import { appendEntries, elect, Peer } from "./harness.ts";

const THREE = ["a", "b", "c"];

it("reads through a store's own methods, which need their object", () => {
  const identity = { cluster: "c", peer: "a", store: "s" };
  const store = MemoryStore.open({ disk: new MemoryDisk(), identity, configuration: { voters: THREE }, born: false });
  const timing = {
    heartbeatMs: 20,
    electionMs: [100, 200],
    commitNewsMs: 5,
    snapshotTail: 0,
    snapshotTailMax: 0,
  } as const;
  const raft = new Raft({ id: "a", random: () => 0, ...timing, ...DEFAULT_LIMITS }, store.state, store, 0);
  expect(raft.log.read(1, 1)).toHaveLength(1);
});

describe("Figure 2 state that survives a crash", () => {
  it("a peer starts as a follower that knows no leader, with the configuration committed", () => {
    const peer = new Peer("a", new Disk(THREE));
    expect(peer.facts).toMatchObject({ role: "follower", leader: undefined, currentTerm: 0, commitIndex: 1 });
    expect(peer.raft.votedFor).toBeUndefined();
    expect(peer.raft.log.lastIndex).toBe(1);
    expect(peer.settle()).toEqual([]);
  });

  it("term, vote and log are restored, and all other state is reset", () => {
    const peer = new Peer("a", new Disk(THREE));
    elect(peer, "b");
    peer.propose("x", "y");
    peer.receive("b", {
      type: "AppendEntriesReply",
      term: 1,
      round: 1,
      success: true,
      prevLogIndex: 1,
      matchIndex: 4,
      conflictIndex: 0,
      conflictTerm: -1,
    });
    peer.propose("z");
    const before = peer.log;
    expect(peer.facts).toMatchObject({ role: "leader", commitIndex: 4 });
    peer.restart();
    expect(peer.facts).toMatchObject({ role: "follower", leader: undefined, currentTerm: 1, votedFor: "a" });
    expect(peer.log).toEqual(before);
    expect(peer.raft.commitIndex).toBe(1);
  });

  it("a restarted peer neither leads nor sends until a timer or a message tells it to", () => {
    const peer = new Peer("a", new Disk(THREE));
    elect(peer, "b");
    peer.restart();
    expect(peer.settle()).toEqual([]);
    expect(peer.raft.wakeAt).toBe(peer.now + 100);
  });

  it("a crash before the save loses both the entries and their acknowledgement", () => {
    const peer = new Peer("a", new Disk(THREE));
    peer.step("b", appendEntries({ batches: [batch(2, 1, "x")] }));
    expect(peer.settle("before save")).toEqual([]);
    peer.restart();
    expect(peer.facts).toMatchObject({ currentTerm: 0 });
    expect(peer.log).toEqual([]);
  });

  it("a crash after the save loses only the acknowledgement, and the same entries may be sent again", () => {
    const peer = new Peer("a", new Disk(THREE));
    peer.step("b", appendEntries({ batches: [batch(2, 1, "x")] }));
    expect(peer.settle("after save")).toEqual([]);
    peer.restart();
    expect(peer.log).toEqual(["1:x"]);
    const again = peer.receive("b", appendEntries({ batches: [batch(2, 1, "x")] }));
    expect(again).toMatchObject([{ message: { success: true, matchIndex: 2 } }]);
    expect(texts(peer.disk.batches).slice(1)).toEqual(["1:x"]);
  });

  it("a leader that crashes before its save loses entries that it has sent, and gets them back as a follower", () => {
    const peer = new Peer("a", new Disk(THREE));
    elect(peer, "b");
    peer.raft.propose(batch(0, 0, "x").bytes, 0);
    peer.settle("before save");
    peer.restart();
    expect(peer.log).toEqual(["1:"]);
    const theirs = [batch(3, 1, "x"), batch(4, 2, "y")];
    peer.receive("b", appendEntries({ term: 2, prevLogIndex: 2, prevLogTerm: 1, leaderCommit: 3, batches: theirs }));
    expect(peer.log).toEqual(["1:", "1:x", "2:y"]);
    expect(peer.raft.commitIndex).toBe(3);
  });

  it("a restarted peer campaigns with the term and log that are on its disk", () => {
    const peer = new Peer("a", Disk.holding(THREE, [1, 1, 2], 4, "c"));
    expect(peer.wake()).toMatchObject([
      { to: "b", message: { type: "PreVote", term: 5, lastLogIndex: 4, lastLogTerm: 2 } },
      { to: "c", message: { type: "PreVote", term: 5, lastLogIndex: 4, lastLogTerm: 2 } },
    ]);
  });

  it("the commit index comes from the leader again, and never exceeds the matching entries", () => {
    const peer = new Peer("a", Disk.holding(THREE, [1, 1, 1]));
    peer.receive("b", appendEntries({ prevLogIndex: 4, prevLogTerm: 1, leaderCommit: 3 }));
    expect(peer.raft.commitIndex).toBe(3);
    peer.restart();
    expect(peer.raft.commitIndex).toBe(1);
    peer.receive("b", appendEntries({ prevLogIndex: 4, prevLogTerm: 1, leaderCommit: 3 }));
    expect(peer.raft.commitIndex).toBe(3);
  });

  it("a single voter commits its old entries when it leads again", () => {
    const peer = new Peer("a", Disk.holding(["a"], [1, 1]));
    peer.tick(0);
    expect(peer.facts).toMatchObject({ role: "leader", currentTerm: 2, commitIndex: 4 });
  });

  it("a peer that its configuration does not list waits for a leader, and never campaigns", () => {
    const peer = new Peer("z", new Disk(THREE));
    peer.raft.advance(10_000);
    expect([peer.settle(), peer.facts.role]).toEqual([[], "follower"]);
  });
});
