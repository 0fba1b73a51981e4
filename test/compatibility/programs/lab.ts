import assert from "node:assert/strict";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { DEFAULT_LIMITS, seededRandom } from "flotilla/raft";
import { MemoryDisk, MemoryStore } from "flotilla/storage";
import {
  type Cluster,
  type ClusterOptions,
  checkConformance,
  explainRejection,
  LabError,
  MemoryRecord,
  RecordedRaft,
  ReplayError,
  readRecords,
  replay,
  runNemesis,
  spawnCluster,
  timeline,
} from "flotilla/testing";

// A cluster for tests, with the helpers of the 6.5840 lab, recorded, and under a nemesis.

const record = join(mkdtempSync(join(tmpdir(), "flotilla-program-")), "records");
// However busy the machine is, the leader stays until it is crashed.
const options: ClusterOptions = { peers: 3, electionMs: [5_000, 10_000], record, trace: true };
const cluster: Cluster = await spawnCluster(options);
const lines: string[] = [];
const drawing = timeline(cluster, (line) => void lines.push(line));
const put = (value: number) => ({ op: "put", key: "k", value });

const leader = await cluster.checkOneLeader();
assert((await cluster.checkTerms()) >= 1);
const index = await cluster.one(put(1), 3);
assert.deepEqual((await cluster.committed(index)).command, put(1));
assert.equal((await cluster.appliedBy(put(1))).length, 3);
const { count, term } = (await cluster.wait(index, 3, 100)) ?? {};
assert(count === 3 && term !== undefined);
const follower = cluster.peers.find((peer) => peer !== leader) ?? leader;
await cluster.disconnect(follower.id);
assert.equal(cluster.connected.size, 2);
await cluster.one(put(2), 2, { retry: true });
await cluster.connect(follower.id);
await cluster.one(put(3), 3, { retry: true });
const began = await cluster.begin((await cluster.checkOneLeader()).id, put(4));
if (began !== undefined) await cluster.wait(began.index, 3, began.term);
await cluster.restart(leader.id);
await cluster.connect(leader.id);
await cluster.one(put(5), 3, { retry: true });
assert((await cluster.rpcCount()) >= (await cluster.rpcCount(leader.id)));
const { rpcs, bytes, commands } = await cluster.totals();
assert(rpcs > 0 && bytes > 0 && commands >= 4);

const faults: string[] = [];
await runNemesis(
  cluster,
  [
    { atMs: 0, fault: { kind: "partition", shape: "one", groups: [["p1"], ["p2", "p3"]] } },
    { atMs: 1, fault: { kind: "slow", rule: { delayMs: [0, 1] } } },
    { atMs: 2, fault: { kind: "pause", peers: ["p2"] } },
    { atMs: 3, fault: { kind: "resume", peers: ["p2"] } },
    { atMs: 4, fault: { kind: "heal" } },
  ],
  { signal: new AbortController().signal, onFault: ({ kind }) => void faults.push(kind) },
);
assert.deepEqual(faults, ["partition", "slow", "pause", "resume", "heal"]);
for (const { id } of cluster.peers) await cluster.crash(id);
await cluster.checkNoLeader();
await cluster.stop();
await drawing;
assert(lines.some((line) => line.includes("LEADER, term")));

const lives = readRecords(record);
assert(lives.length >= 4 && lives.every(({ isCut, start }) => !isCut && start.format === 1));
for (const life of lives) replay(life);
const conformance = checkConformance(lives);
assert(conformance.accepted, conformance.accepted ? "" : explainRejection(conformance.rejection));
assert(conformance.lives === lives.length && conformance.steps > 100);
rmSync(record, { recursive: true });

// Who drives the algorithm may record it too.
const store = MemoryStore.open({
  disk: new MemoryDisk(),
  identity: { cluster: "c", peer: "a", store: "s" },
  configuration: { voters: ["a"] },
  born: false,
});
const sink = new MemoryRecord();
const alone = new RecordedRaft(
  {
    ...DEFAULT_LIMITS,
    ...{ id: "a", heartbeatMs: 10, electionMs: [50, 100], commitNewsMs: 1, snapshotTail: 0, snapshotTailMax: 0 },
    random: seededRandom(1),
  },
  store.state,
  { read: (from, maxBytes) => store.read(from, maxBytes), readChunk: (at, chunk) => store.readChunk(at, chunk) },
  { now: () => 0 },
  { sink },
);
alone.advance(200);
const { save } = alone.effects() ?? {};
assert(save !== undefined);
store.save(save);
alone.saved(201);
replay(sink.record);
const { start, steps, isCut } = sink.record;
const forged = steps.map((step) => ({ ...step, changed: { role: "follower" as const } }));
assert.throws(() => replay({ start, steps: forged, isCut }), ReplayError);
assert.equal(new LabError("x").name, "LabError");
