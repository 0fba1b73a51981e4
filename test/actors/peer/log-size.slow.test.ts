import { describe, expect, it } from "vitest";
import DurableKeyValueMap from "../../../src/cluster/kv/map/durable-key-value.ts";
import type { DurableStateMachine, StateMachine } from "../../../src/machine/state-machine.ts";
import { MemoryDisk } from "../../../src/storage/memory.ts";
import { CLIENT, onePeer, propose } from "../fixtures/one-peer.ts";

const MIB = 1 << 20;
const PUT = { op: "put", key: "k", value: new Uint8Array(MIB) };

/** A state machine whose snapshot has `mib` MiB, each filled with its number. */
function machineOf(mib: number): StateMachine<string> {
  return {
    apply: () => 0,
    query: () => 0,
    restore: (chunks) => void Array.from(chunks),
    frozenView: true,
    *snapshot() {
      for (let piece = 0; piece < mib; piece++) yield new Uint8Array(MIB).fill(piece);
    },
  };
}

function setUp(machine: StateMachine<string> | DurableStateMachine, { snapshotEvery = 10_000, peers = ["a"] } = {}) {
  const peer = onePeer(machine, peers, new MemoryDisk(), snapshotEvery, 8 * MIB);
  peer.driver.iterate();
  let id = 0;
  return {
    ...peer,
    snapshots: () => peer.journal.filter((step) => step.startsWith("took")).length,
    /** Proposes `mib` commands of 1 MiB, one per iteration. @returns the largest size of the log in MiB. */
    write(mib: number, afterEach = () => {}): number {
      let largest = 0;
      for (let count = 0; count < mib; count++) {
        peer.driver.request(CLIENT, propose(++id, PUT));
        peer.driver.iterate();
        afterEach();
        largest = Math.max(largest, peer.driver.raft.log.bytes / MIB);
        peer.saves.length = 0;
      }
      return largest;
    },
  };
}

describe("a log of few large entries", () => {
  it.each([
    [64, "in memory", () => machineOf(0)],
    [4, "that is durable", () => new DurableKeyValueMap()],
  ])("is compacted after %i MiB, with a state machine %s", (mib, _kind, create) => {
    const peer = setUp(create());
    // The first saves of a durable state are small and hold back applying, which shifts the first compactions.
    expect(peer.write(22)).toBeLessThan(mib + 16);
    const before = peer.snapshots();
    expect(peer.write(128)).toBeLessThan(mib + 16);
    expect(peer.snapshots() - before).toBe(128 / mib);
  });

  it("is not compacted with `snapshotEvery: 0`", () => {
    expect(setUp(machineOf(0), { snapshotEvery: 0 }).write(80)).toBeGreaterThan(80);
  });

  it("may grow to four times the size of the snapshot", () => {
    const peer = setUp(machineOf(24));
    peer.driver.requestSnapshot();
    while (peer.snapshots() === 0) peer.driver.iterate();
    const attempts = () => new Set(peer.calls.filter((call) => call.startsWith("snapshot"))).size;
    peer.write(90);
    expect(attempts()).toBe(1);
    peer.write(10);
    expect(attempts()).toBe(2);
  });

  it("does not outrun a snapshot in progress", () => {
    // At one chunk per iteration, this snapshot would take 160 iterations.
    const peer = setUp(machineOf(20));
    peer.write(64 + 64 + 4 * 20 + 3);
    expect(peer.snapshots()).toBe(1);
    const content = Buffer.concat(Array.from(peer.store.readSnapshot(), (chunk) => chunk.slice()));
    const state = Buffer.concat([...(machineOf(20).snapshot() as Iterable<Uint8Array>)]);
    expect(content.subarray(-state.length).equals(state)).toBe(true);
  });

  it("does not cause an attempt at every entry if snapshots fail", () => {
    const snapshot = () => {
      throw new Error("not now");
    };
    const peer = setUp({ ...machineOf(0), snapshot });
    peer.write(100);
    expect(peer.journal.filter((step) => step.includes("not now"))).toHaveLength(1);
  });

  it("is compacted after 192 MiB while a follower never finishes receiving the snapshot", () => {
    const peer = setUp(machineOf(0), { peers: ["a", "b", "c"] });
    peer.elect();
    const { raft } = peer.driver;
    const acknowledge = () => {
      peer.acknowledge("b");
      peer.driver.iterate();
      peer.packets.length = 0;
    };
    peer.driver.requestSnapshot();
    peer.time.now += 200;
    peer.write(1, acknowledge);
    peer.time.now += 200;
    peer.write(70, acknowledge);
    const refusal = { success: false, prevLogIndex: 1, matchIndex: 0, conflictIndex: 1, conflictTerm: -1 };
    peer.deliver("c", { type: "AppendEntriesReply", term: raft.currentTerm, round: 0, ...refusal });
    peer.driver.iterate();

    const largest = peer.write(200, acknowledge);
    expect(largest).toBeGreaterThan(190);
    expect(largest).toBeLessThan(200);
  });
});
