import { afterEach, beforeEach, expect, test, vi } from "vitest";
import { KvClient } from "../../../src/kv.ts";
import { Raft } from "../../../src/raft/index.ts";
import { LmdbStore, MemoryDisk, MemoryStore, noGate } from "../../../src/storage/index.ts";
import * as testing from "../../../src/tools/testing/index.ts";

const GET = { op: "get", key: "a" } as const;
const RAFT = { id: "a", heartbeatMs: 10, electionMs: [50, 100], random: () => 0 } as const;
const STORE = { identity: { cluster: "c", peer: "a", store: "a" }, configuration: { voters: ["a"] }, born: false };
const model = testing.keyValueModel;

const call = (target: (...values: never[]) => unknown, ...values: unknown[]) => target(...(values as never[]));
const memory = (options = {}) => MemoryStore.open({ ...STORE, disk: new MemoryDisk(), ...options });
const lmdb = (options = {}) => LmdbStore.open({ ...STORE, path: "", durability: "disk", gate: noGate, ...options });
const raft = (options = {}, now = 0) => new Raft({ ...RAFT, ...options }, memory().state, memory(), now);
const draw = (options = {}) => testing.drawNemesis({ seed: 1, peers: ["p1", "p2", "p3"], forMs: 5_000, ...options });
const inject = (fault: unknown, atMs = 0) => call(testing.runNemesis, cluster, [{ atMs, fault }]);

let cluster: testing.SimulatedCluster;
let warnings: string[];

beforeEach(async () => {
  warnings = [];
  vi.spyOn(process, "emitWarning").mockImplementation((message) => void warnings.push(String(message)));
  cluster = await testing.simulateCluster({ seed: 1 });
});

afterEach(async () => {
  vi.restoreAllMocks();
  await cluster.stop();
});

test.each<[string, () => unknown]>([
  ['no peer is named "a promise: await it"', () => call(cluster.begin, Promise.resolve())],
  ["index: expected", () => call(cluster.committed, { index: 1 })],
  ["wait: count: expected", () => call(cluster.wait, 1)],
  ["one: expectedPeers: expected", () => call(cluster.one, GET)],
  ["drawNemesis: peers: expected", () => draw({ peers: 3 })],
  ["drawNemesis: clients: expected", () => draw({ clients: "shop" })],
  ["drawNemesis: gapMs: expected", () => draw({ gapMs: [1, Number.NaN] })],
  ["runNemesis: cluster: expected", () => call(testing.runNemesis, Promise.resolve(cluster), [])],
  ["runNemesis: fault.kind: expected", () => inject({ kind: "crah", peers: ["p1"] })],
  ['the peers of "crash": expected', () => inject({ kind: "crash", peers: "p1" })],
  ["timeline: write: expected", () => call(testing.timeline, cluster)],
  ["simulate: seeds: expected", () => call(testing.simulate, { seeds: 5 })],
  ["checkLinearizable: history: expected", () => call(testing.checkLinearizable, Promise.resolve([]), model)],
  ["checkLinearizable: model: expected", () => call(testing.checkLinearizable, [], "kv")],
  ["explain: violation: expected", () => call(testing.explain, { verdict: "illegal" }, model)],
  ["drawHistory: violations: expected", () => call(testing.drawHistory, { verdict: "illegal" }, model)],
  ["formatHistory: history: expected", () => call(testing.formatHistory)],
  ["parseHistory: input: expected", () => call(testing.parseHistory, Promise.resolve(""))],
  ["did you mean output?", () => new testing.History().complete({ client: 1 }, { outcome: "ok", outpt: 1 } as never)],
  ["record: perform: expected", () => new testing.History().record(1, GET, Promise.resolve() as never)],
  ["replay: record: expected", () => call(testing.replay, [])],
  ["checkConformance: records: expected", () => call(testing.checkConformance, "folder")],
  ["explainRejection: expected", () => call(testing.explainRejection, { accepted: true })],
  ["Raft: maxInflightMessages: expected", () => raft({ maxInflightMessages: 0 })],
  ["Raft: cacheBytes: expected", () => raft({ cacheBytes: "1 MB" })],
  ["Raft: leaseMs: expected", () => raft({ leaseMs: 100 })],
  ["Raft: now: expected", () => raft({}, Number.NaN)],
  ["Raft: stored: expected", () => new Raft(RAFT, memory() as never, memory(), 0)],
  ["MemoryStore.open: disk: expected", () => memory({ disk: MemoryDisk })],
  ["MemoryStore.open: configuration: expected", () => memory({ configuration: ["a"] })],
  ["LmdbStore.open: durability: expected", () => lmdb({ durability: "dik" })],
  ["LmdbStore.open: gate: expected", () => lmdb({ gate: undefined })],
  ["disconnect: expected one peer", () => call(cluster.disconnect, "p1", "p2")],
  ["crash: expected one peer", () => call(cluster.crash, ...cluster.peers)],
  ["isolate: expected one peer", () => call(cluster.faults.isolate, "p1", "p2")],
  ["heal: expected no argument", () => call(cluster.faults.heal, "p1")],
  ["drawNemesis: seed: expected", () => draw({ seed: undefined })],
  ["runNemesis: atMs: expected", () => inject({ kind: "heal" }, Number.NaN)],
  ["drawHistory: model: expected", () => call(testing.drawHistory, [], "kv")],
  ["MemoryStore.open: born: expected", () => memory({ born: "false" })],
  ["Raft: heartbeatMs: expected", () => raft({ heartbeatMs: "10" })],
  ["Raft: coldStart: expected", () => raft({ coldStart: "false" })],
  ["Raft: zebra: no such option", () => raft({ zebra: 1 })],
  ["simulate: seed: no such option: did you mean seeds?", () => call(testing.simulate, { seed: 1 })],
])("refused: %s", async (message, slip) => {
  await expect(async () => slip()).rejects.toThrow(message);
});

test("the arguments that map and forEach add are no slip", async () => {
  new Set(["p1"]).forEach(cluster.disconnect);
  await Promise.all(["p2", "p3"].map(cluster.crash));
  expect([cluster.connected.size, warnings]).toEqual([0, []]);
});

test("a second peer rejects the call, and neither peer is cut off", async () => {
  await expect(call(cluster.disconnect, "p1", "p2")).rejects.toMatchObject({ code: "ERR_INVALID_OPTION" });
  expect(cluster.connected.size).toBe(3);
});

test("a handle stands for its id", async () => {
  const { faults, peers } = cluster;
  const leader = await cluster.leader();
  const other = cluster.peer(leader.id === "p1" ? "p2" : "p1");
  expect(cluster.peer(leader)).toBe(leader);
  expect(draw({ peers })).toEqual(draw());
  await faults.client("c", [leader]);
  await new KvClient(cluster, { name: "c", via: [leader] }).put("a", 1);
  expect(await cluster.query(GET, { via: [other] })).toBe(1);
  expect(await cluster.begin(leader, GET)).toBeDefined();
  expect(await cluster.rpcCount(other)).toBeGreaterThan(0);
  const hold = await faults.hold({ from: leader, to: [other] });
  expect(await hold.next()).toMatchObject({ from: leader.id, to: other.id });
  await Promise.all([
    hold.release(),
    faults.link(leader, other, {}),
    faults.disk(other, {}),
    faults.partition([leader]),
  ]);
  await cluster.clock.advance(2_000);
  expect(await cluster.checkOneLeader()).not.toBe(leader);
  await testing.runNemesis(cluster, [{ atMs: 0, fault: { kind: "crash", peers: [other] } }]);
  expect((await other.status()).state).toBe("down");
  await cluster.restart(other);
  expect([cluster.connected.has(other.id), warnings]).toEqual([false, []]);
});
