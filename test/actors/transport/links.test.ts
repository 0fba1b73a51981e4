import { MessageChannel } from "node:worker_threads";
import { expect, it, onTestFinished } from "vitest";
import { FaultTable } from "../../../src/actors/transport/faults.ts";
import { deliverySources, Inbox, IncomingRings, messagesOf } from "../../../src/actors/transport/inbox.ts";
import { createLinks, LinkTable } from "../../../src/actors/transport/link-memory.ts";
import { Network } from "../../../src/actors/transport/network.ts";
import { ThreadLinks } from "../../../src/actors/transport/outbox.ts";
import { firstRoster, type Roster } from "../../../src/actors/transport/roster.ts";
import { type Bundle, type Delivery, decodeFrames, type Packet, packetOf } from "../../../src/actors/transport/wire.ts";
import type { Message } from "../../../src/raft/message.ts";

const PEERS = ["a", "b", "c"];

/** Peers a and b in their first incarnation, and the network of the supervisor's thread. */
function setUp() {
  const memory = createLinks(PEERS.length);
  const faults = new FaultTable(PEERS);
  const direct = new LinkTable(memory, firstRoster(PEERS));
  const network = new Network({
    peers: PEERS,
    faults,
    seed: 1,
    schedule: () => () => {},
    direct,
    deliver: () => {},
  });
  const wakeups = new Int32Array(new SharedArrayBuffer(12));
  const clock = { now: 1_000 };
  const start = (id: string, incarnation: number, roster = firstRoster(PEERS)) => {
    network.up(id, incarnation);
    const { port1: port, port2: supervisor } = new MessageChannel();
    onTestFinished(() => port.close());
    const endpoint = { memory, roster, id, incarnation, port };
    const links = new ThreadLinks({ ...endpoint, wakeups, now: () => clock.now });
    const rings = new IncomingRings(endpoint);
    const deliveries: Delivery[] = [];
    const inbox = new Inbox(deliverySources(port, rings, (delivery) => deliveries.push(delivery)));
    return {
      supervisor,
      send: (bundles: readonly Bundle[]) => links.send(bundles),
      /** The packets that the peer has just sent through the supervisor's thread. */
      relayed: () => (messagesOf(supervisor)() ?? []) as Packet[],
      setRoster(next: Roster) {
        links.setRoster(next, memory);
        rings.setRoster(next, memory);
      },
      drain() {
        inbox.drain();
        return deliveries.splice(0);
      },
    };
  };
  const change = (edit: (faults: FaultTable) => void) => {
    edit(faults);
    network.updateLinks();
  };
  const replace = (old: string, id: string): Roster => {
    const roster = firstRoster(PEERS).map((slot) => (slot.id === old ? { ...slot, id, serial: 4 } : slot));
    network.remove(old);
    direct.setRoster(roster);
    network.add(id);
    return roster;
  };
  return { network, replace, clock, change, wakeups, start, a: start("a", 1), b: start("b", 1) };
}

function bundle(from: string, to: string, term: number, more: Partial<Bundle> = {}): Bundle {
  const messages: Message[] = [{ type: "RequestVote", term, lastLogIndex: 0, lastLogTerm: 0 }];
  return { from, to, fromIncarnation: 1, toIncarnation: 0, isQuiet: false, messages, ...more };
}

/** The senders and terms of all messages in a peer's inbox. */
function received(peer: { drain(): Delivery[] }): string[] {
  const all: string[] = [];
  for (const next of peer.drain()) {
    if (next.kind !== "packet") throw new Error(`a ${next.kind} on a direct link`);
    for (const { term } of decodeFrames(next.bytes)) all.push(`${next.from}${next.fromIncarnation} ${term}`);
  }
  return all;
}

it("delivers packets to a running peer, and wakes it unless they are quiet", () => {
  const { a, b, wakeups } = setUp();
  a.send([bundle("a", "b", 1), bundle("a", "b", 2)]);
  expect([...wakeups]).toEqual([0, 2, 0]);
  a.send([bundle("a", "b", 3, { isQuiet: true })]);
  expect([...wakeups]).toEqual([0, 2, 0]);
  expect(received(b)).toEqual(["a1 1", "a1 2", "a1 3"]);
  expect(a.relayed()).toEqual([]);
});

it("gives a new peer none of the packets from and to the one whose ring buffers it has got", () => {
  const { a, b, network, replace, start } = setUp();
  a.send([bundle("a", "b", 1)]);
  b.send([bundle("b", "a", 2)]);
  const roster = replace("b", "d");
  // Both have incarnation 1, and a has not heard of the change yet.
  const d = start("d", 1, roster);
  a.send([bundle("a", "b", 3)]);
  d.send([bundle("d", "a", 4)]);
  a.setRoster(roster);
  a.send([bundle("a", "d", 5)]);
  expect(received(d)).toEqual(["a1 5"]);
  expect(received(a)).toEqual(["d1 4"]);
  expect(() => network.send(packetOf(bundle("a", "b", 6)))).not.toThrow();
  expect(() => network.send(packetOf(bundle("b", "a", 7)))).not.toThrow();
});

it("relays a packet through the supervisor if its receiver is down or another incarnation, or it does not fit", () => {
  const { a, b } = setUp();
  const large: Message = {
    type: "InstallSnapshot",
    term: 1,
    round: 0,
    lastIncludedIndex: 1,
    lastIncludedTerm: 1,
    chunk: 0,
    info: undefined,
    data: new Uint8Array(3 << 20),
  };
  const all = [
    bundle("a", "c", 1),
    bundle("a", "b", 1, { toIncarnation: 7 }),
    bundle("a", "b", 1, { messages: [large] }),
  ];
  a.send([...all, bundle("a", "b", 2)]);
  // Lengths stand in for the bytes: a deep comparison of 3 MiB takes seconds.
  const summary = ({ bytes, ...fields }: Packet) => ({ ...fields, byteLength: bytes.byteLength });
  expect(a.relayed().map(summary)).toEqual(all.map(packetOf).map(summary));
  expect(received(b)).toEqual(["a1 2"]);
});

it("a link with a fault is closed, from the next packet on, until the fault is gone", () => {
  const { a, b, change } = setUp();
  const expectDirect = (isDirect: boolean) => {
    const sent = [bundle("a", "b", 1)];
    a.send(sent);
    expect(received(b)).toEqual(isDirect ? ["a1 1"] : []);
    expect(a.relayed()).toEqual(isDirect ? [] : sent.map(packetOf));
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

it("drops packets from and to an incarnation that has died", () => {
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

it("delivers a death notification before packets that are already in a ring buffer", () => {
  const { a, b } = setUp();
  a.send([bundle("a", "b", 1)]);
  b.supervisor.postMessage({ kind: "down", peer: "c", incarnation: 1 } satisfies Delivery);
  expect(b.drain().map(({ kind }) => kind)).toEqual(["down", "packet"]);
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

it("stamps a quiet packet, so that the election timer restarts at its arrival and not when it is read (§5.2)", () => {
  const { a, b, clock } = setUp();
  a.send([bundle("a", "b", 1), bundle("a", "b", 1, { isQuiet: true })]);
  const sentAt = clock.now;
  clock.now += 20;
  expect(b.drain()).toMatchObject([{ arrivedAt: undefined }, { arrivedAt: sentAt }]);
});
