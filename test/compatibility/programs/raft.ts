import assert from "node:assert/strict";
import {
  type Appended,
  bootstrapBatch,
  DEFAULT_LIMITS,
  type Effects,
  EntryKind,
  forEachEntry,
  hashSeed,
  InvariantError,
  type Message,
  type PeerId,
  packEntries,
  parseBatch,
  parseBatches,
  parseConfiguration,
  Raft,
  RaftError,
  type RaftOptions,
  type Save,
  type SnapshotInfo,
  seededRandom,
} from "flotilla/raft";
import { MemoryDisk, MemoryStore, type Store } from "flotilla/storage";

// The algorithm alone, driven by a program that brings the clock, the network and the disks.

const VOTERS = ["a", "b", "c"];

interface Server {
  readonly id: PeerId;
  readonly raft: Raft;
  readonly store: Store;
  /** The commands that it has applied. */
  readonly applied: string[];
  readonly reads: number[];
  readonly saves: Save[];
}

interface Sent {
  readonly from: PeerId;
  readonly to: PeerId;
  readonly message: Message;
}

let now = 0;
let wire: Sent[] = [];
const cut = new Set<PeerId>();

function start(id: PeerId): Server {
  const store: Store = MemoryStore.open({
    disk: new MemoryDisk(),
    identity: { cluster: "c", peer: id, store: id },
    configuration: { voters: VOTERS },
    born: false,
  });
  const options: RaftOptions = {
    ...DEFAULT_LIMITS,
    id,
    heartbeatMs: 10,
    electionMs: [50, 100],
    commitNewsMs: 1,
    snapshotTail: 0,
    snapshotTailMax: 0,
    leaseMs: 45,
    incarnation: store.state.incarnation,
    random: seededRandom(hashSeed("server", id)),
    coldStart: false,
    onEvicted: () => {},
  };
  const read = (from: number, maxBytes: number) => store.read(from, maxBytes);
  const readChunk = (index: number, chunk: number) => store.readChunk(index, chunk);
  const raft = new Raft(options, store.state, { read, readChunk }, now);
  return { id, raft, store, applied: [], reads: [], saves: [] };
}

/** Carries out all that a server wants, in its order. */
function carryOut(server: Server): void {
  const { id, raft, store, applied } = server;
  for (let effects = raft.effects(); effects !== undefined; effects = raft.effects()) {
    const { before, save, after, restore, reads, refusedReads }: Effects = effects;
    const send = (messages: Effects["before"]) => wire.push(...messages.map((one) => ({ from: id, ...one })));
    send(before);
    if (save !== undefined) {
      store.save(save);
      server.saves.push(save);
      raft.saved(now);
    }
    send(after);
    if (restore !== undefined) {
      const text = Buffer.concat([...store.readSnapshot()]).toString();
      applied.splice(0, applied.length, ...text.split(" "));
    }
    server.reads.push(...reads.map((read) => read.id));
    assert.deepEqual(refusedReads, []);
  }
  const from = Math.max(raft.log.firstIndex, (positions.get(id) ?? 0) + 1);
  if (from > raft.commitIndex) return;
  for (const batch of raft.log.read(from, raft.commitIndex)) {
    forEachEntry(batch, from, (index, kind, data) => {
      if (index <= raft.commitIndex && kind === EntryKind.command) applied.push(Buffer.from(data).toString());
    });
  }
  positions.set(id, raft.commitIndex);
}
const positions = new Map<PeerId, number>();

const servers = VOTERS.map(start);
const [a, b, c] = servers as [Server, Server, Server];

function pass(ms: number): void {
  for (const end = now + ms; now < end; now++) {
    for (const server of servers) {
      if (now >= server.raft.wakeAt) server.raft.advance(now);
      carryOut(server);
    }
    const mail = wire;
    wire = [];
    for (const { from, to, message } of mail) {
      if (cut.has(from) || cut.has(to)) continue;
      const receiver = servers.find(({ id }) => id === to);
      receiver?.raft.step(from, 1, message, now);
      if (receiver !== undefined) carryOut(receiver);
    }
  }
}

pass(500);
const leader = servers.find(({ raft }) => raft.role === "leader") ?? a;
const others = servers.filter((server) => server !== leader);
assert.equal(leader.raft.leader, leader.id);
assert.equal(leader.raft.votedFor, leader.id);
for (const { raft } of others) assert.deepEqual([raft.role, raft.leader], ["follower", leader.id]);
assert.deepEqual(leader.raft.configuration, { voters: VOTERS });

const encode = (text: string) => new TextEncoder().encode(text);
function propose(...texts: string[]): Appended {
  const packed = packEntries(EntryKind.command, texts.map(encode));
  const appended = leader.raft.propose(packed, Date.now());
  assert(appended !== undefined);
  return appended;
}
const { firstIndex, lastIndex, term } = propose("x", "y");
assert.equal(lastIndex, firstIndex + 1);
assert.equal(leader.raft.log.termAt(lastIndex), term);
assert(leader.raft.log.isCached(lastIndex) && leader.raft.log.bytes > 0 && leader.raft.log.lastTerm === term);
assert.equal(leader.raft.log.batchesFrom(firstIndex, 1_000).length, 1);
assert.equal(others[0]?.raft.propose(packEntries(EntryKind.command, [encode("z")]), 0), undefined);
pass(50);
for (const { applied } of servers) assert.deepEqual(applied, ["x", "y"]);

// Reads, of the leader, of a follower, and by a lease.
for (const server of servers) assert.equal(server.raft.read(7), true);
pass(10);
assert.equal(leader.raft.leaseIndex(now), leader.raft.commitIndex);
for (const { reads } of servers) assert.deepEqual(reads, [7]);

// One that was away gets the snapshot.
const [away = b, near = c] = others;
cut.add(away.id);
propose("z");
pass(20);
assert.deepEqual(near.applied, ["x", "y", "z"]);
const { commitIndex, log, configuration } = leader.raft;
const data = encode(leader.applied.join(" "));
const info: SnapshotInfo = {
  index: commitIndex,
  term: log.termAt(commitIndex) ?? 0,
  time: Date.now(),
  configuration,
  version: 0,
  chunks: 1,
  bytes: data.byteLength,
};
assert.equal(leader.raft.stageChunk(0, data), true);
leader.raft.completeSnapshot(info, now);
carryOut(leader);
assert.deepEqual(leader.raft.snapshot, info);
assert.equal(leader.raft.log.firstIndex, commitIndex + 1);
cut.delete(away.id);
leader.raft.unreachable(away.id);
pass(300);
assert.deepEqual(away.applied, ["x", "y", "z"]);
assert.equal(leader.raft.isSendingSnapshot(now), false);
assert.equal(away.raft.isReceivingSnapshot, false);
assert(away.saves.some(({ snapshot }) => snapshot?.index === commitIndex));

// The death of the leader is news at once.
cut.add(leader.id);
for (const { raft } of others) raft.peerDied(leader.id, 1, now);
pass(40);
assert.equal(others.filter(({ raft }) => raft.role === "leader" && raft.currentTerm > term).length, 1);

// Entries as bytes.
const first = bootstrapBatch({ voters: VOTERS });
forEachEntry(parseBatch(first.bytes), 1, (index, kind, bytes) => {
  assert.deepEqual([index, kind, parseConfiguration(bytes)], [1, EntryKind.configuration, { voters: VOTERS }]);
});
assert.equal(parseBatches(first.bytes).length, 1);
assert.deepEqual([EntryKind.noop, EntryKind.command, EntryKind.configuration, EntryKind.sessionCommand], [0, 1, 2, 3]);

const error = new RaftError("ERR_NOT_LEADER", "no", { outcome: "not-applied", leader: "a", cause: 1, firstIndex: 2 });
assert.deepEqual(
  [error.code, error.outcome, error.leader, error.cause, error.firstIndex],
  [...["ERR_NOT_LEADER", "not-applied", "a"], ...[1, 2]],
);
assert.throws(() => leader.raft.saved(now), InvariantError);
