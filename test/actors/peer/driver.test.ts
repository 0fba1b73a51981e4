import { describe, expect, it } from "vitest";
import { beginStep } from "../../../src/machine/clock/command-clock.ts";
import { decodeResults, pack } from "../../../src/machine/codec/codec.ts";
import { Sessions } from "../../../src/machine/sessions.ts";
import { joinContent } from "../../../src/machine/snapshot-content.ts";
import type { StateMachine } from "../../../src/machine/state-machine.ts";
import { EntryKind, packEntries, stampBatch } from "../../../src/raft/entry.ts";
import { MemoryDisk } from "../../../src/storage/memory.ts";
import { CLIENT, onePeer, propose, query } from "../fixtures/one-peer.ts";

/** Records its commands, and throws at the command "refuse". */
class Recorder implements StateMachine<string, number, unknown, readonly string[]> {
  readonly commands: string[] = [];
  apply(command: string): number {
    if (command === "refuse") throw new Error("refused");
    return this.commands.push(command);
  }
  query(query: unknown): readonly string[] {
    if (query === "nonsense") throw new Error("nonsense");
    return [...this.commands];
  }
  snapshot(): Uint8Array {
    if (this.commands.includes("no snapshots")) throw new Error("not now");
    return new TextEncoder().encode(JSON.stringify(this.commands));
  }
  restore(chunks: Iterable<Uint8Array>): void {
    const text = [...chunks].map((chunk) => new TextDecoder().decode(chunk)).join("");
    this.commands.splice(0, this.commands.length, ...(JSON.parse(text) as string[]));
  }
}

function setUp(peers: readonly string[], disk?: MemoryDisk, snapshotEvery?: number, maxPendingBytes?: number) {
  return onePeer(new Recorder(), peers, disk, snapshotEvery, maxPendingBytes);
}

describe("an iteration of the driver", () => {
  it("handles all that waited with one write and one message to each other peer", () => {
    const peer = setUp(["a", "b", "c"]);
    peer.elect();
    peer.acknowledge("c");
    peer.driver.iterate();
    peer.journal.length = 0;
    for (let id = 1; id <= 100; id++) peer.driver.request(CLIENT, propose(id, `command ${id}`));
    peer.driver.iterate();
    expect(peer.journal).toEqual(["AppendEntries to b", "AppendEntries to c", "save"]);
    expect(peer.saves[0]?.batches).toHaveLength(100);
  });

  it("answers other peers only after the write", () => {
    const peer = setUp(["a", "b", "c"]);
    peer.deliver("b", { type: "RequestVote", term: 3, lastLogIndex: 9, lastLogTerm: 2 });
    peer.driver.iterate();
    expect(peer.journal.filter((step) => step !== "reply")).toEqual(["save", "RequestVoteReply to b"]);
  });

  it("answers a batch of commands with one message once a majority holds it", () => {
    const peer = setUp(["a", "b", "c"]);
    peer.elect();
    peer.driver.request(CLIENT, propose(1, "x", "refuse", "y"));
    peer.driver.iterate();
    expect(peer.replies).toEqual([]);
    peer.acknowledge("b");
    peer.driver.iterate();
    expect(peer.replies).toHaveLength(1);
    const reply = peer.replies[0];
    if (reply?.kind !== "results") throw new Error("expected results");
    expect(decodeResults(reply.results)).toMatchObject([
      { result: 1 },
      { threw: { name: "Error", message: "refused" } },
      { result: 2 },
    ]);
    expect(peer.machine.commands).toEqual(["x", "y"]);
  });

  it("applies and answers committed commands, as a leader, before it writes new ones", () => {
    const peer = setUp(["a", "b", "c"]);
    peer.elect();
    peer.acknowledge("c");
    peer.driver.request(CLIENT, propose(1, "x"));
    peer.driver.iterate();
    peer.acknowledge("b");
    peer.driver.request(CLIENT, propose(2, "y"));
    peer.journal.length = 0;
    peer.driver.iterate();
    expect(peer.journal).toEqual(["AppendEntries to b", "AppendEntries to c", "reply", "save"]);
    expect(peer.machine.commands).toEqual(["x"]);
  });

  it("answers the first of many commands while it still applies the others", () => {
    const peer = setUp(["a", "b", "c"]);
    peer.elect();
    peer.driver.request(CLIENT, propose(1, ...Array.from({ length: 600 }, (_, at) => `command ${at}`)));
    peer.driver.iterate();
    peer.acknowledge("b");
    peer.driver.iterate();
    const reported = peer.replies.map((reply) =>
      reply.kind === "results" ? [reply.firstId, reply.count, reply.index] : [],
    );
    expect(reported).toEqual([
      [1, 256, 3],
      [257, 256, 259],
      [513, 88, 515],
    ]);
  });

  it.each([0, 100])("sends each result of slow commands before it applies the next, after %i fast ones", (fast) => {
    const peer = setUp(["a"]);
    const answered = () => peer.replies.reduce((sum, reply) => sum + (reply.kind === "results" ? reply.count : 0), 0);
    const withheld: number[] = [];
    const apply = peer.machine.apply.bind(peer.machine);
    peer.machine.apply = (command) => {
      if (command === "slow") {
        withheld.push(peer.machine.commands.length - answered());
        peer.time.now += 10;
      }
      return apply(command);
    };
    peer.driver.iterate();
    peer.driver.request(CLIENT, propose(1, ...Array(fast).fill("fast"), ...Array(80).fill("slow")));
    for (let iteration = 0; iteration < 80; iteration++) peer.driver.iterate();
    expect(withheld).toEqual([fast, ...Array(79).fill(0)]);
    expect(answered()).toBe(fast + 80);
  });

  it("sends a result before the state machine begins a snapshot", () => {
    const peer = setUp(["a"], new MemoryDisk(), 5);
    peer.driver.iterate();
    let kinds: string[] = [];
    peer.machine.snapshot = () => {
      kinds = peer.replies.map(({ kind }) => kind);
      return new Uint8Array();
    };
    peer.driver.request(CLIENT, propose(1, ...Array(10).fill("x")));
    peer.driver.iterate();
    expect(kinds).toContain("results");
  });

  it("starts its election timeout when a quiet heartbeat arrives, not when the peer wakes up and reads it", () => {
    const peer = setUp(["a", "b", "c"]);
    peer.driver.iterate();
    const heartbeat = { term: 5, prevLogIndex: 1, prevLogTerm: 0, leaderCommit: 1, round: 1, batches: [] };
    peer.deliver("c", { type: "AppendEntries", ...heartbeat, isQuiet: false });
    peer.driver.iterate();
    expect(peer.driver.raft.wakeAt).toBe(150);
    peer.time.now = 150;
    peer.deliverQuiet("c", { type: "AppendEntries", ...heartbeat, isQuiet: true }, 100);
    peer.driver.iterate();
    expect(peer.driver.raft).toMatchObject({ role: "follower", leader: "c", wakeAt: 250 });
  });

  it("notifies a client of the leader before it refuses a command", () => {
    const peer = setUp(["a", "b", "c"]);
    peer.driver.iterate();
    peer.replies.length = 0;
    const leading = {
      term: 5,
      prevLogIndex: 1,
      prevLogTerm: 0,
      leaderCommit: 1,
      round: 1,
      isQuiet: false,
      batches: [],
    };
    peer.deliver("c", { type: "AppendEntries", ...leading });
    peer.driver.request(CLIENT, propose(1, "x"));
    peer.driver.iterate();
    expect(peer.replies).toMatchObject([
      { kind: "leader", term: 5, leader: "c" },
      { kind: "refused", firstId: 1, count: 1, error: { code: "ERR_NOT_LEADER", leader: "c" } },
    ]);
  });

  it("refuses commands and queries beyond the limit of pending bytes, and appends none of them", () => {
    const peer = setUp(["a", "b", "c"], undefined, 0, 10);
    peer.elect();
    peer.driver.request(CLIENT, propose(1, "12345678"));
    peer.driver.request(CLIENT, propose(2, "12345678"));
    peer.driver.request(CLIENT, query(3, ["12345678"]));
    peer.driver.request(CLIENT, query(4, ["12345678"]));
    peer.driver.iterate();
    const error = expect.objectContaining({ code: "ERR_OVERLOADED", outcome: "not-applied" });
    expect(peer.replies).toEqual([
      { kind: "refused", firstId: 2, count: 1, error },
      { kind: "refused", firstId: 4, count: 1, error },
    ]);
    peer.acknowledge("b");
    peer.driver.iterate();
    peer.replies.length = 0;
    peer.driver.request(CLIENT, propose(5, "12345678"));
    peer.driver.iterate();
    expect(peer.replies).toEqual([]);
    expect(peer.driver.raft.log.lastIndex).toBe(4);
  });

  it("drops a cancelled query", () => {
    const peer = setUp(["a", "b", "c"], undefined, 0, 10);
    for (let id = 1; id <= 3; id++) {
      peer.driver.request(CLIENT, query(id, ["12345678"], { consistency: "local", minIndex: 99 }));
      peer.driver.request(CLIENT, { kind: "cancel", ids: [id] });
    }
    peer.driver.iterate();
    const refused = peer.replies.filter(({ kind }) => kind === "refused");
    expect(refused).toMatchObject([1, 2, 3].map((firstId) => ({ firstId, error: { code: "ERR_ABORTED" } })));
  });

  it("answers a linearizable query after a round of heartbeats, and a local one at once", () => {
    const peer = setUp(["a", "b", "c"]);
    peer.elect();
    peer.take();
    peer.driver.request(CLIENT, query(1, ["all"]));
    peer.driver.request(CLIENT, query(2, ["all"], { consistency: "local" }));
    peer.driver.iterate();
    expect(peer.replies).toMatchObject([{ kind: "answers", firstId: 2 }]);
    peer.acknowledge("b");
    peer.driver.iterate();
    expect(peer.replies).toMatchObject([
      { kind: "answers", firstId: 2 },
      { kind: "answers", firstId: 1 },
    ]);
  });

  it("answers queries of one message in order, even if some were cancelled", () => {
    const peer = setUp(["a", "b", "c"]);
    peer.elect();
    peer.take();
    peer.driver.request(CLIENT, query(1, ["all", "nonsense", "all"]));
    peer.driver.request(CLIENT, { kind: "cancel", ids: [3] });
    peer.driver.iterate();
    expect(peer.replies).toMatchObject([{ kind: "refused", firstId: 3, count: 1, error: { code: "ERR_ABORTED" } }]);
    peer.replies.length = 0;
    peer.acknowledge("b");
    peer.driver.iterate();
    const [reply] = peer.replies;
    if (reply?.kind !== "answers") throw new Error("no answers");
    expect(reply.firstId).toBe(1);
    expect(decodeResults(reply.answers)).toMatchObject([
      { result: [] },
      { threw: { message: "nonsense" } },
      { result: undefined },
    ]);
  });

  it("answers queries for a few milliseconds per iteration, and is busy until all have their answers", () => {
    const asked: unknown[] = [];
    const slow = Object.assign(new Recorder(), {
      query(query: unknown): readonly string[] {
        peer.time.now += 2;
        asked.push(query);
        return [];
      },
    });
    const peer = onePeer(slow, ["a", "b", "c"]);
    peer.driver.request(CLIENT, query(1, ["1", "2", "3", "4"], { consistency: "local" }));
    peer.driver.request(CLIENT, query(5, ["5", "6", "7"], { consistency: "local" }));
    peer.driver.iterate();
    expect(asked).toEqual(["1", "2", "3"]);
    expect(peer.driver.isBusy).toBe(true);
    // New queries come last, and cancelled ones are skipped.
    peer.driver.request(CLIENT, query(8, ["8"], { consistency: "local" }));
    peer.driver.request(CLIENT, { kind: "cancel", ids: [1, 4, 5, 6] });
    for (let turn = 0; turn < 3; turn++) peer.driver.iterate();
    expect(asked).toEqual(["1", "2", "3", "7", "8"]);
    expect(peer.driver.isBusy).toBe(false);
    const answered = peer.replies.flatMap((reply) =>
      reply.kind === "answers" ? decodeResults(reply.answers).map((_, at) => reply.firstId + at) : [],
    );
    const refused = peer.replies.flatMap((reply) => (reply.kind === "refused" ? [reply.firstId] : []));
    expect([answered, refused]).toEqual([
      [1, 2, 3, 5, 6, 7, 8],
      [4, 5, 6],
    ]);
  });

  it("prepares a query step by step, and answers others meanwhile", () => {
    const done: string[] = [];
    const preparing = Object.assign(new Recorder(), {
      *prepare(name: string) {
        for (let step = 1; step <= 4; step++) {
          if (name === "bad" && step === 2) throw new Error("cannot be prepared");
          peer.time.now += 1;
          done.push(`${name} ${step}`);
          yield;
        }
      },
      prepareQuery(query: string): Iterator<void> | undefined {
        if (query === "nonsense") throw new Error("not even a query");
        return query.startsWith("plain") ? undefined : this.prepare(query);
      },
      query(query: string): readonly string[] {
        done.push(query);
        return [];
      },
    });
    const peer = onePeer(preparing as Recorder, ["a", "b", "c"]);
    peer.driver.request(CLIENT, query(1, ["plain 1", "slow", "plain 2", "bad", "nonsense"], { consistency: "local" }));
    peer.driver.iterate();
    expect(done).toEqual(["plain 1", "plain 2", "nonsense"]);
    expect(peer.driver.isBusy).toBe(true);
    done.length = 0;
    peer.driver.request(CLIENT, query(6, ["plain 3", "gone"], { consistency: "local" }));
    peer.driver.iterate();
    expect(done).toEqual(["slow 1", "slow 2", "slow 3", "plain 3"]);
    done.length = 0;
    peer.driver.request(CLIENT, { kind: "cancel", ids: [7] });
    while (peer.driver.isBusy) peer.driver.iterate();
    expect(done).toEqual(["slow 4", "bad 1", "gone 1", "slow", "bad", "gone 2", "gone 3", "gone 4"]);
    const ids = peer.replies.flatMap((reply) =>
      reply.kind === "answers" ? decodeResults(reply.answers).map((_, at) => reply.firstId + at) : [],
    );
    expect(ids).toEqual([1, 3, 5, 6, 2, 4, 7]);
  });

  it("drops the queries of one message when all of them are cancelled", () => {
    const peer = setUp(["a", "b", "c"], undefined, 0, 10);
    peer.driver.request(CLIENT, query(1, ["all", "all"], { consistency: "local", minIndex: 99 }));
    peer.driver.request(CLIENT, query(3, ["all"], { consistency: "local", minIndex: 99 }));
    for (const ids of [[2], [1]]) peer.driver.request(CLIENT, { kind: "cancel", ids });
    peer.driver.request(CLIENT, query(4, ["all"], { consistency: "local", minIndex: 99 }));
    peer.driver.iterate();
    expect(peer.replies.filter(({ kind }) => kind === "refused")).toMatchObject([
      { kind: "refused", firstId: 3, error: { code: "ERR_OVERLOADED" } },
      { kind: "refused", firstId: 2, error: { code: "ERR_ABORTED" } },
      { kind: "refused", firstId: 1, error: { code: "ERR_ABORTED" } },
    ]);
  });

  it("sends to no particular incarnation of a peer that is known to be dead", () => {
    const peer = setUp(["a", "b", "c"]);
    peer.elect();
    peer.driver.deliver({ kind: "down", peer: "b", incarnation: 1 });
    peer.packets.length = 0;
    peer.time.now += 50;
    peer.driver.iterate();
    expect(peer.packets.map(({ to, toIncarnation }) => [to, toIncarnation])).toEqual([
      ["b", 0],
      ["c", 0],
    ]);
  });

  it("stops when a write fails, and sends nothing that depends on it", () => {
    const disk = new MemoryDisk();
    const peer = setUp(["a", "b", "c"], disk);
    disk.failNext(new Error("no space"));
    peer.deliver("b", { type: "RequestVote", term: 3, lastLogIndex: 9, lastLogTerm: 2 });
    expect(() => peer.driver.iterate()).toThrow(expect.objectContaining({ code: "ERR_STORAGE_FAILED" }));
    expect(peer.journal).not.toContain("RequestVoteReply to b");
  });
});

describe("snapshots", () => {
  /** A cluster of one peer that has applied these commands, each in a separate iteration. */
  function applying(commands: readonly string[], snapshotEvery: number, disk = new MemoryDisk()) {
    const peer = setUp(["a"], disk, snapshotEvery);
    peer.driver.iterate();
    commands.forEach((command, at) => {
      peer.driver.request(CLIENT, propose(at + 1, command));
      peer.driver.iterate();
    });
    while (peer.driver.wakeAt <= peer.time.now) peer.driver.iterate();
    return peer;
  }

  it("leave unused records to the next save, and to a write of their own if none comes soon", () => {
    const disk = new MemoryDisk();
    const peer = applying(["a", "b", "c", "d"], 3, disk);
    const unused = () => disk.keysFrom("log", 0).filter((key) => key < peer.driver.raft.log.firstIndex);
    peer.driver.iterate();
    expect(unused()).not.toEqual([]);
    peer.time.now = peer.driver.wakeAt;
    peer.driver.iterate();
    expect(unused()).toEqual([]);
  });

  it("are taken every so many entries, and compact the log", () => {
    const peer = applying(["a", "b", "c", "d"], 3);
    // Entry 1 is the configuration and entry 2 the no-op.
    expect(peer.journal.filter((step) => step.includes("snapshot"))).toEqual([
      "took a snapshot of 3",
      "took a snapshot of 6",
    ]);
    expect(peer.driver.raft.log.firstIndex).toBe(7);
  });

  it.each([
    { peers: ["a", "b"], at: 6 },
    { peers: ["b", "a"], at: 3 },
  ])("are staggered: of $peers, a takes its first of entry $at", ({ peers, at }) => {
    const peer = setUp(peers, new MemoryDisk(), 6);
    peer.elect();
    for (let command = 1; command <= 6; command++) {
      peer.driver.request(CLIENT, propose(command, "x"));
      peer.driver.iterate();
      peer.acknowledge("b");
      peer.driver.iterate();
      peer.driver.iterate();
    }
    expect(peer.journal.find((step) => step.startsWith("took"))).toBe(`took a snapshot of ${at}`);
  });

  it("are taken sooner when the commands have many steps, each of which counts as a call of its own", () => {
    const peer = setUp(["a"], new MemoryDisk(), 30);
    const apply = peer.machine.apply.bind(peer.machine);
    peer.machine.apply = (command) => {
      for (let step = 1; step <= 10; step++) beginStep();
      return apply(command);
    };
    peer.driver.iterate();
    const called = peer.calls.length;
    for (let id = 1; id <= 7; id++) {
      peer.driver.request(CLIENT, propose(id, "x"));
      peer.driver.iterate();
    }
    while (peer.driver.wakeAt <= peer.time.now) peer.driver.iterate();
    expect(peer.journal.filter((step) => step.startsWith("took"))).toEqual([
      "took a snapshot of 5",
      "took a snapshot of 9",
    ]);
    expect(peer.calls.slice(called).filter((call) => call === "apply 3")).toHaveLength(11);
  });

  it("restore the state machine after a restart, followed by the log entries after them", () => {
    const disk = new MemoryDisk();
    applying(["a", "b", "c", "d", "e"], 3, disk);
    const after = setUp(["a"], disk, 3);
    expect(after.machine.commands).toEqual(["a", "b", "c", "d"]);
    after.driver.iterate();
    expect(after.machine.commands).toEqual(["a", "b", "c", "d", "e"]);
  });

  it("are taken on request, unless nothing was applied since the last one", () => {
    const peer = applying(["a"], 0);
    const answers = peer.requestSnapshot();
    expect(answers).toEqual([]);
    while (peer.driver.isBusy || peer.driver.raft.snapshot === undefined) peer.driver.iterate();
    expect(peer.driver.raft.snapshot).toMatchObject({ index: 3, chunks: 1 });
    expect(answers).toEqual([{ index: 3, snapshotIndex: 3 }]);
    expect(peer.requestSnapshot()).toEqual(answers);
  });

  it("answer a request only if they cover all that was applied before it", () => {
    const peer = applying(["x".repeat(300_000)], 0);
    const first = peer.requestSnapshot();
    peer.driver.iterate();
    peer.driver.request(CLIENT, propose(2, "y"));
    peer.driver.iterate();
    expect([peer.driver.raft.snapshot, peer.driver.lastApplied]).toEqual([undefined, 4]);
    const second = peer.requestSnapshot();
    for (let turn = 0; turn < 20; turn++) peer.driver.iterate();
    expect([first, second]).toEqual([[{ index: 3, snapshotIndex: 3 }], [{ index: 4, snapshotIndex: 4 }]]);
  });

  it.each([
    { isAwaited: true, hasCommand: false, chunks: 3 },
    { isAwaited: true, hasCommand: true, chunks: 1 },
    { isAwaited: false, hasCommand: false, chunks: 1 },
  ])("share a save only for a waiting caller, until a command arrives: %o", ({ isAwaited, hasCommand, chunks }) => {
    const peer = applying(["x".repeat(300_000)], 0);
    if (isAwaited) peer.requestSnapshot();
    else peer.driver.requestSnapshot();
    peer.driver.iterate();
    if (hasCommand) peer.driver.request(CLIENT, propose(2, "y"));
    peer.driver.iterate();
    expect(peer.saves.at(-1)?.chunks).toHaveLength(chunks);
  });

  it.each([
    { queryAt: "before", chunks: 3 },
    { queryAt: "during", chunks: 1 },
  ])("keep their saves short once a query has arrived: %o", ({ queryAt, chunks }) => {
    const peer = applying(["x".repeat(300_000)], 0);
    const ask = () => peer.driver.request(CLIENT, query(2, ["all"], { consistency: "local" }));
    if (queryAt === "before") ask();
    peer.requestSnapshot();
    peer.driver.iterate();
    if (queryAt === "during") ask();
    peer.driver.iterate();
    expect(peer.saves.at(-1)?.chunks).toHaveLength(chunks);
  });

  it("fail a request if the machine throws", () => {
    const peer = applying(["no snapshots"], 0);
    const answers = peer.requestSnapshot();
    for (let turn = 0; turn < 5; turn++) peer.driver.iterate();
    expect(answers).toMatchObject([{ code: "ERR_MACHINE_THREW" }]);
  });

  it("are not taken twice of the same entry if one is requested while it is being taken", () => {
    const peer = applying(["a", "b"], 0);
    peer.driver.requestSnapshot();
    peer.driver.iterate();
    expect(peer.driver.raft.snapshot).toBeUndefined();
    const answers = peer.requestSnapshot();
    for (let turn = 0; turn < 5; turn++) peer.driver.iterate();
    expect(answers).toMatchObject([{ index: 4 }]);
    expect(peer.journal.filter((step) => step.includes("snapshot"))).toEqual(["took a snapshot of 4"]);
  });

  it("are taken later if the leader's snapshot, which replaced a requested one, never became complete", () => {
    const peer = setUp(["a", "b", "c"]);
    peer.elect();
    peer.driver.request(CLIENT, propose(1, "x".repeat(300_000)));
    peer.driver.iterate();
    peer.acknowledge("b");
    peer.driver.iterate();
    const { lastApplied, raft } = peer.driver;
    const { currentTerm: term, log } = raft;
    const answers = peer.requestSnapshot();
    // The snapshot starts. A command arrives, so only the first of its three chunks is staged.
    peer.driver.iterate();
    peer.driver.request(CLIENT, propose(2, "y"));
    peer.driver.iterate();
    expect(peer.saves.at(-1)?.chunks).toHaveLength(1);
    const info = {
      index: 9,
      term,
      time: 1,
      version: 0,
      chunks: 3,
      bytes: 300,
      configuration: { voters: ["a", "b", "c"] },
    };
    const chunk = { lastIncludedIndex: 9, lastIncludedTerm: term, chunk: 0, info, data: new Uint8Array(100) };
    peer.deliver("b", { type: "InstallSnapshot", term: term + 1, round: 1, ...chunk });
    for (let turn = 0; turn < 9; turn++) peer.driver.iterate();
    expect(peer.driver.raft.snapshot).toBeUndefined();
    const heartbeat = { leaderCommit: lastApplied, round: 1, isQuiet: false, batches: [] };
    const before = { prevLogIndex: log.lastIndex, prevLogTerm: term };
    peer.deliver("c", { type: "AppendEntries", term: term + 2, ...before, ...heartbeat });
    for (let turn = 0; turn < 9; turn++) peer.driver.iterate();
    expect(peer.driver.raft.snapshot?.index).toBe(lastApplied);
    expect(answers).toMatchObject([{ index: lastApplied }]);
  });

  it("are reported if the machine throws, and the log is kept", () => {
    const peer = applying(["no snapshots", "b", "c", "d"], 3);
    expect(peer.journal).toContain("cannot snapshot the state after entry 3: not now");
    expect(peer.driver.raft.snapshot).toBeUndefined();
    expect(peer.driver.raft.log.firstIndex).toBe(1);
  });

  it("from the leader replace the state, and the outcome of earlier commands to this peer is unknown", () => {
    const peer = setUp(["a", "b", "c"]);
    peer.elect();
    peer.driver.request(CLIENT, propose(1, "lost"));
    peer.driver.iterate();
    peer.replies.length = 0;
    const data = Buffer.concat([...joinContent(new Sessions().freeze(), [new TextEncoder().encode('["x","y"]')])]);
    const info = {
      index: 9,
      term: 4,
      time: 1,
      version: 0,
      chunks: 1,
      bytes: data.byteLength,
      configuration: { voters: ["a", "b", "c"] },
    };
    const last = { lastIncludedIndex: 9, lastIncludedTerm: 4 };
    peer.deliver("b", { type: "InstallSnapshot", term: 5, round: 1, ...last, chunk: 0, info, data });
    peer.driver.iterate();
    expect(peer.machine.commands).toEqual(["x", "y"]);
    expect(peer.journal).toContain("installed a snapshot of 9");
    expect(peer.replies).toContainEqual(
      expect.objectContaining({ kind: "refused", error: expect.objectContaining({ code: "ERR_UNKNOWN_OUTCOME" }) }),
    );
  });

  it("let the packets they came in be freed, except those that also hold log entries", () => {
    const peer = setUp(["a", "b", "c"]);
    // The peer applies the first entry, which every log has, and frees its buffer a turn later.
    for (let turn = 0; turn < 2; turn++) peer.driver.iterate();
    peer.released.length = 0;
    const data = new Uint8Array(100);
    const info = {
      index: 9,
      term: 4,
      time: 1,
      version: 0,
      chunks: 3,
      bytes: 300,
      configuration: { voters: ["a", "b", "c"] },
    };
    const chunk = { type: "InstallSnapshot", term: 5, round: 1, lastIncludedIndex: 9, lastIncludedTerm: 4 } as const;
    peer.deliver("b", { ...chunk, chunk: 0, info, data });
    expect(peer.released).toEqual([]);
    peer.driver.iterate();
    expect(peer.released).toHaveLength(1);
    const entry = stampBatch(packEntries(EntryKind.command, [pack("x")]), { firstIndex: 2, term: 5, time: 1 });
    const leading = { term: 5, prevLogIndex: 1, prevLogTerm: 0, leaderCommit: 1, round: 1, isQuiet: false };
    peer.deliver(
      "b",
      { type: "AppendEntries", ...leading, batches: [entry] },
      { ...chunk, chunk: 1, info: undefined, data },
    );
    peer.driver.iterate();
    expect(peer.saves.at(-1)).toMatchObject({ batches: [{ firstIndex: 2 }], chunks: [{ number: 1 }] });
    expect(peer.released).toHaveLength(1);
  });

  it("of a newer version of the state machine are refused", () => {
    const disk = new MemoryDisk();
    const peer = onePeer(Object.assign(new Recorder(), { version: 2 }), ["a"], disk, 0);
    peer.driver.iterate();
    peer.driver.request(CLIENT, propose(1, "x"));
    peer.driver.iterate();
    peer.driver.requestSnapshot();
    while (peer.driver.isBusy || peer.driver.raft.snapshot === undefined) peer.driver.iterate();
    expect(() => setUp(["a"], disk)).toThrow(expect.objectContaining({ code: "ERR_MACHINE_MODULE" }));
  });
});

describe("a cluster of one", () => {
  it("elects itself at once, and applies commands as soon as they are written", () => {
    const peer = setUp(["a"]);
    peer.driver.iterate();
    expect(peer.driver.raft.role).toBe("leader");
    peer.driver.request(CLIENT, propose(1, "x"));
    peer.driver.iterate();
    expect(peer.machine.commands).toEqual(["x"]);
  });

  it("applies its log again after a restart", () => {
    const disk = new MemoryDisk();
    const before = setUp(["a"], disk);
    before.driver.iterate();
    before.driver.request(CLIENT, propose(1, "x", "y"));
    before.driver.iterate();
    const after = setUp(["a"], disk);
    after.driver.iterate();
    expect(after.machine.commands).toEqual(["x", "y"]);
  });

  it("reads a long log once, in parts, however little an iteration has time to apply", () => {
    const disk = new MemoryDisk();
    const before = setUp(["a"], disk);
    for (let id = 1; id <= 2_000; id++) {
      before.driver.request(CLIENT, propose(id, "x"));
      before.driver.iterate();
    }
    const { driver, machine, reads, time } = setUp(["a"], disk);
    takesLong(machine, time);
    for (let turns = 1; turns <= 10; turns++) driver.iterate();
    // The log is read twice: before this peer led, only one entry of the first read was committed.
    expect(reads.reduce((sum, bytes) => sum + bytes, 0)).toBeLessThan(140_000);
    expect(machine.commands.length).toBeGreaterThan(5);
  });

  it("applies fewer commands per iteration when they take long, since other peers wait for it", () => {
    const disk = new MemoryDisk();
    const before = setUp(["a"], disk);
    before.driver.iterate();
    before.driver.request(CLIENT, propose(1, ...Array.from({ length: 500 }, () => "x")));
    before.driver.iterate();
    const { driver, machine, time } = setUp(["a"], disk);
    takesLong(machine, time);
    for (let turns = 1; turns <= 10; turns++) driver.iterate();
    const { length } = machine.commands;
    driver.iterate();
    expect(machine.commands).toHaveLength(length + 1);
  });

  it("does not read a batch again in each iteration that applies a part of it", () => {
    const disk = new MemoryDisk();
    const before = setUp(["a"], disk);
    before.driver.iterate();
    const commands = Array.from({ length: 2_000 }, (_, index) => `command ${index} ${".".repeat(100)}`);
    before.driver.request(CLIENT, propose(1, ...commands));
    before.driver.iterate();
    const { driver, machine, reads, time } = setUp(["a"], disk);
    takesLong(machine, time);
    for (let turns = 0; turns < commands.length; turns++) driver.iterate();
    expect(machine.commands).toEqual(commands);
    expect(reads.length).toBeLessThan(3);
  });
});

/** Makes each command take longer to apply than an iteration should last. */
function takesLong(machine: Recorder, time: { now: number }): void {
  const apply = machine.apply.bind(machine);
  machine.apply = (command) => {
    time.now += 25;
    return apply(command);
  };
}
