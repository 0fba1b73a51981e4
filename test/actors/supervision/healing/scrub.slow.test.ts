import { closeSync, openSync, readdirSync, readFileSync, writeSync } from "node:fs";
import { join } from "node:path";
import { describe, expect, it, vi } from "vitest";
import type { Peer } from "../../../../src/actors/app/peer-handle.ts";
import type { Supervisor } from "../../../../src/actors/app/supervisor.ts";
import { inspect } from "../../../../src/cli/inspect/command.ts";
import { durableKeyValueMap } from "../../../../src/cluster/kv/map/durable-key-value.ts";
import type { ScrubReport } from "../../../../src/cluster/monitoring/scrub-report.ts";
import { ownModule } from "../../../../src/home.ts";
import { etcdMachine } from "../../../../src/services/etcd/machine.ts";
import { encode } from "../../../../src/services/etcd/proto/protobuf.ts";
import { lineOf, REMOVED } from "../../../../src/services/object/state/lines.ts";
import { ABSENT, COMMIT, ROWS } from "../../../../src/services/object/store/protocol.ts";
import {
  allFollow,
  applied,
  othersOf,
  Recorder,
  raftError,
  startCluster,
  temporaryFolder,
} from "../../fixtures/cluster.ts";

const DIVERGING = new URL("../../fixtures/diverging.ts", import.meta.url);
const COMPARED = { machine: DIVERGING, scrub: { compare: true } } as const;
const LOCAL = { consistency: "local" } as const;
const NEEDLE = "needle-".repeat(20);

/** The outcomes of one check, by peer. */
function outcomes({ findings }: ScrubReport, check: "store" | "state"): Record<string, string> {
  return Object.fromEntries(findings.filter((one) => one.check === check).map((one) => [one.peer, one.outcome]));
}

function all(outcome: string): Record<string, string> {
  return { p1: outcome, p2: outcome, p3: outcome };
}

async function states({ peers }: Supervisor): Promise<Record<string, string>> {
  return Object.fromEntries(await Promise.all(peers.map(async (peer) => [peer.id, (await peer.status()).state])));
}

/** Starts a cluster whose peers have the needle in their tables, not just in their journals. */
async function withNeedle(options: Parameters<typeof startCluster>[0] = {}): Promise<Supervisor> {
  const supervisor = await startCluster({ durability: "process", ...options, repair: false });
  await supervisor.propose({ op: "put", key: "k", value: NEEDLE });
  const { index } = await supervisor.propose({ op: "put", key: "other", value: 1 });
  for (const peer of supervisor.peers) await applied(peer, index);
  await allFollow(supervisor);
  return supervisor;
}

/** Flips a bit in each copy of the needle in a peer's files. A write by the peer meanwhile could make a sound copy. */
function flipBits({ directory }: Supervisor, { id }: Peer): void {
  let flipped = 0;
  // Closing the lock file would drop this process's locks on it.
  for (const name of readdirSync(join(directory, id)).filter((name) => name !== "lock.mdb")) {
    const file = join(directory, id, name);
    const bytes = readFileSync(file);
    const descriptor = openSync(file, "r+");
    for (let at = bytes.indexOf(NEEDLE); at >= 0; at = bytes.indexOf(NEEDLE, at + NEEDLE.length)) {
      flipped += writeSync(descriptor, Uint8Array.of((bytes[at] as number) ^ 1), 0, 1, at);
    }
    closeSync(descriptor);
  }
  expect(flipped).toBeGreaterThan(0);
}

/** Runs `flotilla inspect --compare`. */
async function compare(directory: string): Promise<{ code: number; compared: unknown }> {
  const write = vi.spyOn(process.stdout, "write").mockImplementation(() => true);
  try {
    const code = await inspect([directory, "--compare", "--json", "--machine", DIVERGING.href]);
    return { code, compared: JSON.parse(String(write.mock.calls[0]?.[0])).compared };
  } finally {
    write.mockRestore();
  }
}

describe("a flipped bit in a running store", () => {
  it("is found in the background, and ends its peer while the others continue", async () => {
    // A comparison would write to the log.
    const supervisor = await withNeedle({ scrub: { everyMs: 50, compare: false } });
    const recorder = new Recorder(supervisor);
    const leader = await supervisor.leader();
    flipBits(supervisor, leader);
    expect(await recorder.wait("given-up")).toMatchObject({ peer: leader.id, error: { code: "ERR_STORAGE_CORRUPT" } });
    expect(recorder.all("scrub", ({ outcome }) => outcome === "damaged")).toMatchObject([
      { peer: leader.id, check: "store", isStopped: true },
    ]);
    expect(await supervisor.query({ op: "get", key: "k" })).toBe(NEEDLE);
    const metric = (await supervisor.metrics()).find(({ name }) => name === "flotilla_scrub_checks_total");
    expect(metric?.values).toContainEqual({ labels: { peer: leader.id, outcome: "damaged" }, value: 1 });
  });

  it("is only reported if the quorum depends on its peer", async () => {
    const supervisor = await withNeedle();
    await supervisor.peer("p3").stop();
    flipBits(supervisor, supervisor.peer("p1"));
    const report = await supervisor.scrub();
    expect(outcomes(report, "store")).toEqual({ p1: "damaged", p2: "sound", p3: "skipped" });
    expect(report.isSound).toBe(false);
    expect(await states(supervisor)).toEqual({ p1: "up", p2: "up", p3: "down" });
  });

  it("ends the peer at once if a query meets it", async () => {
    const supervisor = await withNeedle({ machine: durableKeyValueMap });
    const peer = supervisor.peer("p2");
    // A short value would be answered, correctly, from the cache of pages. A long one is read from the file.
    await applied(peer, (await supervisor.propose({ op: "put", key: "k", value: NEEDLE.padEnd(20_000) })).index);
    // A peer saves its state when it stops.
    await peer.stop();
    await peer.start();
    await applied(peer, (await supervisor.propose({ op: "put", key: "other", value: 2 })).index);
    const recorder = new Recorder(supervisor);
    // The peer is about to save its state.
    await peer.pause();
    flipBits(supervisor, peer);
    await peer.resume();
    await raftError(peer.query({ op: "get", key: "k" }, LOCAL));
    expect(await recorder.wait("given-up")).toMatchObject({ peer: "p2", error: { code: "ERR_STORAGE_CORRUPT" } });
    expect(recorder.all("restart")).toEqual([]);
  });
});

describe("a state machine that diverges", () => {
  it("on one peer ends that peer, also after a restart of the app", async () => {
    const directory = temporaryFolder();
    const errors: string[] = [];
    const logger = { debug() {}, info() {}, warn() {}, error: (line: string) => void errors.push(line) };
    const supervisor = await startCluster({ ...COMPARED, directory, logger, repair: false });
    const leader = await allFollow(supervisor);
    const recorder = new Recorder(supervisor);
    await leader.query("extra", LOCAL);
    expect(outcomes(await supervisor.scrub(), "state")).toEqual({ ...all("sound"), [leader.id]: "diverged" });
    expect(await recorder.wait("given-up")).toMatchObject({ peer: leader.id, error: { code: "ERR_DIVERGED" } });
    expect(errors[0]).toContain(`scrubbing has stopped ${leader.id}: ERR_DIVERGED`);
    await supervisor.propose("more");
    await supervisor.stop();

    const again = await startCluster({ machine: DIVERGING, directory, repair: false });
    expect(await raftError(again.peer(leader.id).start())).toMatchObject({ code: "ERR_DIVERGED" });
    expect((await states(again))[leader.id]).toBe("given-up");
  });

  it("on one peer is sound again once that peer is replaced", async () => {
    const directory = temporaryFolder();
    const supervisor = await startCluster({ ...COMPARED, directory, repair: false });
    await allFollow(supervisor);
    await supervisor.propose("one");
    await supervisor.peer("p2").query("extra", LOCAL);
    expect(outcomes(await supervisor.scrub(), "state")).toEqual({ ...all("sound"), p2: "diverged" });
    await supervisor.replacePeer("p2");
    expect(outcomes(await supervisor.scrub(), "state")).toEqual({ p1: "sound", p3: "sound", p4: "sound" });
    await supervisor.stop();
    const peers = ["p1", "p3", "p4"].map((peer) => ({ peer, outcome: "sound" }));
    expect(await compare(directory)).toMatchObject({ code: 0, compared: { equal: true, peers } });
  });

  it("on all peers is called not deterministic, and no peer is stopped", async () => {
    const supervisor = await startCluster(COMPARED);
    await allFollow(supervisor);
    await supervisor.propose("thread");
    const report = await supervisor.scrub();
    expect(outcomes(report, "state")).toEqual(all("disputed"));
    expect(report.findings.at(-1)?.error).toMatchObject({
      code: "ERR_DIVERGED",
      message: expect.stringContaining("not deterministic"),
    });
    expect(await states(supervisor)).toEqual(all("up"));
  });

  it("is not compared unless the app says so", async () => {
    const supervisor = await startCluster({ machine: DIVERGING });
    await allFollow(supervisor);
    await supervisor.propose("thread");
    const report = await supervisor.scrub();
    expect(report).toMatchObject({ isSound: true, index: undefined });
    expect(outcomes(report, "state")).toEqual(all("skipped"));
  });

  it("is found by inspect --compare, which changes nothing", async () => {
    const directory = temporaryFolder();
    // An idle peer's snapshot would precede the change of its state.
    const supervisor = await startCluster({ machine: DIVERGING, directory, snapshotEvery: 0 });
    await allFollow(supervisor);
    const { index } = await supervisor.propose("one");
    await expect(compare(directory)).rejects.toThrow("is running");
    const peer = supervisor.peer("p2");
    // A peer that lags could be sent the diverged snapshot.
    for (const each of supervisor.peers) await applied(each, index);
    await peer.query("extra", LOCAL);
    for (const each of supervisor.peers) await each.snapshot();
    await supervisor.stop();
    const before = readFileSync(join(directory, "p2", "data.mdb"));
    const peers = [{ outcome: "sound" }, { peer: "p2", outcome: "diverged" }, { outcome: "sound" }];
    expect(await compare(directory)).toMatchObject({ code: 1, compared: { equal: false, peers } });
    expect(readFileSync(join(directory, "p2", "data.mdb")).equals(before)).toBe(true);
    expect(readdirSync(join(directory, "p2"))).not.toContain("diverged");
  });
});

const VALUES = ["text", 1.5, 2n ** 60n, { b: [1, undefined], 1: new Date(0) }, Uint8Array.of(1), "é".repeat(3_000)];

function mapCommand(n: number): unknown {
  const key = `${n % 5 === 0 ? "ü" : "k"}${(n * 7) % 23}`;
  return n % 4 === 3 ? { op: "delete", key } : { op: "put", key, value: VALUES[n % VALUES.length] };
}

function etcdCommand(n: number): unknown {
  const key = `k${(n * 7) % 11}`;
  const lease = BigInt(1 + Math.floor(n / 25));
  if (n % 25 === 0) return ["LeaseGrant", encode("LeaseGrantRequest", { ID: lease, TTL: 60 }), null];
  if (n % 25 === 24) return ["LeaseRevoke", encode("LeaseRevokeRequest", { ID: lease }), null];
  if (n % 25 === 12) return ["Compact", encode("CompactionRequest", { revision: Math.floor(n / 2) }), null];
  if (n % 25 === 21) return ["Purge", encode("PurgeRequest", {}), null];
  if (n % 4 === 3) return ["DeleteRange", encode("DeleteRangeRequest", { key }), null];
  return ["Put", encode("PutRequest", { key, value: Buffer.from(String(n)), lease: n % 2 === 0 ? lease : 0n }), null];
}

function objectCommand(n: number): unknown {
  const rows = lineOf(`row${n % 7}`, n % 4 === 0 ? REMOVED : String(n));
  return [COMMIT, "executor", `v${n + 1}`, 0, n === 0 ? ABSENT : `v${n}`, n, [[ROWS, `object${n % 3}`, rows]]];
}

it.each([
  ["the map", undefined, mapCommand],
  ["the durable map", durableKeyValueMap, mapCommand],
  ["etcd", etcdMachine, etcdCommand],
  ["the object store", ownModule("services/object/store/object-store"), objectCommand],
])(
  "%s raises no false alarm after a restart and an installed snapshot, under load",
  async (_what, machine, command) => {
    const supervisor = await startCluster({ machine, snapshotEvery: 20 });
    const session = supervisor.session();
    let count = 0;
    const propose = async (more: number) => {
      for (const end = count + more; count < end;) {
        const { result } = await session.propose(command(count++), { timeoutMs: 60_000 });
        if (command === objectCommand) expect(result).toBe(true);
      }
    };
    const [restarted, installed] = othersOf(supervisor, await allFollow(supervisor)) as [Peer, Peer];
    const recorder = new Recorder(supervisor);
    await installed.stop();
    await propose(115);
    await installed.start();
    await recorder.wait("snapshot", (event) => event.peer === installed.id && event.installed);
    await restarted.crash();
    await allFollow(supervisor);
    await propose(5);
    let isScrubbing = true;
    const load = (async () => {
      while (isScrubbing) await propose(1);
    })();
    // A peer that falls behind and installs another snapshot is skipped.
    for (let report: ScrubReport | undefined; report?.findings.every(({ outcome }) => outcome === "sound") !== true;) {
      report = await supervisor.scrub();
      expect(report.isSound).toBe(true);
    }
    isScrubbing = false;
    await load;
    expect(recorder.all("down")).toHaveLength(1);
  },
);

it("rejects a pass when the supervisor stops", async () => {
  const supervisor = await startCluster();
  const passes = [raftError(supervisor.scrub()), raftError(supervisor.scrub())];
  await supervisor.stop();
  expect(await Promise.all(passes)).toMatchObject([{ code: "ERR_STOPPED" }, { code: "ERR_STOPPED" }]);
});
