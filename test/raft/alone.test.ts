import { describe, expect, inject, it } from "vitest";
import { Peer as Driver } from "../../examples/raft-driver.ts";
import { EMPTY_SAVE } from "../../src/raft/effects.ts";
import { batchPosition, markExclusive, stampPosition } from "../../src/raft/entry.ts";
import { hashSeed, Raft, type RaftOptions, seededRandom } from "../../src/raft/index.ts";
import { resolveOptions } from "../../src/raft/options.ts";
import { MemoryDisk, MemoryStore } from "../../src/storage/index.ts";
import { Disk } from "./disk.ts";
import { batch } from "./entries.ts";
import { appendEntries, Peer } from "./harness.ts";

const VOTERS = ["a", "b", "c"];
const REQUIRED = { id: "a", heartbeatMs: 10, electionMs: [50, 100], random: () => 0 } satisfies RaftOptions;

function openStore(disk = new MemoryDisk(), peer = "a", born = false): MemoryStore {
  const identity = { cluster: "c", peer, store: peer };
  return MemoryStore.open({ disk, identity, configuration: { voters: VOTERS }, born });
}

describe("a received batch", () => {
  function receive(received: ReturnType<typeof batch>) {
    const store = openStore();
    const raft = new Raft(REQUIRED, store.state, store, 0);
    raft.step("b", 1, appendEntries({ batches: [received] }), 0);
    const save = raft.effects()?.save ?? EMPTY_SAVE;
    store.save(save);
    expect(store.read(2, 1).map(batchPosition)).toEqual([store.state.endPosition]);
    return save.batches[0];
  }

  it.each([openStore().state.endPosition, 5_000])("at position %i is changed by neither step nor save", (position) => {
    const shared = batch(2, 1, "x");
    stampPosition(shared, position);
    const before = shared.bytes.slice();
    receive(shared);
    expect(shared.bytes).toEqual(before);
  });

  it("is not copied if it is exclusive", () => {
    const own = markExclusive(batch(2, 1, "x"));
    expect(receive(own)).toBe(own);
    expect(own.bytes.subarray(0, 4)).not.toEqual(new Uint8Array(4));
  });
});

describe("a restarted follower", () => {
  function read(stored: { incarnation?: undefined }, options: { incarnation?: number }) {
    const disk = new MemoryDisk();
    openStore(disk);
    const store = openStore(disk);
    const raft = new Raft({ ...REQUIRED, ...options }, { ...store.state, ...stored }, store, 0);
    raft.step("b", 1, appendEntries(), 0);
    raft.read(7);
    const effects = raft.effects();
    const tokens = effects?.after.flatMap(({ message }) => (message.type === "ReadIndex" ? [message.token] : []));
    return { tokens, refused: effects?.refusedReads };
  }

  it("takes its incarnation from the store, unless it is given", () => {
    expect(read({}, {})).toEqual({ tokens: [2 * 2 ** 32], refused: [] });
    expect(read({}, { incarnation: 5 })).toEqual({ tokens: [5 * 2 ** 32], refused: [] });
  });

  it("refuses reads without one", () => {
    expect(read({ incarnation: undefined }, {})).toEqual({ tokens: [], refused: [7] });
  });
});

it("options that are missing or undefined get their defaults", () => {
  const resolved = resolveOptions({ ...REQUIRED, cacheBytes: undefined, snapshotTail: 0 }, undefined);
  expect(resolved).toMatchObject({ cacheBytes: 16 << 20, commitNewsMs: 1, snapshotTail: 0, snapshotTailMax: 10_000 });
});

it("a lease longer than the minimum election timeout is refused", () => {
  const store = openStore();
  const start = (leaseMs: number) => new Raft({ ...REQUIRED, leaseMs }, store.state, store, 0);
  expect(() => start(50)).not.toThrow();
  expect(() => start(51)).toThrow(/leaseMs: expected at most .* 50, got 51/);
});

it("a second snapshot at one index is ignored", () => {
  const peer = new Peer("a", new Disk(["a"]));
  peer.wake();
  peer.propose("x");
  peer.takeSnapshot();
  const { snapshot } = peer.raft;
  if (snapshot === undefined) throw new Error("no snapshot");
  peer.raft.stageChunk(0, Uint8Array.of(1));
  peer.raft.completeSnapshot({ ...snapshot, chunks: 1, bytes: 1 }, peer.now);
  peer.settle();
  expect(peer.raft.snapshot).toBe(snapshot);
  peer.propose("y");
  peer.takeSnapshot();
  peer.restart();
  expect(peer.machine.applied).toBe(snapshot.index + 1);
});

/** Four of the example's drivers on a network that loses, repeats and reorders packets while `isFaulty`. */
class Drivers {
  readonly peers = new Map<string, Driver>();
  readonly #disks = new Map<string, MemoryDisk>();
  readonly #random: () => number;
  #packets: { to: string; packet: Uint8Array; at: number }[] = [];
  now = 0;
  isFaulty = true;
  /** The peer that receives nothing. */
  deaf: string | undefined;

  constructor(random: () => number) {
    this.#random = random;
    for (const id of [...VOTERS, "d"]) this.start(id);
  }

  start(id: string): void {
    void this.peers.get(id)?.stop();
    const disk = this.#disks.get(id) ?? new MemoryDisk();
    const store = openStore(disk, id, this.#disks.has(id));
    this.#disks.set(id, disk);
    const send = (to: string, packet: Uint8Array) => this.#send(to, packet);
    this.peers.set(id, new Driver(id, store, { now: () => this.now, random: this.#random, send }));
  }

  async tick(): Promise<void> {
    this.now++;
    const due = this.#packets.filter(({ at }) => at <= this.now);
    this.#packets = this.#packets.filter(({ at }) => at > this.now);
    for (const { to, packet } of due) if (to !== this.deaf) this.peers.get(to)?.receive(Buffer.from(packet));
    for (const peer of this.peers.values()) peer.tick();
    // Lets the callers' promises settle.
    await Promise.resolve();
  }

  #send(to: string, packet: Uint8Array): void {
    const draw = this.isFaulty ? this.#random() : 0.5;
    for (let copies = draw < 0.1 ? 0 : draw > 0.9 ? 2 : 1; copies > 0; copies--) {
      const maxDelayMs = this.isFaulty && this.#random() < 0.03 ? 200 : 4;
      this.#packets.push({ to, packet, at: this.now + this.#random() * maxDelayMs });
    }
  }
}

it.each([1, 2, 3])("the guide's driver survives loss, duplication and restarts, run %i", async (run) => {
  const random = seededRandom(hashSeed(String(inject("seed")), String(run)));
  const pick = <T>(items: readonly T[]) => items[Math.floor(random() * items.length)] as T;
  const cluster = new Drivers(random);
  const acknowledged: string[] = [];
  const refused: string[] = [];
  const reads: { lines: string[]; mustHave: string | undefined }[] = [];
  const ignore = () => {};
  const work = () => {
    const peer = pick([...cluster.peers.values()]);
    const line = `line ${cluster.now}`;
    for (const type of ["add", "promote"] as const) peer.changeMembership({ type, peer: "d" }).catch(ignore);
    peer.append(line).then(
      () => acknowledged.push(line),
      (error: Error) => error.message.startsWith("refused") && refused.push(line),
    );
    const mustHave = acknowledged.at(-1);
    peer.read().then((lines) => reads.push({ lines, mustHave }), ignore);
  };
  while (cluster.now < 2_000) {
    if (cluster.now % 3 === 0) work();
    if (cluster.now % 170 === 0) cluster.start(pick([...cluster.peers.keys()]));
    if (cluster.now % 500 === 0) cluster.deaf = pick([...cluster.peers.keys(), undefined]);
    await cluster.tick();
  }
  cluster.isFaulty = false;
  cluster.deaf = undefined;
  for (let ms = 0; ms < 1_200; ms++) {
    if (ms < 1_000 && ms % 3 === 0) work();
    await cluster.tick();
  }

  const reading = Promise.all([...cluster.peers.values()].map((peer) => peer.read()));
  for (let ms = 0; ms < 100; ms++) await cluster.tick();
  const [all = [], ...others] = await reading;
  expect(others).toEqual([all, all, all]);
  expect(new Set(all).size).toBe(all.length);
  expect(acknowledged.filter((line) => !all.includes(line))).toEqual([]);
  expect(refused.filter((line) => all.includes(line))).toEqual([]);
  expect(reads.length).toBeGreaterThan(50);
  expect(reads.filter(({ lines }) => lines.some((line, at) => line !== all[at]))).toEqual([]);
  expect(reads.filter(({ lines, mustHave }) => mustHave !== undefined && !lines.includes(mustHave))).toEqual([]);
  for (const { raft } of cluster.peers.values()) {
    expect(raft.committedConfiguration.voters).toContain("d");
    expect(raft.log.firstIndex).toBeGreaterThan(1);
  }
});

it.each([{ id: undefined }, { heartbeatMs: undefined }, { electionMs: 50 }, { electionMs: [9, 5] }, { random: 1 }])(
  "the option %j is refused by name",
  (wrong) => {
    const options = { ...REQUIRED, ...wrong } as unknown as RaftOptions;
    expect(() => resolveOptions(options, 1)).toThrow(`Raft: ${Object.keys(wrong)[0]}: expected`);
  },
);

it.each([
  { type: "promot", peer: "b" },
  { type: "add", id: "d" },
])("the change %j is refused", (change) => {
  const store = openStore();
  const raft = new Raft(REQUIRED, store.state, store, 0);
  expect(() => raft.changeMembership(change as never, 0, 0)).toThrow(JSON.stringify(change));
});
