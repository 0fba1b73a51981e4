import { describe, expect, it, onTestFinished, vi } from "vitest";
import { DurableState } from "../../../src/cluster/replica/durable-state.ts";
import { decodeResults, pack, packTransient } from "../../../src/machine/codec/codec.ts";
import { Decoder } from "../../../src/machine/codec/decoder.ts";
import { joinRows } from "../../../src/machine/codec/rows.ts";
import { contentOf } from "../../../src/machine/durable-content.ts";
import { Sessions } from "../../../src/machine/sessions.ts";
import { joinContent } from "../../../src/machine/snapshot-content.ts";
import type {
  ApplyContext,
  DurableStateMachine,
  StateReader,
  StateWriter,
} from "../../../src/machine/state-machine.ts";
import type { SnapshotInfo } from "../../../src/raft/snapshot-info.ts";
import { MemoryDisk, MemoryStore } from "../../../src/storage/memory.ts";
import type { Store } from "../../../src/storage/store.ts";
import { CLIENT, onePeer, propose, query } from "../../actors/fixtures/one-peer.ts";

/** Five minimum election timeouts. */
const WAIT_MS = 750;

/** Counts how often each word was proposed, and remembers the words that this instance has applied. */
class WordCount implements DurableStateMachine<string, number, string, unknown> {
  readonly durable = true;
  readonly version: number = 0;
  readonly applied: string[] = [];
  readonly openedAt: number[] = [];

  apply(word: string, _context: ApplyContext, state: StateWriter): number {
    this.applied.push(word);
    const count = ((state.get(word) as number | undefined) ?? 0) + 1;
    state.put(word, count);
    if (word === "refuse") throw new Error("refused");
    if (word === "promise") return Promise.resolve(1) as unknown as number;
    return count;
  }

  query(word: string, state: StateReader): unknown {
    return word === "*" ? Object.fromEntries(state.entries()) : state.get(word);
  }

  opened(_state: StateReader, index: number): void {
    this.openedAt.push(index);
  }
}

/** The only peer of its cluster, so a command is committed as soon as it is saved. */
function setUp(disk = new MemoryDisk(), machine: WordCount = new WordCount(), snapshotEvery = 0) {
  const peer = onePeer(machine, ["a"], disk, snapshotEvery);
  let id = 0;
  /** Runs iterations until there is nothing left to do at this time. */
  const settle = () => {
    do peer.driver.iterate();
    while (peer.driver.isBusy);
  };
  settle();
  return {
    ...peer,
    settle,
    commit(...words: string[]): void {
      peer.driver.request(CLIENT, propose(++id, ...words));
      settle();
    },
    saved: () => savedOn(disk),
  };
}

/** The state that is on the disk. */
function savedOn(disk: MemoryDisk, voters = ["a"]): unknown {
  const identity = { cluster: "c", peer: "a", store: "s" };
  const store = MemoryStore.open({ disk, identity, configuration: { voters }, born: true });
  return new DurableState(new WordCount(), store.machine).query("*");
}

describe("the state of a durable machine", () => {
  it("is written when it is due, in a save of its own, so that the log does not wait for it", () => {
    const peer = setUp();
    peer.commit("a");
    peer.saves.length = 0;
    for (const word of ["b", "a"]) peer.commit(word);
    expect(peer.saved()).toEqual({});
    peer.time.now += WAIT_MS;
    peer.commit("c");
    expect(peer.saves).toHaveLength(4);
    expect(peer.saved()).toEqual({ a: 2, b: 1, c: 1 });
  });

  it("is saved on its own when there is no other save for a while", () => {
    const peer = setUp();
    peer.commit("a", "b", "a");
    expect(peer.saved()).toEqual({});
    expect(peer.driver.wakeAt).toBeLessThanOrEqual(peer.time.now + WAIT_MS);
    peer.saves.length = 0;
    peer.time.now += WAIT_MS;
    peer.settle();
    expect(peer.saves).toHaveLength(1);
    expect(peer.saved()).toEqual({ a: 2, b: 1 });
    peer.time.now += 1_000;
    peer.settle();
    expect(peer.saves).toHaveLength(1);
  });

  it.each([
    [1, 30, WAIT_MS],
    [150, 30, 1_500],
    [150, 1_000, 5_000],
  ])("waits longer after a large and slow save: after %i kB in %i ms for %i ms", (length, tookMs, waitMs) => {
    const disk = new MemoryDisk();
    const peer = setUp(disk);
    peer.commit(...Array.from({ length }, (_, at) => String(at).padEnd(1_000)));
    disk.latencyMs = () => tookMs;
    disk.onDelay = (ms) => {
      peer.time.now += ms;
    };
    peer.driver.writeBack();
    disk.latencyMs = () => 0;
    peer.commit("b");
    peer.time.now += waitMs - 1;
    peer.settle();
    expect(peer.saved()).not.toHaveProperty("b");
    peer.time.now += 1;
    peer.settle();
    expect(peer.saved()).toHaveProperty("b", 1);
  });

  it("is saved at once when the changes are large", () => {
    const peer = setUp();
    peer.commit(...Array.from({ length: 5 }, (_, at) => String(at).repeat(1_100)));
    expect(peer.saved()).toEqual({});
    peer.commit(...Array.from({ length: 4_000 }, (_, at) => String(at).padEnd(1_100)));
    expect(Object.keys(peer.saved() as object)).toHaveLength(4_005);
  });

  it("is restored after a crash, and only the commands after the last save are applied again", () => {
    const disk = new MemoryDisk();
    const peer = setUp(disk);
    peer.commit("a", "b");
    peer.time.now += WAIT_MS;
    peer.settle();
    peer.commit("a");
    const machine = new WordCount();
    const next = setUp(disk, machine);
    expect(machine.openedAt).toEqual([peer.driver.lastApplied - 1]);
    expect(machine.applied).toEqual(["a"]);
    next.commit("b");
    next.time.now += 1_000;
    next.settle();
    expect(next.saved()).toEqual({ a: 2, b: 2 });
  });

  it("keeps no changes of a command that throws or returns a promise, and the error is its result", () => {
    const peer = setUp();
    peer.commit("a", "refuse", "promise", "a");
    peer.time.now += 1_000;
    peer.settle();
    expect(peer.saved()).toEqual({ a: 2 });
    const reply = peer.replies.findLast((one) => one.kind === "results");
    if (reply?.kind !== "results") throw new Error("expected results");
    expect(decodeResults(reply.results)).toMatchObject([
      { result: 1 },
      { threw: { message: "refused" } },
      { threw: { message: "apply of the state machine returned a promise: it must be synchronous" } },
      { result: 2 },
    ]);
  });

  it("stops the peer if it cannot be read, and the error is not returned as the result of a command or query", () => {
    const disk = new MemoryDisk();
    const peer = setUp(disk);
    peer.commit("a", "b");
    peer.time.now += 1_000;
    peer.settle();
    disk.flipBit("machine", "aka", 32);
    const corrupt = 'the record "ka" of the state fails its checksum';
    const next = setUp(disk);
    next.replies.length = 0;
    next.driver.request(CLIENT, query(1, ["a"], { consistency: "local" }));
    expect(() => next.driver.iterate()).toThrow(corrupt);
    const last = setUp(disk);
    last.replies.length = 0;
    expect(() => last.commit("a")).toThrow(corrupt);
    expect([...next.replies, ...last.replies]).toEqual([]);
  });

  it("is not taken for damaged if the stack overflows while a value is decoded", () => {
    const state = new DurableState(new WordCount(), setUp().store.machine);
    state.apply("a", { index: 1, term: 1, time: 0 });
    const decode = vi.spyOn(Decoder.prototype, "decode").mockImplementationOnce(function recurse(): unknown {
      return [recurse()];
    });
    onTestFinished(() => decode.mockRestore());
    expect(() => state.query("a")).toThrow(expect.objectContaining({ cause: expect.any(RangeError) }));
    expect(() => state.throwIfReadFailed()).not.toThrow();
  });

  it("can change while a snapshot of it is taken, and a peer that receives the snapshot starts from it", () => {
    const disk = new MemoryDisk();
    const peer = setUp(disk, new WordCount(), 10);
    peer.commit(...Array.from({ length: 30 }, (_, at) => `word ${at % 7}`));
    while (peer.driver.raft.snapshot === undefined) {
      peer.time.now += 50;
      peer.commit("later");
    }
    peer.driver.requestSnapshot();
    peer.settle();
    const { snapshot } = peer.driver.raft;
    const fresh = new MemoryDisk();
    const machine = new WordCount();
    const follower = onePeer(machine, ["a", "b"], fresh);
    const chunks = streamOf(peer.store);
    for (const [chunk, data] of chunks.entries()) {
      follower.deliver("b", {
        type: "InstallSnapshot",
        term: 9,
        round: 1,
        lastIncludedIndex: snapshot.index,
        lastIncludedTerm: snapshot.term,
        chunk,
        info: chunk === 0 ? snapshot : undefined,
        data,
      });
      follower.driver.iterate();
    }
    expect(follower.driver.lastApplied).toBe(snapshot.index);
    expect(machine.openedAt).toEqual([0, snapshot.index]);
    const words = Object.fromEntries(Array.from({ length: 7 }, (_, at) => [`word ${at}`, at < 2 ? 5 : 4]));
    expect(savedOn(fresh, ["a", "b"])).toMatchObject(words);
    expect(machine.applied).toEqual([]);
  });

  it("lets its peer sleep after a snapshot has replaced changes that were not saved", () => {
    const leader = setUp();
    const batches = leader.store.read(2, 1);
    leader.commit("a", "b");
    leader.driver.requestSnapshot();
    while (leader.driver.raft.snapshot === undefined) leader.settle();
    const info = leader.driver.raft.snapshot;
    const follower = onePeer(new WordCount(), ["a", "b"]);
    const common = { term: 9, round: 1 };
    follower.deliver("b", {
      type: "AppendEntries",
      ...common,
      prevLogIndex: 1,
      prevLogTerm: 0,
      leaderCommit: 2,
      isQuiet: false,
      batches,
    });
    follower.driver.iterate();
    expect(follower.driver.lastApplied).toBe(2);
    const data = Buffer.concat(streamOf(leader.store));
    follower.deliver("b", {
      type: "InstallSnapshot",
      ...common,
      lastIncludedIndex: info.index,
      lastIncludedTerm: info.term,
      chunk: 0,
      info: { ...info, chunks: 1, bytes: data.byteLength },
      data,
    });
    follower.driver.iterate();
    expect(follower.driver.lastApplied).toBe(info.index);
    follower.time.now += 120;
    do follower.driver.iterate();
    while (follower.driver.isBusy);
    expect(follower.driver.wakeAt).toBeGreaterThan(follower.time.now);
  });

  it("is built while the chunks of a snapshot arrive, so that no iteration writes all of it", () => {
    const words = 6_000;
    function* rows() {
      yield packTransient("flotilla/durable-state/1");
      for (let at = 0; at < words; at++) yield packTransient([`word ${at}`, pack("x".repeat(1_000))]);
      yield packTransient(words);
    }
    const data = Buffer.concat([...joinContent(new Sessions().freeze(), joinRows(rows()))]);
    const size = 128 << 10;
    const chunks = Math.ceil(data.byteLength / size);
    const disk = new MemoryDisk();
    const follower = onePeer(new WordCount(), ["a", "b"], disk);
    const commits: number[] = [];
    for (let chunk = 0; chunk < chunks; chunk++) {
      let count = 0;
      disk.latencyMs = () => ++count;
      const info = { ...infoOf(40, data), chunks };
      const part = data.subarray(chunk * size, (chunk + 1) * size);
      follower.deliver("b", { ...installation(info, part), chunk, ...(chunk > 0 && { info: undefined }) });
      follower.driver.iterate();
      commits.push(count);
    }
    expect(follower.driver.lastApplied).toBe(40);
    expect(Object.keys(savedOn(disk, ["a", "b"]) as object)).toHaveLength(words);
    // One for the chunk, and one for a part of the state. The last chunk also makes the new state the present one.
    expect(Math.max(...commits)).toBeLessThanOrEqual(3);
  });

  it("is not replaced by a snapshot of a machine that keeps its state in memory", () => {
    const disk = new MemoryDisk();
    const machine = new WordCount();
    const follower = onePeer(machine, ["a", "b"], disk);
    const data = new Uint8Array([0x53, 0x66, 0x6c, 0x74, 1, 0, 0, 0, 0, 0, 0, 0, 1, 0, 0, 0, 0x2a]);
    const info = infoOf(40, data);
    follower.deliver("b", installation(info, data));
    expect(() => follower.driver.iterate()).toThrow("it is not that of a durable state machine");
    expect(() => onePeer(new WordCount(), ["a", "b"], disk)).toThrow("cannot be restored from the snapshot of 40");
  });

  it("is refused if its version is newer, and migrated once if it is older", () => {
    class Newer extends WordCount {
      override readonly version = 3;
      migrations: number[] = [];
      migrate(from: number, state: StateWriter): void {
        this.migrations.push(from);
        for (const [word, count] of state.entries()) state.put(word.toUpperCase(), count);
        for (const [word] of state.entries({ from: "a" })) state.delete(word);
      }
    }
    class Stubborn extends WordCount {
      override readonly version = 3;
    }
    const disk = new MemoryDisk();
    const peer = setUp(disk);
    peer.commit("a", "b");
    peer.time.now += 1_000;
    peer.settle();
    expect(() => setUp(disk, new Stubborn())).toThrow(
      "the state has version 0, but the state machine has version 3 and no migrate method",
    );
    const machine = new Newer();
    const migrated = setUp(disk, machine);
    migrated.time.now += 1_000;
    migrated.settle();
    expect(machine.migrations).toEqual([0]);
    const again = new Newer();
    const next = setUp(disk, again);
    next.commit("C");
    next.time.now += 1_000;
    next.settle();
    expect(again.migrations).toEqual([]);
    expect(() => setUp(disk)).toThrow("the state of a was written by version 3 of the state machine, this is 0");
  });
});

/** The chunks that a leader with this store would send. */
function streamOf({ machine }: Store): Uint8Array[] {
  return [...contentOf(machine), new Uint8Array()];
}

function infoOf(index: number, data: Uint8Array): SnapshotInfo {
  const configuration = { voters: ["a", "b"] };
  return { index, term: 2, time: 5, configuration, version: 0, chunks: 1, bytes: data.byteLength };
}

function installation(info: SnapshotInfo, data: Uint8Array) {
  const { index: lastIncludedIndex, term: lastIncludedTerm } = info;
  return {
    type: "InstallSnapshot" as const,
    term: 9,
    round: 1,
    lastIncludedIndex,
    lastIncludedTerm,
    chunk: 0,
    info,
    data,
  };
}
