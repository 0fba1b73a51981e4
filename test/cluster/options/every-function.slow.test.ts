import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { afterAll, beforeAll, expect, test } from "vitest";
import {
  backup,
  enqueue,
  find,
  KeyValueMap,
  open,
  replicate,
  restore,
  Supervisor,
  schedule,
  toPrometheus,
} from "../../../src/index.ts";
import { KvClient } from "../../../src/kv.ts";
import { Raft } from "../../../src/raft/index.ts";
import { dashboard } from "../../../src/services/dashboard/index.ts";
import { serveEtcd, startEtcd } from "../../../src/services/etcd/index.ts";
import { Host, moveFromEtcd, moveToEtcd } from "../../../src/services/hosts/index.ts";
import { LmdbStore, MemoryStore } from "../../../src/storage/index.ts";
import { benchmark, closedLoop, openLoop } from "../../../src/tools/bench/index.ts";
import { openPage } from "../../../src/tools/page/index.ts";
import * as testing from "../../../src/tools/testing/index.ts";
import { type DeclaredOptions, declaredOptions } from "./declared.ts";

/** Parameters that have optional properties, but are not options that a program passes to flotilla. */
const NOT_OPTIONS = [
  // Constructors that are private or internal.
  /^(Session|SharedCluster|Supervisor|ObjectHandle|AllObjects|ClassObjects|Replicated(Object|OnHosts|Shared)?|LmdbStore|MemoryStore|Etcd|Host)\(/,
  // Interfaces, whose classes are tested or are the user's.
  /^(Engine|ClusterOf|SupervisorOf|SharedClusterOf|HostOf|PeerOf|SessionOf|TypedCalls|TypedWatches|ClusterFor|TestCluster|SimulatedCluster|StoreFixture|RecordSink|Model)\./,
  // Data. The ranges are also read while a command is applied, whose result must never change.
  /^(KeyValueMap|MemoryRecord)\.|^(StateReader|MemoryState|MemoryDisk|MachineTable|FrozenTable)\.\w+\(range\)/,
  /\((info|timer|source|configuration|stored|message|completion|model|context|applied|failure|report)\)/,
  /^runNemesis\(supervisor\)/,
  // The app's own objects, which may have any other properties.
  /^Dashboard\.\w+\((request|user)\)/,
];

/** Options whose values are objects of another kind. */
const NOT_NESTED = ["logger", "identity", "configuration", "gate", "disk", "sink", "digests", "from", "to", "id"];

/** Options that are refused whatever their settings are. */
const REFUSED = ["simulateCluster(options).archive", "simulateCluster(options).scrub"];

const declared = declaredOptions()
  .filter(
    ({ parameter, path }) => !NOT_OPTIONS.some((one) => one.test(parameter)) && !NOT_NESTED.includes(path[0] ?? ""),
  )
  // The static members of a machine's class are no options.
  .filter(({ path }) => path.at(-1) !== "module")
  .filter(({ parameter, path }) => !REFUSED.includes(`${parameter}.${path[0]}`));

/** Stands for an argument that is not read before the options are checked. */
const UNUSED = {} as never;
const RAFT = { id: "a", heartbeatMs: 10, electionMs: [50, 100], random: () => 0 } as const;

class Account {
  static indexes = { byName: ["name"] } as const;
  name = "";
  balance = 0;
  find(options: never) {
    find(Account, "byName", options);
  }
  schedule(when: never) {
    schedule(this, "ring", when);
  }
  enqueue(options: never) {
    enqueue("mail", 1, options);
  }
  ring() {}
}

class Single {
  run() {}
}

type Calls = Record<string, (options: never) => unknown>;

const folder = mkdtempSync(join(tmpdir(), "flotilla-options-"));
const running: { stop(): Promise<void> }[] = [];
const logger = { debug() {}, info() {}, warn() {}, error() {} };
let calls: Calls;
let hosts: readonly string[];

async function started<Started extends { stop(): Promise<void> }>(starting: Promise<Started>): Promise<Started> {
  running.unshift(await starting);
  return starting;
}

beforeAll(async () => {
  const cluster = await started(testing.spawnCluster({ peers: 1, logger }));
  const simulated = await started(testing.simulateCluster({ peers: 1, logger }));
  const shared = await started(Supervisor.start({ peers: 1, directory: join(folder, "shared"), attach: true, logger }));
  const etcd = await started(startEtcd({ peers: 1, logger }));
  hosts = etcd.hosts;
  const host = await started(Host.start({ etcd: { hosts, prefix: "a/" }, logger }));
  const app = await started(testing.openInMemory({ Account }, { logger }));
  const one = await started(replicate(Single, { peers: 1, logger }));
  const [peer, session, kv] = [cluster.peer("p1"), cluster.session(), new KvClient(cluster)];
  const target = join(folder, "target");
  const hold = await cluster.faults.hold({ type: "TimeoutNow" });
  calls = {
    "Supervisor.start(options)": (options) => Supervisor.start(options),
    "Supervisor.transferLeadership(options)": (options) => cluster.transferLeadership(undefined, options),
    "Supervisor.addPeer(peer)": (options) => cluster.addPeer(options),
    "Supervisor.addPeer(options)": (options) => cluster.addPeer({}, options),
    "Supervisor.promotePeer(options)": (options) => cluster.promotePeer("p1", options),
    "Supervisor.removePeer(options)": (options) => cluster.removePeer("p1", options),
    "Supervisor.replacePeer(peer)": (options) => cluster.replacePeer("p1", options),
    "Supervisor.replacePeer(options)": (options) => cluster.replacePeer("p1", {}, options),
    "Supervisor.resize(options)": (options) => cluster.resize(1, options),
    "Supervisor.snapshot(options)": (options) => cluster.snapshot(options),
    "TestClusterOf.snapshot(options)": (options) => simulated.snapshot(options),
    "TestClusterOf.transferLeadership(options)": (options) => simulated.transferLeadership(undefined, options),
    "TestClusterOf.redeploy(options)": (options) => simulated.redeploy(undefined, options),
    "TestClusterOf.redeploy(machine)": (options) => simulated.redeploy({ module: target, ...(options as object) }),
    "Redeployable.redeploy(machine)": (options) => cluster.redeploy({ module: target, ...(options as object) }),
    "Redeployable.redeploy(options)": (options) => cluster.redeploy(undefined, options),
    "TestClusterOf.health(options)": (options) => simulated.health(options),
    "Supervisor.health(options)": (options) => cluster.health(options),
    "SharedCluster.health(options)": (options) => shared.health(options),
    "Supervisor.archived(options)": (options) => cluster.archived(options),
    "SharedEngine.archived(options)": (options) => shared.archived(options),
    "ObjectHandle.archived(options)": (options) => app.archived(options),
    "Supervisor.purge(options)": (options) => cluster.purge(options),
    "ObjectHandle.purge(options)": (options) => app.purge(options),
    "ObjectHandle.purgeScope(options)": (options) => app.purgeScope(options),
    "Faults.link(rule)": (options) => cluster.faults.link("p1", "p2", options),
    "Faults.all(rule)": (options) => cluster.faults.all(options),
    "Faults.client(reach)": (options) => cluster.faults.client("a", options),
    "Faults.labrpc(profile)": (options) => cluster.faults.labrpc(options),
    "ScriptedFaults.hold(match)": (options) => cluster.faults.hold(options),
    "ScriptedFaults.disk(fault)": (options) => cluster.faults.disk("p1", options),
    "ScriptedFaults.clock(fault)": (options) => cluster.faults.clock(options),
    "Hold.next(options)": (options) => hold.next(options),
    "open(options)": (options) => open({ Account }, options),
    "replicate(options)": (options) => replicate(Single, options),
    "openInMemory(all)": (options) => testing.openInMemory({ Account }, options),
    "ClassObjects.get(options)": (options) => app.Account.get("a", options),
    "ClassObjects.list(options)": (options) => app.Account.list(options),
    "ClassObjects.find(options)": (options) => app.Account.find("byName", options),
    "ClassObjects.findAll(options)": (options) => app.Account.findAll("byName", options).next(),
    "ClassObjects.count(options)": (options) => app.Account.count("byName", options),
    "ClassObjects.sum(options)": (options) => app.Account.sum("byName", "balance", options),
    "ClassObjects.groups(options)": (options) => app.Account.groups("byName", options),
    "find(options)": (options) => app.Account.get("a").find(options),
    "ClassObjects.waitForIndex(options)": (options) => app.Account.waitForIndex("byName", options),
    "ClassObjects.migrateAll(options)": (options) => app.Account.migrateAll(options),
    "ClassObjects.erase(options)": (options) => app.Account.erase("a", options),
    "ClassObjects.history(options)": (options) => app.Account.history("a", options),
    "ClassObjects.changes(options)": (options) => app.Account.changes(options),
    "ClassObjects.dropHistory(options)": (options) => app.Account.dropHistory(options),
    "ClassObjects.pendingMigration(options)": (options) => app.Account.pendingMigration("a", options),
    "ClassObjects.lastPosition(options)": (options) => app.Account.lastPosition(options),
    "ObjectHandle.activity(options)": (options) => app.activity(options),
    "ObjectHandle.recentCalls(options)": (options) => app.recentCalls("Account.add", options),
    "ObjectHandle.enqueue(options)": (options) => app.enqueue("mail", 1, options),
    "ObjectHandle.work(options)": (options) => app.work("mail", () => {}, options),
    "ObjectHandle.listTasks(filter)": (options) => app.listTasks(options).next(),
    "ObjectHandle.scanTasks(filter)": (options) => app.scanTasks(options),
    "ObjectHandle.scanTasks(options)": (options) => app.scanTasks({ state: "failed" }, options),
    "ObjectHandle.countTasks(filter)": (options) => app.countTasks(options),
    "ObjectHandle.countTasks(options)": (options) => app.countTasks({ state: "failed" }, options),
    "ObjectHandle.retryTasks(filter)": (options) => app.retryTasks(options),
    "ObjectHandle.retryTasks(options)": (options) => app.retryTasks({ state: "failed" }, options),
    "ObjectHandle.cancelTasks(filter)": (options) => app.cancelTasks(options),
    "ObjectHandle.cancelTasks(options)": (options) => app.cancelTasks({ state: "failed" }, options),
    "ObjectHandle.listTimers(filter)": (options) => app.listTimers(options).next(),
    "ObjectHandle.scanTimers(filter)": (options) => app.scanTimers(options),
    "ObjectHandle.scanTimers(options)": (options) => app.scanTimers({ state: "failed" }, options),
    "ObjectHandle.countTimers(filter)": (options) => app.countTimers(options),
    "ObjectHandle.countTimers(options)": (options) => app.countTimers({ state: "failed" }, options),
    "ObjectHandle.retryTimers(filter)": (options) => app.retryTimers(options),
    "ObjectHandle.retryTimers(options)": (options) => app.retryTimers({ state: "failed" }, options),
    "ObjectHandle.cancelTimers(filter)": (options) => app.cancelTimers(options),
    "ObjectHandle.cancelTimers(options)": (options) => app.cancelTimers({ state: "failed" }, options),
    "ObjectHandle.queues(options)": (options) => app.queues(options),
    "ObjectHandle.health(options)": (options) => app.health(options),
    "ObjectHandle.consumers(options)": (options) => app.consumers(options),
    "ObjectHandle.pauseQueue(options)": (options) => app.pauseQueue("mail", options),
    "ObjectHandle.resumeQueue(options)": (options) => app.resumeQueue("mail", options),
    "ClassObjects.fields(options)": (options) => app.Account.fields("a", options),
    "ClassObjects.patch(options)": (options) => app.Account.patch("a", [], options),
    "dashboard(options)": (options) => dashboard(app, options),
    "Dashboard.listen(options)": (options) => dashboard(app).listen(options),
    "enqueue(options)": (options) => app.Account.get("a").enqueue(options),
    "schedule(when)": (options) => app.Account.get("a").schedule(Object.assign({ in: 1 }, options)),
    "startEtcd(options)": (options) => startEtcd(options),
    "Host.start(options)": (options) => Host.start(options),
    "Host.health(options)": (options) => host.health(options),
    "moveFromEtcd(etcd)": (options) => moveFromEtcd(options, target),
    "moveToEtcd(etcd)": (options) => moveToEtcd(cluster.directory, options),
    "spawnCluster(options)": (options) => testing.spawnCluster(options),
    "simulateCluster(options)": (options) => testing.simulateCluster(options),
    "BaseEngine.watch(options)": (options) => host.watch(1, options),
    "BaseEngine.alarm(options)": (options) => shared.alarm(1, 1, options),
    "BaseEngine.outbox(options)": (options) => shared.outbox(1, () => {}, options),
    "TestClusterOf.watch(options)": (options) => simulated.watch(1, options),
    "TestClusterOf.alarm(options)": (options) => simulated.alarm(1, 1, options),
    "TestClusterOf.outbox(options)": (options) => simulated.outbox(1, () => {}, options),
    "toPrometheus(options)": (options) => toPrometheus([], options),
    "BaseEngine.propose(options)": (options) => host.propose(1, options),
    "BaseEngine.query(options)": (options) => shared.query(1, options),
    "BaseEngine.session(options)": (options) => cluster.session(options),
    "BaseEngine.events(options)": (options) => host.events(options),
    "Supervisor.propose(options)": (options) => cluster.propose(1, options),
    "Supervisor.leader(options)": (options) => cluster.leader(options),
    "Supervisor.backup(options)": (options) => cluster.backup(target, options),
    "Peer.propose(options)": (options) => peer.propose(1, options),
    "Peer.query(options)": (options) => peer.query(1, options),
    "Session.propose(options)": (options) => session.propose(1, options),
    "Session.query(options)": (options) => session.query(1, options),
    "Session.read(options)": (options) => session.read(1, options),
    "backup(options)": (options) => backup(cluster.directory, target, options),
    "restore(options)": (options) => restore(target, target, options),
    "KeyValueMap(options)": (options) => new KeyValueMap(options),
    "ClassObjects.exists(options)": (options) => app.Account.exists("a", options),
    "ClassObjects.delete(options)": (options) => app.Account.delete("a", options),
    "ClassObjects.events(options)": (options) => app.Account.events("a", options),
    "AllObjects.events(options)": (options) => app.events(options),
    "ObjectHandle.consume(options)": (options) => app.consume("a", () => {}, options),
    "ReplicatedObject.with(options)": (options) => one.with(options),
    "ReplicatedObject.events(options)": (options) => one.events(options).next(),
    "Raft(options)": (options) => new Raft(options, UNUSED, UNUSED, 0),
    "LmdbStore.open(options)": (options) => LmdbStore.open(options),
    "MemoryStore.open(options)": (options) => MemoryStore.open(options),
    "KvClient(options)": (options) => new KvClient(cluster, options),
    "KvClient.get(options)": (options) => kv.get("a", options),
    "KvClient.put(options)": (options) => kv.put("a", 1, options),
    "KvClient.append(options)": (options) => kv.append("a", "b", options),
    "KvClient.increment(options)": (options) => kv.increment("n", 1, options),
    "KvClient.expire(options)": (options) => kv.expire("a", 1, options),
    "KvClient.delete(options)": (options) => kv.delete("a", options),
    "KvClient.cas(options)": (options) => kv.cas("a", 1, 2, options),
    "KvClient.lock(options)": (options) => kv.lock("a", options),
    "KvClient.tryLock(options)": (options) => kv.tryLock("a", options),
    "KvClient.txn(options)": (options) => kv.txn([], options),
    "KvClient.scan(range)": (options) => kv.scan(options).next(),
    "KvClient.scan(options)": (options) => kv.scan({}, options).next(),
    "KvClient.watch(options)": (options) => kv.watch(options),
    "Etcd.leader(options)": (options) => etcd.leader(options),
    "serveEtcd(options)": (options) => serveEtcd(etcd.supervisor, options),
    "moveFromEtcd(options)": (options) => moveFromEtcd(UNUSED, target, options),
    "moveToEtcd(options)": (options) => moveToEtcd(cluster.directory, UNUSED, options),
    "benchmark(options)": (options) => benchmark(options),
    "openLoop(options)": (options) => openLoop(cluster, () => {}, options),
    "closedLoop(options)": (options) => closedLoop(cluster, () => {}, options),
    "openPage(options)": (options) => openPage(cluster, options),
    "RecordedRaft(options)": (options) => new testing.RecordedRaft(options, UNUSED, UNUSED, UNUSED, UNUSED),
    "RecordedRaft(targets)": (options) => new testing.RecordedRaft(RAFT, UNUSED, UNUSED, UNUSED, options),
    "TestClusterOf.propose(options)": (options) => simulated.propose(1, options),
    "TestClusterOf.query(options)": (options) => simulated.query(1, options),
    "TestClusterOf.session(options)": (options) => simulated.session(options),
    "TestClusterOf.one(options)": (options) => simulated.one(1, 1, options),
    "TestClusterOf.events(options)": (options) => simulated.events(options),
    "TestClusterOf.leader(options)": (options) => simulated.leader(options),
    "LabHelpers.one(options)": (options) => cluster.one(1, 1, options),
    "checkLinearizable(options)": (options) => testing.checkLinearizable([], UNUSED, options),
    "drawNemesis(options)": (options) => testing.drawNemesis(options),
    "runNemesis(options)": (options) => testing.runNemesis(cluster, [], options),
    "drawFailure(options)": (options) => testing.drawFailure(UNUSED, options),
    "simulate(options)": (options) => testing.simulate(options),
  };
  // `Faults.link` needs two peers.
  await cluster.addPeer({ learner: true });
});

afterAll(async () => {
  for (const one of running) await one.stop();
  rmSync(folder, { recursive: true, force: true });
});

/** Calls the function with these options at their path. @returns the message with which it refuses them. */
async function refusalOf({ parameter, path }: DeclaredOptions, options: object): Promise<string> {
  const call = calls[parameter];
  const nested = path.reduceRight((inner, name) => ({ [name]: inner }), options);
  const error = await (async () => call?.(withHosts(parameter, nested) as never))().then(
    () => undefined,
    (thrown: unknown) => thrown,
  );
  expect(error).toMatchObject({ code: "ERR_INVALID_OPTION" });
  return (error as Error).message;
}

/** Adds the address of the test's etcd where it is required before the nested options are checked. */
function withHosts(parameter: string, options: { readonly etcd?: object }): object {
  if (parameter.endsWith("(etcd)")) return { ...options, hosts };
  return options.etcd === undefined ? options : { ...options, etcd: { ...options.etcd, hosts } };
}

const cases = declared.map((one) => [[one.parameter, ...one.path].join("."), one] as const);

test("every public function with options is called here", () => {
  const called = Object.keys(calls);
  expect(called.sort()).toEqual([...new Set(declared.map(({ parameter }) => parameter))].sort());
});

test.each(cases)("%s refuses a misspelling of each option, and suggests it", async (_title, one) => {
  for (const name of one.names) {
    const misspelt = name.toUpperCase();
    expect(await refusalOf(one, { [misspelt]: 1 })).toContain(`${misspelt}: no such option: did you mean ${name}?`);
  }
});

test.each(cases)("%s refuses another name, even if its value is undefined", async (_title, one) => {
  for (const zebra of [1, undefined]) expect(await refusalOf(one, { zebra })).toContain("zebra: no such option");
});
