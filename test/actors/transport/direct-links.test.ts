import { describe, expect, it } from "vitest";
import { DirectLinks } from "../../../src/actors/transport/direct-links.ts";
import { FaultTable } from "../../../src/actors/transport/faults.ts";
import { createLinks, LinkTable } from "../../../src/actors/transport/link-memory.ts";
import { Network } from "../../../src/actors/transport/network.ts";
import { type Bundle, decodeFrames, packetOf } from "../../../src/actors/transport/wire.ts";
import { EntryKind, packEntries, stampBatch } from "../../../src/raft/entry.ts";
import type { Message } from "../../../src/raft/message.ts";

const PEERS = ["a", "b", "c"];
const DOZE = { longestMs: 25, afterLastMs: 8 };

/** Peers whose first lives are up, and the network that the supervisor's thread has. */
function setUp() {
  const memory = createLinks(PEERS.length);
  const faults = new FaultTable(PEERS);
  const network = new Network({
    peers: PEERS,
    faults,
    seed: 1,
    schedule: () => () => {},
    direct: new LinkTable(memory, PEERS),
    deliver: () => {},
  });
  const wakeups = new Int32Array(new SharedArrayBuffer(12));
  const supervised: Bundle[] = [];
  const otherwise = { send: (bundles: readonly Bundle[]) => void supervised.push(...bundles) };
  const clock = { now: 1_000 };
  const start = (id: string, incarnation: number) => {
    network.up(id, incarnation);
    return new DirectLinks({
      memory,
      peers: PEERS,
      id,
      incarnation,
      wakeups,
      otherwise,
      doze: DOZE,
      now: () => clock.now,
    });
  };
  const change = (edit: (faults: FaultTable) => void) => {
    edit(faults);
    network.switchLinks();
  };
  return { network, clock, change, wakeups, supervised, start, a: start("a", 1), b: start("b", 1) };
}

function bundle(from: string, to: string, term: number, more: Partial<Bundle> = {}): Bundle {
  const messages: Message[] = [{ type: "RequestVote", term, lastLogIndex: 0, lastLogTerm: 0 }];
  return { from, to, fromIncarnation: 1, toIncarnation: 0, isQuiet: false, messages, ...more };
}

/** The senders and terms of all that waits for a peer. */
function received(links: DirectLinks): string[] {
  const all: string[] = [];
  for (let next = links.receive(); next !== undefined; next = links.receive()) {
    if (next.kind !== "packet") throw new Error(`a ${next.kind} on a direct link`);
    for (const { term } of decodeFrames(next.bytes)) all.push(`${next.from}${next.fromIncarnation} ${term}`);
  }
  return all;
}

it("brings packets to the peer that is up, and rings its bell unless they are quiet", () => {
  const { a, b, wakeups, supervised } = setUp();
  a.send([bundle("a", "b", 1), bundle("a", "b", 2)]);
  expect([...wakeups]).toEqual([0, 2, 0]);
  a.send([bundle("a", "b", 3, { isQuiet: true })]);
  expect([...wakeups]).toEqual([0, 2, 0]);
  expect(received(b)).toEqual(["a1 1", "a1 2", "a1 3"]);
  expect(supervised).toEqual([]);
});

it("leaves to the supervisor what is for a peer that is down, for another life, or has no room", () => {
  const { a, b, supervised } = setUp();
  const large: Message = {
    type: "InstallSnapshot",
    ...{ term: 1, round: 0, lastIncludedIndex: 1, lastIncludedTerm: 1, chunk: 0, info: undefined },
    data: new Uint8Array(3 << 20),
  };
  const all = [
    bundle("a", "c", 1),
    bundle("a", "b", 1, { toIncarnation: 7 }),
    bundle("a", "b", 1, { messages: [large] }),
  ];
  a.send([...all, bundle("a", "b", 2)]);
  expect(supervised).toEqual(all);
  expect(received(b)).toEqual(["a1 2"]);
});

it("a link with a fault is closed, from the next packet on, until the fault is gone", () => {
  const { a, b, change, supervised } = setUp();
  const expectDirect = (isDirect: boolean) => {
    const sent = [bundle("a", "b", 1)];
    a.send(sent);
    expect(received(b)).toEqual(isDirect ? ["a1 1"] : []);
    expect(supervised.splice(0)).toEqual(isDirect ? [] : sent);
  };
  expectDirect(true);
  for (const edit of [
    (faults: FaultTable) => faults.isolate("b"),
    (faults: FaultTable) => faults.partition(["a"]),
    (faults: FaultTable) => faults.link("a", "b", { drop: 0.1 }),
    (faults: FaultTable) => faults.all({ delayMs: [1, 2] }),
    (faults: FaultTable) => faults.labrpc({}),
  ]) {
    change(edit);
    expectDirect(false);
    change((faults) => {
      faults.heal();
      faults.labrpc(undefined);
    });
    expectDirect(true);
  }
  change((faults) => faults.link("b", "a", { blocked: true }));
  expectDirect(true);
});

it("what a dead peer has sent does not arrive after the news of its death, nor what was sent to one", () => {
  const { a, b, network, start } = setUp();
  a.send([bundle("a", "b", 1)]);
  b.send([bundle("b", "a", 1)]);
  network.down("a", 1);
  expect(received(b)).toEqual([]);
  const again = start("a", 2);
  expect(received(again)).toEqual([]);
  again.send([bundle("a", "b", 2, { fromIncarnation: 2 })]);
  b.send([bundle("b", "a", 2)]);
  expect(received(b)).toEqual(["a2 2"]);
  expect(received(again)).toEqual(["b1 2"]);
});

it("what goes directly is counted as if it went through the supervisor", () => {
  const { a, b, network, change } = setUp();
  const before = network.counters();
  expect(before).toMatchObject({ rpcs: 0, bytes: 0 });
  const send = () => {
    const request = bundle("a", "b", 1);
    const reply: Message = { type: "RequestVoteReply", term: 1, voteGranted: true };
    a.send([request]);
    b.send([bundle("b", "a", 1, { messages: [reply] })]);
  };
  send();
  const direct = network.counters();
  expect(direct).toMatchObject({ rpcs: 1, byType: { RequestVote: 1, RequestVoteReply: 1 } });
  expect(direct.byPeer).toMatchObject({ a: { rpcs: 1, received: 0 }, b: { rpcs: 0, received: 1 } });
  change((faults) => faults.all({ duplicate: 1e-9 }));
  network.send(packetOf(bundle("a", "b", 1)));
  expect(network.counters().bytes).toBe(direct.bytes + (direct.byPeer["a"]?.bytes ?? 0));
});

describe("a follower that commits do not wait for", () => {
  /** A leader `a` that has just woken `b` for the entries up to 10, of which 9 are committed. */
  function underLoad() {
    const peers = setUp();
    const { a, wakeups, clock } = peers;
    const wakes = (step: () => void) => {
      const before = wakeups[1];
      step();
      return wakeups[1] !== before;
    };
    /** Sends the entries after `prevLogIndex` up to `lastIndex`, some time later. @returns whether that wakes `b`. */
    const send = (
      afterMs: number,
      prevLogIndex: number,
      lastIndex: number,
      leaderCommit: number,
      { term = 1, bytes = 8 } = {},
    ) => {
      clock.now += afterMs;
      const entries = Array.from({ length: lastIndex - prevLogIndex }, () => new Uint8Array(bytes));
      const at = { firstIndex: prevLogIndex + 1, term, time: 0 };
      const batches = entries.length === 0 ? [] : [stampBatch(packEntries(EntryKind.command, entries), at)];
      const fields = { term, prevLogIndex, prevLogTerm: 1, leaderCommit, round: 1, isQuiet: false, batches };
      return wakes(() => a.send([bundle("a", "b", term, { messages: [{ type: "AppendEntries", ...fields }] })]));
    };
    expect(send(0, 0, 10, 9)).toBe(true);
    return { ...peers, send, wakes };
  }

  it("is woken once in a while as long as packets come, and then finds them all", () => {
    const { b, send } = underLoad();
    const woken = Array.from({ length: 10 }, (_, nth) => send(5, 10 * nth + 10, 10 * nth + 20, 10 * nth + 19));
    expect(woken).toEqual([false, false, false, false, true, false, false, false, false, true]);
    expect(received(b)).toHaveLength(11);
  });

  it("is woken when no further packet comes", () => {
    const { a, clock, send, wakes } = underLoad();
    expect(a.wakeDozing(clock.now)).toBe(Number.POSITIVE_INFINITY);
    expect(send(5, 10, 20, 19)).toBe(false);
    const due = clock.now + DOZE.afterLastMs;
    expect(wakes(() => expect(a.wakeDozing(due - 1)).toBe(due))).toBe(false);
    expect(wakes(() => expect(a.wakeDozing(due)).toBe(Number.POSITIVE_INFINITY))).toBe(true);
  });

  it.each([
    ["entries that a commit waits for", 10, 20, 10, {}],
    ["a heartbeat, which a read may wait for", 10, 10, 10, {}],
    ["entries with which it catches up", 10, 20, 500, {}],
    ["entries that are sent again", 5, 10, 9, {}],
    ["the entries of a new term", 10, 20, 19, { term: 2 }],
    ["a large packet", 10, 20, 19, { bytes: 60_000 }],
  ])("is woken at once for %s", (_, prevLogIndex, lastIndex, leaderCommit, more) => {
    expect(underLoad().send(5, prevLogIndex, lastIndex, leaderCommit, more)).toBe(true);
  });

  it("is woken at once while somebody waits for what it applies", () => {
    const { b, send } = underLoad();
    expect([b.setAwaited(true), b.setAwaited(true)]).toEqual([true, false]);
    expect(send(5, 10, 20, 19)).toBe(true);
    expect(b.setAwaited(false)).toBe(false);
    expect(send(5, 20, 30, 29)).toBe(false);
  });

  it("dozes again in its next life, if it was awaited when it died", () => {
    const { b, network, start, send } = underLoad();
    b.setAwaited(true);
    network.down("b", 1);
    start("b", 2).setAwaited(false);
    expect(send(5, 10, 20, 19)).toBe(false);
  });

  it("learns when a packet arrived, so that its election timer does not begin when it wakes up (§5.2)", () => {
    const { b, clock, send } = underLoad();
    send(5, 10, 20, 19);
    expect([b.receive(), b.receive()]).toMatchObject([{ arrivedAt: undefined }, { arrivedAt: clock.now }]);
  });
});
