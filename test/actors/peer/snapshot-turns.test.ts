import { describe, expect, it } from "vitest";
import type { DriverOptions } from "../../../src/actors/peer/driver.ts";
import type { TurnReport } from "../../../src/actors/peer/snapshot-turns.ts";
import { Intake } from "../../../src/actors/shared/intake.ts";
import type { Turn } from "../../../src/actors/shared/status-table.ts";
import { pack } from "../../../src/machine/codec/codec.ts";
import { EntryKind, packEntries, stampBatch } from "../../../src/raft/entry.ts";
import { CLIENT, onePeer, propose, query } from "../fixtures/one-peer.ts";

/** A command is its duration in milliseconds. Each piece of a snapshot takes one. */
class Timed {
  time = { now: 0 };
  pieces = 50;
  /** The number of pieces that were read, over all snapshots. */
  read = 0;
  fails = false;
  apply(ms: string): void {
    this.time.now += Number(ms);
  }
  query(): void {}
  *snapshot(): Generator<Uint8Array> {
    for (let piece = 0; piece < this.pieces; piece++) {
      this.time.now++;
      this.read++;
      yield new Uint8Array(10_000);
    }
    if (this.fails) throw new Error("not now");
  }
  restore(): void {}
}

const FREE: TurnReport = { turn: "none", commitIndex: 6, lastApplied: 6, snapshotIndex: 0 };

function setUp(peers: readonly string[], more: Partial<DriverOptions> = {}) {
  const others: Record<string, TurnReport | undefined> = { b: FREE, c: FREE };
  const own: { turn?: Turn } = {};
  const turns = { publish: (turn: Turn) => Object.assign(own, { turn }), reportOf: (id: string) => others[id] };
  const options = { snapshots: { every: 6, smallPieces: 4 }, turns, ...more };
  const peer = onePeer(new Timed(), peers, undefined, 0, undefined, undefined, options);
  peer.machine.time = peer.time;
  const { driver } = peer;
  const followers = peers.filter((id) => id !== "a");
  /** Iterates, and has the followers of a leader acknowledge everything. */
  const step = () => {
    driver.iterate();
    if (driver.raft.role === "leader") for (const id of followers) peer.acknowledge(id);
    driver.iterate();
  };
  /** Appends committed commands as the leader "b" of term 1. */
  const follow = (count: number) => {
    const { lastIndex: prevLogIndex, lastTerm: prevLogTerm } = driver.raft.log;
    const packed = packEntries(EntryKind.command, Array(count).fill(pack("0")));
    const batches = [stampBatch(packed, { firstIndex: prevLogIndex + 1, term: 1, time: 0 })];
    const position = { prevLogIndex, prevLogTerm, leaderCommit: prevLogIndex + count };
    peer.deliver("b", { type: "AppendEntries", term: 1, round: 1, isQuiet: false, ...position, batches });
    driver.iterate();
  };
  return {
    ...peer,
    others,
    own,
    step,
    follow,
    /** Commits commands as the leader, one at a time. */
    commit(count: number, ms = 0) {
      for (let done = 0; done < count; done++) {
        driver.request(CLIENT, propose(driver.raft.log.lastIndex, String(ms)));
        step();
      }
    },
    settle() {
      for (let steps = 0; steps < 100 && (driver.isBusy || driver.wakeAt <= peer.time.now); steps++) step();
    },
    snapshots: () =>
      peer.journal.filter((line) => line.startsWith("took")).map((line) => Number(line.split(" ").at(-1))),
  };
}

function leader(more?: Partial<DriverOptions>, peers = ["a", "b", "c"]) {
  const peer = setUp(peers, more);
  if (peers.length > 1) peer.elect();
  peer.step();
  return peer;
}

describe("spaced snapshots", () => {
  const spaced = (every: number) => leader({ snapshots: { every, isSpaced: true, smallPieces: 100 } }, ["a"]);

  it("come when a replay would take 250 ms longer than the last one, however few the entries are", () => {
    const peer = spaced(10_000);
    for (let count = 0; count < 70; count++) {
      peer.commit(1, 10);
      peer.settle();
    }
    // The first has no predecessor. The others follow one of 51 ms.
    expect(peer.snapshots()).toEqual([27, 58]);
  });

  it("do not come early after one has failed", () => {
    const peer = spaced(10_000);
    peer.machine.fails = true;
    peer.commit(100, 10);
    expect(peer.journal.filter((line) => line.includes("not now"))).toHaveLength(1);
  });

  it("do not come at snapshotEvery while the replay is short", () => {
    const peer = spaced(6);
    peer.commit(100);
    peer.settle();
    expect(peer.snapshots()).toEqual([6]);
  });

  it("come at snapshotEvery again once the state has shrunk", () => {
    const peer = spaced(6);
    peer.commit(20);
    peer.machine.pieces = 1;
    peer.commit(1, 400);
    peer.commit(14);
    peer.settle();
    expect(peer.snapshots()).toEqual([6, 23, 24, 30, 36]);
  });
});

describe("the leader of a large state", () => {
  it("hands over instead of a periodic snapshot, to the free voter with the latest one", () => {
    const peer = leader();
    peer.others["c"] = { ...FREE, snapshotIndex: 1 };
    peer.commit(4);
    peer.step();
    expect(peer.driver.raft.transferTarget).toBe("c");
    expect(peer.journal).toContain("TimeoutNow to c");
    expect([peer.own.turn, peer.snapshots(), peer.machine.read]).toEqual(["waiting", [], 4]);

    peer.deliver("c", { type: "RequestVote", term: 2, lastLogIndex: 6, lastLogTerm: 1, isTransfer: true });
    peer.step();
    peer.settle();
    expect([peer.own.turn, peer.snapshots()]).toEqual(["none", [6]]);
  });

  it.each<Partial<TurnReport>>([
    { turn: "encoding" },
    { turn: "waiting" },
    { commitIndex: 7 },
    { commitIndex: 5, lastApplied: 5 },
  ])("goes on serving while the others report %j, until the snapshot is overdue", (report) => {
    const peer = leader();
    peer.others["b"] = peer.others["c"] = { ...FREE, ...report };
    peer.commit(57);
    expect([peer.driver.lastApplied, peer.driver.raft.transferTarget, peer.machine.read]).toEqual([59, undefined, 4]);
    peer.commit(1);
    peer.settle();
    expect(peer.snapshots()).toEqual([60]);
  });

  it("hands over without counting the pieces again if its last snapshot was large", () => {
    const peer = leader({ snapshots: { every: 6, smallPieces: 100 } });
    peer.machine.pieces = 300;
    peer.driver.requestSnapshot();
    peer.step();
    peer.settle();
    peer.machine.read = 0;
    peer.commit(4);
    peer.step();
    expect([peer.own.turn, peer.snapshots(), peer.machine.read]).toEqual(["waiting", [2], 4]);
  });

  it("counts the pieces only once while it awaits its turn", () => {
    const peer = leader({ snapshots: { every: 6, smallPieces: 100 } });
    peer.machine.pieces = 150;
    peer.commit(4);
    peer.step();
    expect([peer.own.turn, peer.machine.read]).toEqual(["waiting", 100]);
    peer.deliver("b", { type: "RequestVote", term: 2, lastLogIndex: 6, lastLogTerm: 1, isTransfer: true });
    for (let steps = 0; steps < 10 && peer.own.turn !== "encoding"; steps++) peer.driver.iterate();
    expect([peer.own.turn, peer.machine.read]).toEqual(["encoding", 104]);
  });

  it("takes the snapshot itself if no other voter is up", () => {
    const peer = leader();
    peer.others["b"] = peer.others["c"] = undefined;
    peer.commit(4);
    peer.settle();
    expect([peer.snapshots(), peer.driver.raft.role]).toEqual([[6], "leader"]);
    // Calls wait for each save, so the four chunks share them.
    expect(peer.saves.filter(({ chunks }) => chunks.length > 0)).toHaveLength(2);
  });

  it("takes it itself after three handovers have failed", () => {
    const peer = leader();
    peer.commit(4);
    for (let beats = 0; beats < 20; beats++) {
      peer.time.now += 50;
      peer.step();
    }
    peer.settle();
    expect([peer.snapshots(), peer.driver.raft.transferTarget]).toEqual([[6], undefined]);
  });

  it("hands over neither for a requested snapshot nor for a small state", () => {
    const peer = leader();
    peer.requestSnapshot();
    peer.step();
    peer.settle();
    // These are more than `smallPieces`, but the last snapshot has shown that they have few bytes.
    peer.machine.pieces = 12;
    peer.commit(4);
    peer.settle();
    expect(peer.snapshots()).toEqual([2, 6]);
    expect(peer.journal.join()).not.toContain("TimeoutNow");
  });

  it("does not choose a peer that encodes for a transfer without a target", () => {
    const peer = leader();
    peer.others["b"] = { ...FREE, turn: "encoding" };
    peer.driver.transferLeadership(undefined);
    expect(peer.driver.raft.transferTarget).toBe("c");
  });
});

describe("a follower with a large state", () => {
  it("waits for its turn, which ends when the holder is down", () => {
    const peer = setUp(["a", "b", "c"]);
    peer.others["c"] = { ...FREE, turn: "encoding" };
    peer.follow(5);
    peer.follow(3);
    expect([peer.own.turn, peer.driver.lastApplied]).toEqual(["waiting", 9]);
    peer.others["c"] = undefined;
    peer.step();
    expect(peer.own.turn).toBe("encoding");
    peer.settle();
    expect([peer.own.turn, peer.snapshots()]).toEqual(["none", [9]]);
  });

  it("acknowledges entries while it encodes, but neither applies them, answers queries nor reads ahead", () => {
    const peer = setUp(["a", "b", "c"]);
    peer.follow(5);
    peer.take();
    peer.driver.request(CLIENT, query(1, ["state"], { consistency: "local" }));
    peer.follow(2);
    expect(peer.take()).toMatchObject([{ message: { type: "AppendEntriesReply", matchIndex: 8 } }]);
    expect(peer.driver.lastApplied).toBe(6);
    expect(peer.replies.map(({ kind }) => kind)).not.toContain("answers");
    expect(peer.machine.read).toBeLessThan(10);
    peer.settle();
    expect([peer.snapshots(), peer.driver.lastApplied]).toEqual([[6], 8]);
    expect(peer.replies.map(({ kind }) => kind)).toContain("answers");
  });

  it("campaigns late while it encodes, and abandons the snapshot once it leads", () => {
    const peer = setUp(["a", "b", "c"]);
    peer.follow(5);
    const deadline = peer.driver.raft.wakeAt;
    peer.time.now = deadline + 100;
    peer.driver.iterate();
    expect(peer.driver.raft.role).toBe("follower");
    peer.elect();
    expect([peer.driver.raft.role, peer.own.turn, peer.snapshots()]).toEqual(["leader", "waiting", []]);
    expect(peer.driver.lastApplied).toBe(7);
  });

  it("abandons a periodic snapshot for that of a stop", () => {
    const intake = new Intake();
    const peer = setUp(["a", "b", "c"], { intake });
    peer.follow(5);
    peer.follow(2);
    intake.close();
    peer.step();
    expect(peer.driver.lastApplied).toBe(8);
    peer.requestSnapshot();
    peer.step();
    peer.settle();
    expect(peer.snapshots()).toEqual([8]);
    expect(peer.machine.read).toBeLessThan(60);
  });
});
