import { describe, expect, it } from "vitest";
import { StateChunks } from "../../../src/actors/peer/state-chunks.ts";
import { DurableState } from "../../../src/cluster/replica/durable-state.ts";
import { pack } from "../../../src/machine/codec/codec.ts";
import { contentOf, type OnDiskState } from "../../../src/machine/durable-content.ts";
import type { DurableStateMachine, StateReader, StateWriter } from "../../../src/machine/state-machine.ts";
import type { Message } from "../../../src/raft/message.ts";
import { openBackup } from "../../../src/storage/backup/read-backup.ts";
import { backupOf } from "../../../src/storage/backup/write-backup.ts";
import { MemoryDisk } from "../../../src/storage/memory.ts";
import { metaWrite } from "../../../src/storage/tables/layout.ts";
import { CLIENT, onePeer, propose } from "../fixtures/one-peer.ts";

const PEERS = ["a", "b", "c"];

/** Appends 10 kB to the text under a key. */
class Texts implements DurableStateMachine<string> {
  readonly durable = true;
  readonly version: number = 0;

  apply(key: string, _context: unknown, state: StateWriter): void {
    state.put(key, `${state.get(key) ?? ""}${key.padEnd(10_000)}`);
  }

  query(_query: unknown, state: StateReader): unknown {
    return Array.from(state.entries(), ([key, text]) => `${key}: ${String(text).length} ${String(text).at(0)}`);
  }
}

class Migrated extends Texts {
  override readonly version = 1;

  migrate(_from: number, state: StateWriter): void {
    for (const [key, text] of state.entries()) state.put(key, `!${text}`);
  }
}

/** Counts its open read transactions. */
class Disk extends MemoryDisk {
  frozen = 0;

  override freeze() {
    const { page } = super.freeze();
    this.frozen++;
    return { page, release: () => void this.frozen-- };
  }
}

type Peer = ReturnType<typeof onePeer<Texts>>;

function stateOf({ driver, store }: Peer): unknown {
  driver.writeBack();
  return new DurableState(new Texts(), store.machine).query(undefined);
}

function keys(count: number): string[] {
  return Array.from({ length: count }, (_, at) => `key ${at}`);
}

/** A leader whose follower "b" acknowledges everything, and whose follower "c" is a real one. */
function setUp(snapshotEvery = 100) {
  const [disk, followerDisk] = [new Disk(), new Disk()];
  const cluster = {
    disk,
    followerDisk,
    leader: onePeer<Texts>(new Texts(), PEERS, disk, snapshotEvery, 1e9),
    follower: onePeer<Texts>(new Texts(), PEERS, followerDisk, snapshotEvery),
    commit(...commands: string[]): void {
      const { leader } = cluster;
      leader.driver.request(CLIENT, propose(1, ...commands));
      leader.driver.iterate();
      leader.acknowledge("b");
      do leader.driver.iterate();
      while (leader.driver.isBusy);
    },
    /** Lets a heartbeat interval pass, and delivers the messages between the leader and "c". @returns the leader's. */
    exchange(isDelivered: (message: Message) => boolean = () => true): Message[] {
      const { leader, follower } = cluster;
      leader.time.now += 50;
      leader.driver.iterate();
      const sent = leader.take();
      const heartbeat = sent.findLast(({ to }) => to === "b")?.message;
      if (heartbeat?.type === "AppendEntries") {
        const { term, round, prevLogIndex } = heartbeat;
        const reply = { term, round, prevLogIndex, matchIndex: 0, conflictIndex: 0, conflictTerm: -1 };
        leader.deliver("b", { type: "AppendEntriesReply", success: true, ...reply });
      }
      const messages = sent.flatMap(({ to, message }) => (to === "c" && isDelivered(message) ? [message] : []));
      for (const message of messages) follower.deliver("b", message);
      follower.driver.iterate();
      for (const { message } of follower.take()) leader.deliver("c", message);
      leader.driver.iterate();
      return messages;
    },
    until(isDone: () => boolean, step: () => unknown = () => cluster.exchange()): void {
      for (let round = 0; !isDone(); round++) {
        expect(round).toBeLessThan(200);
        step();
      }
    },
    hasChunks: () => cluster.follower.saves.some(({ chunks }) => chunks.length > 0),
    hasInstalled: () => cluster.follower.journal.some((step) => step.startsWith("installed")),
    hasCaughtUp: () => cluster.follower.driver.lastApplied === cluster.leader.driver.raft.log.lastIndex,
  };
  cluster.leader.elect();
  // "c" is silent for so long that no entries are kept for it.
  for (let round = 0; round < 8; round++) cluster.exchange(() => false);
  cluster.commit(...keys(200));
  cluster.leader.take();
  return cluster;
}

describe("the saved state as the snapshot", () => {
  it("lets the log be compacted without a second copy", () => {
    const { leader, disk } = setUp();
    const { snapshot, log } = leader.driver.raft;
    expect(snapshot).toMatchObject({ index: 202, chunks: 0, bytes: 0 });
    expect(log.firstIndex).toBe(203);
    expect(disk.keysFrom("snapshot", 0)).toEqual([]);
    expect(stateOf(onePeer(new Texts(), PEERS, disk))).toEqual(stateOf(leader));
  });

  it("needs no save of its own if most of the entries are saved", () => {
    const peer = onePeer(new Texts(), ["a"], new MemoryDisk(), 20);
    const commit = (count: number) => {
      peer.driver.request(CLIENT, propose(1, ...keys(count)));
      peer.driver.iterate();
      peer.driver.iterate();
    };
    peer.driver.iterate();
    commit(15);
    peer.driver.writeBack();
    commit(5);
    expect([peer.driver.raft.snapshot?.index, peer.driver.lastApplied]).toEqual([17, 22]);
    peer.driver.requestSnapshot();
    peer.driver.iterate();
    expect(peer.journal).toContain("took a snapshot of 22");
  });

  it("is installed by a follower while the leader keeps saving, and chunks are lost", () => {
    const cluster = setUp();
    const { leader, follower, disk } = cluster;
    const before = stateOf(leader);
    cluster.until(cluster.hasChunks);
    let round = 0;
    cluster.until(cluster.hasInstalled, () => {
      expect(disk.frozen).toBe(1);
      cluster.commit(...keys(200).slice(-10), `new ${round}`);
      leader.driver.writeBack();
      cluster.exchange(({ type }) => type !== "InstallSnapshot" || ++round % 5 !== 0);
    });
    expect(follower.driver.lastApplied).toBe(202);
    expect(stateOf(follower)).toEqual(before);
    expect(disk.frozen).toBe(0);
    // A snapshot is overdue, but waits until the follower has the entries that it would remove.
    expect(leader.driver.lastApplied).toBeGreaterThan(302);
    expect(leader.driver.raft.snapshot?.index).toBe(202);
    cluster.until(cluster.hasCaughtUp);
    expect(stateOf(follower)).toEqual(stateOf(leader));
    expect(leader.driver.raft.snapshot?.index).toBeGreaterThan(302);
    expect(follower.journal.filter((step) => step.startsWith("installed"))).toHaveLength(1);
    while (follower.store.sweep());
    expect(cluster.followerDisk.keysFrom("snapshot", 0)).toEqual([]);
  });

  it("is not replaced during a transfer, however many entries follow it", () => {
    const cluster = setUp(10);
    const { leader, follower, disk } = cluster;
    cluster.until(cluster.hasChunks);
    cluster.commit(...keys(150));
    expect(leader.driver.raft.snapshot?.index).toBe(202);
    cluster.until(cluster.hasCaughtUp);
    expect(follower.journal.filter((step) => step.startsWith("installed"))).toEqual(["installed a snapshot of 202"]);
    expect(stateOf(follower)).toEqual(stateOf(leader));
    expect(disk.frozen).toBe(0);
  });

  it("is released when its follower stays silent, and sent anew when that returns", () => {
    const cluster = setUp();
    const { leader, follower, disk } = cluster;
    cluster.until(cluster.hasChunks);
    cluster.commit("key 0");
    cluster.until(
      () => disk.frozen === 0,
      () => cluster.exchange(() => false),
    );
    cluster.until(cluster.hasCaughtUp);
    expect(follower.journal).toContain("installed a snapshot of 203");
    expect(stateOf(follower)).toEqual(stateOf(leader));
  });

  it("is sent anew by a leader that has restarted and migrated it, and can commit nothing without that follower", () => {
    const cluster = setUp();
    cluster.follower = onePeer<Texts>(new Migrated(), PEERS, new Disk(), 100);
    cluster.until(cluster.hasChunks);
    const leader = onePeer<Texts>(new Migrated(), PEERS, cluster.disk, 100);
    cluster.leader = leader;
    leader.time.now += 1_000;
    leader.driver.iterate();
    leader.deliver("b", { type: "PreVoteReply", term: 1, proposedTerm: 2, voteGranted: true });
    leader.driver.iterate();
    leader.deliver("b", { type: "RequestVoteReply", term: 2, voteGranted: true });
    cluster.until(cluster.hasCaughtUp);
    expect(cluster.follower.journal).toContain("installed a snapshot of 202");
    expect(stateOf(cluster.follower)).toEqual(stateOf(leader));
    expect(stateOf(leader)).toContain("key 0: 10001 !");
  });

  it("ends its leader if a record is damaged, and is not installed", () => {
    const cluster = setUp();
    cluster.disk.flipBit("machine", "akkey 99", 40);
    cluster.commit("key 0");
    const corrupt = expect.objectContaining({ code: "ERR_STORAGE_CORRUPT" });
    expect(() => cluster.until(cluster.hasInstalled)).toThrow(corrupt);
    expect(cluster.hasInstalled()).toBe(false);
  });

  it("is the state of a backup, with the log after it", async () => {
    const cluster = setUp();
    cluster.commit("saved");
    cluster.leader.driver.writeBack();
    cluster.commit("in the log");
    const origin = { flotilla: "1", time: "", cluster: "c", peers: PEERS, currentTerm: 1 };
    const { header, parts } = await openBackup(
      (async function* () {
        yield* [...backupOf(cluster.disk, origin)].flat();
      })(),
    );
    expect(header).toMatchObject({ state: { index: 203, term: 1 }, lastIndex: 204 });
    const chunks: Uint8Array[] = [];
    for await (const part of parts) if (part.kind === "state") chunks.push(part.data);
    const content = contentOf(cluster.leader.store.machine);
    expect(Buffer.concat(chunks).equals(Buffer.concat([...content]))).toBe(true);
  });

  it("is refused by a state machine that is not durable, and by any if it is older than the log", () => {
    const { disk } = setUp();
    const inMemory = { apply: () => 0, query: () => 0, snapshot: () => new Uint8Array(), restore: () => {} };
    expect(() => onePeer(inMemory, PEERS, disk)).toThrow("holds the state of a durable state machine");
    disk.commit([metaWrite("machine", null)]);
    expect(() => onePeer(new Texts(), PEERS, disk)).toThrow("must include entry 202, but ends with entry 0");
  });
});

describe("StateChunks", () => {
  const records = [...keys(600).map((key) => `k${key}`), "s1", "s2"]
    .sort()
    .map((key, at) => ({ key, value: pack("x".repeat(at === 300 ? 9_000 : at % 7)) }));
  const saved: OnDiskState = {
    page: ({ from, to, limit }) => records.filter(({ key }) => key >= from && key < to).slice(0, limit),
  };
  const content = Buffer.concat([...contentOf(saved)]);

  it.each([7, 1_000, content.byteLength, 1 << 20])("reads chunks of %i bytes again, in any order", (size) => {
    const reader = new StateChunks(saved, size);
    const chunks: Uint8Array[] = [];
    while (chunks.at(-1)?.byteLength !== 0) chunks.push(reader.read(chunks.length));
    expect(Buffer.concat(chunks).equals(content)).toBe(true);
    expect(chunks).toHaveLength(Math.ceil(content.byteLength / size) + 1);
    const again = chunks.map((_, at) => reader.read(chunks.length - 1 - at)).reverse();
    expect(Buffer.concat(again).equals(content)).toBe(true);
  });
});
