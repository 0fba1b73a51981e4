import assert from "node:assert/strict";
import { subscribe, tracingChannel } from "node:diagnostics_channel";
import { mkdtempSync, readdirSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import {
  type ClusterEvent,
  type EventDiagnostic,
  type Logger,
  Peer,
  type ProposeDiagnostic,
  RaftError,
  type RaftErrorCode,
  Session,
  Supervisor,
  type SupervisorOptions,
} from "flotilla";

// All that a program can do with a cluster, with every option.

const PATIENT = { timeoutMs: 60_000 };
const folder = mkdtempSync(join(tmpdir(), "flotilla-program-"));
const lines: string[] = [];
const note = (message: string) => void lines.push(message);
const logger: Logger = { debug: note, info: note, warn: note, error: note };
const options = {
  peers: ["a", "b", "c"],
  directory: join(folder, "cluster"),
  durability: "process",
  heartbeatMs: 60,
  // However busy the machine is, the leader stays until it is crashed.
  electionMs: [5_000, 10_000],
  maxClockDrift: 0.1,
  restart: { intensity: Number.POSITIVE_INFINITY, periodMs: 60_000, backoffMs: [1, 10] },
  seed: 7,
  maxCommandBytes: 10_000,
  maxPendingBytes: 1 << 20,
  cacheBytes: 100_000,
  snapshotEvery: 1_000,
  verify: "ends",
  stuckMs: 60_000,
  trace: true,
  record: join(folder, "records"),
  logger,
} satisfies SupervisorOptions;

const published: EventDiagnostic[] = [];
subscribe("flotilla:event", (message) => void published.push(message as EventDiagnostic));
const proposed: ProposeDiagnostic[] = [];
tracingChannel<string, ProposeDiagnostic>("flotilla:propose").subscribe({
  start: (message) => void proposed.push(message),
  end() {},
  asyncStart() {},
  asyncEnd() {},
  error() {},
});

const supervisor = await Supervisor.start(options);
const events = supervisor.events({ maxUnread: Number.POSITIVE_INFINITY });
const met: ClusterEvent[] = [];
const following = (async () => {
  for await (const event of events) met.push(event);
})();

assert.equal(supervisor.directory, options.directory);
assert.deepEqual(
  supervisor.peers.map(({ id }) => id),
  ["a", "b", "c"],
);
const a = supervisor.peer("a");
assert(a instanceof Peer && a === supervisor.peers[0]);
await rejects("ERR_DIRECTORY_IN_USE", Supervisor.start({ ...options, record: undefined }));

// Commands and queries.
const put = (value: unknown) => ({ op: "put", key: "k", value });
const get = { op: "get", key: "k" };
let appended: { readonly index: number; readonly term: number } | undefined;
const first = await supervisor.propose<boolean>(put(1), {
  ...PATIENT,
  client: "somebody",
  signal: new AbortController().signal,
  onAppended: (at) => {
    appended = at;
  },
});
assert.deepEqual(appended, { index: first.index, term: first.term });
assert.equal(first.result, false);
const leader = await supervisor.leader({ signal: new AbortController().signal });
const follower = supervisor.peers.find((peer) => peer !== leader) ?? a;
assert.equal(await supervisor.query<number>(get, PATIENT), 1);
assert.equal(await supervisor.query(get, { ...PATIENT, consistency: "lease" }), 1);
const minIndex = first.index;
assert.equal(await supervisor.query(get, { ...PATIENT, consistency: "local", minIndex, via: [follower.id] }), 1);
assert.equal(await follower.query(get, PATIENT), 1);
assert.equal((await leader.propose(put(2), PATIENT)).result, true);

// Errors.
const refused = await rejects("ERR_NOT_LEADER", follower.propose(put(3), PATIENT));
assert.equal(refused.outcome, "not-applied");
assert.equal(refused.leader, leader.id);
await rejects("ERR_MACHINE_THREW", supervisor.propose({ op: "append", key: "k", value: "x" }, PATIENT));
await rejects("ERR_INVALID_COMMAND", supervisor.propose(put("x".repeat(10_001))));
await rejects("ERR_ABORTED", supervisor.propose(put(3), { signal: AbortSignal.abort() }));
await rejects("ERR_INVALID_OPTION", Supervisor.start({ peers: 0 }));
await rejects("ERR_MACHINE_MODULE", Supervisor.start({ peers: 1, machine: "./nowhere.js" }));
const many = await Promise.allSettled(
  Array.from({ length: 200 }, () => supervisor.propose(put("x".repeat(9_000)), PATIENT)),
);
assert(many.some((outcome) => outcome.status === "rejected" && outcome.reason.code === "ERR_OVERLOADED"));
assert.throws(() => supervisor.peer("d"), { name: "RaftError", code: "ERR_UNKNOWN_PEER" });

// Exactly once.
const session = supervisor.session({ client: "one", via: ["a", "b", "c"], expireMs: 60_000 });
assert(session instanceof Session);
const { index } = await session.propose({ op: "append", key: "log", value: "x" }, PATIENT);
assert.equal(await session.query({ op: "get", key: "log" }, PATIENT), "x");
assert((await session.read<string>({ op: "get", key: "log" }, PATIENT)).index >= index);
assert(session.lastSeen >= index);

// Peers.
const status = await leader.status();
assert.deepEqual(
  [status.id, status.state, status.role, status.leader, status.firstIndex, status.snapshotIndex, status.incarnation],
  [leader.id, "up", "leader", leader.id, 1, 0, 1],
);
assert(status.currentTerm >= 1 && status.votedFor !== undefined && status.logBytes > 0);
assert(status.commitIndex >= index && status.lastApplied >= index && status.lastIndex >= index);
assert((await leader.snapshot()) >= index);
await follower.pause();
assert.equal((await follower.status()).state, "paused");
await follower.resume();
await follower.stop();
assert.equal((await follower.status()).state, "down");
await rejects("ERR_PEER_DOWN", follower.query(get));
await follower.start();
await leader.crash();
await supervisor.propose(put(4), PATIENT).catch(() => supervisor.propose(put(4), PATIENT));

// Faults.
const { faults } = supervisor;
await faults.partition(["a", "b"], ["c"]);
await faults.isolate("c");
await faults.connect("c");
const alone = await supervisor.leader();
await faults.isolate(alone.id);
const impatient = new AbortController();
const given = { signal: impatient.signal, onAppended: () => impatient.abort() };
const outcome = await rejects(
  ["ERR_UNKNOWN_OUTCOME", "ERR_NOT_LEADER"],
  alone.propose({ ...put(0), key: "lost" }, given),
);
assert.equal(outcome.outcome, outcome.code === "ERR_NOT_LEADER" ? "not-applied" : "unknown");
await faults.connect(alone.id);
await faults.link("a", "b", { blocked: true });
await faults.all({ drop: 0.1, delayMs: [0, 1], duplicate: 0.1, reorder: 0.1 });
await faults.client("one", []);
await rejects("ERR_NOT_LEADER", session.query(get, { timeoutMs: 20 }));
await faults.heal();
await faults.labrpc({ unreliable: false, longDelays: false, longReordering: false });
await faults.labrpc(undefined);
assert.equal(await session.query(get, PATIENT), 4);

// What can be watched.
const counters = await supervisor.counters();
assert(counters.rpcs > 0 && counters.bytes > 0 && counters.byType.AppendEntries > 0);
const { rpcs = 0, bytes = 0, received = 0 } = counters.byPeer[leader.id] ?? {};
assert(rpcs > 0 && bytes > 0 && received > 0);
const metrics = await supervisor.metrics();
const roles = metrics.find(({ name }) => name === "flotilla_peer_role");
assert(roles?.kind === "gauge" && roles.unit === "1" && roles.help.length > 0);
assert(roles.values.some(({ labels, value }) => labels["role"] === "leader" && value === 1));
const durations = metrics.find(({ kind }) => kind === "histogram");
assert(durations?.kind === "histogram");
for (const { labels, count, sum, buckets } of durations.values) assert(labels && count >= 0 && sum >= 0 && buckets[0]);

await supervisor.stop();
await following;
assert.equal(events.dropped, 0);
await rejects("ERR_STOPPED", supervisor.propose(put(5)));
const types = new Set(met.map(({ type }) => type));
for (const type of [
  "applied",
  "crash",
  "down",
  "leader",
  "paused",
  "reach",
  "restart",
  "resumed",
  "snapshot",
  "trace",
]) {
  assert(types.has(type as ClusterEvent["type"]), `there was no event ${type}`);
}
const crash = met.find((event) => event.type === "crash");
assert(crash?.type === "crash" && crash.requested && crash.error === undefined && crash.incarnation === 1);
const applied = met.flatMap((event) => (event.type === "applied" ? event.entries : []));
assert(applied.some((entry) => entry.kind === "command" && entry.index === minIndex + 1 && entry.term >= 1));
assert(published.some(({ supervisor: one, event }) => one === supervisor && event.type === "crash"));
assert(proposed.some(({ supervisor: one, peer, result }) => one === supervisor && peer === leader.id && result));
assert(lines.some((line) => line.includes("leads in term")));
assert(readdirSync(options.record).includes("a.1.record"));

// The directory is there again, also with other options.
const { record, trace, logger: _, ...fewer } = options;
const again = await Supervisor.start({ ...fewer, verify: "full", durability: "disk", restart: false });
assert.equal(await again.query(get, PATIENT), 4);
await again[Symbol.asyncDispose]();
// A verification tells of its progress only if it takes long.
assert(published.every(({ event }) => event.type !== "verify" || (event.fraction >= 0 && event.fraction <= 1)));
rmSync(folder, { recursive: true });

async function rejects(
  expected: RaftErrorCode | readonly RaftErrorCode[],
  promise: Promise<unknown>,
): Promise<RaftError> {
  const error = await promise.then(
    () => undefined,
    (reason: unknown) => reason,
  );
  assert(error instanceof RaftError && expected.includes(error.code), `expected ${expected}, got ${error}`);
  return error;
}
