import { readdirSync } from "node:fs";
import { describe, expect, it } from "vitest";
import type { Supervisor } from "../../../../src/actors/app/supervisor.ts";
import { KvClient } from "../../../../src/cluster/kv/client.ts";
import { until } from "../../../soak/load.ts";
import { expectEverywhere, underLoad } from "../../fixtures/appends.ts";
import {
  allFollow,
  othersOf,
  PATIENT,
  Recorder,
  raftError,
  startCluster,
  temporaryFolder,
} from "../../fixtures/cluster.ts";

const idsOf = (supervisor: Supervisor) => supervisor.peers.map(({ id }) => id);
const foldersOf = ({ directory }: Supervisor) =>
  readdirSync(directory)
    .filter((name) => /p\d/.test(name))
    .sort();

async function metric(supervisor: Supervisor, name: string) {
  return (await supervisor.metrics()).find((found) => found.name === name)?.values;
}

it("grows from one voter to five and shrinks to one under load, and restarts after each step", async () => {
  const directory = temporaryFolder();
  let supervisor = await startCluster({ peers: 1, directory, snapshotEvery: 50 });
  for (const count of [3, 5, 3, 1]) {
    const value = await underLoad(supervisor, `to ${count}`, () => supervisor.resize(count));
    const { configuration } = supervisor;
    expect(configuration.voters).toHaveLength(count);
    expect(idsOf(supervisor)).toEqual(configuration.voters);
    expect(foldersOf(supervisor)).toEqual(configuration.voters);
    expect(supervisor.links()).toHaveLength(count * (count - 1));
    await supervisor.stop();
    supervisor = await startCluster({ peers: 1, directory, snapshotEvery: 50 });
    expect(supervisor.configuration).toEqual(configuration);
    expect(idsOf(supervisor)).toEqual(configuration.voters);
    await allFollow(supervisor);
    await expectEverywhere(supervisor, `to ${count}`, value);
    await supervisor.session().propose({ op: "delete", key: `to ${count}` }, PATIENT);
  }
  expect((await supervisor.addPeer()).id).toBe("p6");
}, 120_000);

it("adds, promotes and removes a peer, and reports each step", async () => {
  const lines: string[] = [];
  const log = (line: string) => void lines.push(line);
  const supervisor = await startCluster({ logger: { debug: log, info: log, warn: log, error: log } });
  const events = new Recorder(supervisor);
  await supervisor.propose({ op: "put", key: "k", value: 1 });

  const peer = await supervisor.addPeer({ id: "extra", learner: true });
  expect(supervisor.configuration).toEqual({ voters: ["p1", "p2", "p3"], learners: ["extra"], removed: [] });
  expect(supervisor.peer("extra")).toBe(peer);
  expect(await peer.status()).toMatchObject({ state: "up", isLearner: true });
  expect(await metric(supervisor, "flotilla_peer_learner")).toContainEqual({ labels: { peer: "extra" }, value: 1 });
  await expectEverywhere(supervisor, "k", 1);
  expect((await raftError(supervisor.transferLeadership("extra"))).message).toContain("extra is a learner");

  await supervisor.promotePeer("extra");
  expect(await peer.status()).toMatchObject({ isLearner: false });
  await supervisor.transferLeadership("extra");
  const before = await supervisor.counters();
  await supervisor.removePeer("extra");
  expect(supervisor.configuration).toEqual({ voters: ["p1", "p2", "p3"], learners: [], removed: ["extra"] });
  const after = await supervisor.counters();
  expect(after.bytes).toBeGreaterThanOrEqual(before.bytes);
  expect(after.byType.AppendEntries).toBeGreaterThanOrEqual(before.byType.AppendEntries);
  expect(Object.keys(after.byPeer)).toEqual(["p1", "p2", "p3"]);

  for (const call of [
    peer.status(),
    peer.start(),
    peer.query({ op: "size" }),
    peer.propose({ op: "get", key: "k" }),
    peer.snapshot(),
  ].map(raftError)) {
    expect(await call).toMatchObject({ code: "ERR_UNKNOWN_PEER", message: expect.stringContaining("removed") });
  }
  await events.wait("membership", undefined, 3);
  expect(events.all("membership").map(({ change }) => change)).toEqual(["added", "promoted", "removed"]);
  expect(lines).toContain("extra was promoted to a voter; the voters are p1, p2, p3, extra");
  expect(await metric(supervisor, "flotilla_membership_changes_total")).toMatchObject(
    [1, 1, 1].map((value) => ({ value })),
  );
});

it("replaces every peer twice under load, the leader too, while a watch misses nothing", async () => {
  const supervisor = await startCluster({ snapshotEvery: 0 });
  const client = new KvClient(supervisor);
  const { index: after } = await supervisor.propose({ op: "put", key: "start", value: 0 });
  const watch = client.watch({ key: "step", after });
  await underLoad(supervisor, "log", async () => {
    for (let step = 1; step <= 6; step++) {
      expect((await supervisor.replacePeer(`p${step}`)).id).toBe(`p${step + 3}`);
      await client.put("step", step, PATIENT);
      expect((await watch.next()).value).toMatchObject({ value: step });
    }
  });
  await watch.return();
  expect(idsOf(supervisor)).toEqual(["p7", "p8", "p9"]);
  expect(foldersOf(supervisor)).toEqual(["p7", "p8", "p9"]);
}, 120_000);

it("replaces a dead voter from a snapshot, with two of three up", async () => {
  const supervisor = await startCluster({ restart: false, snapshotEvery: 0 });
  const leader = await allFollow(supervisor);
  await supervisor.propose({ op: "put", key: "k", value: "x".repeat(500_000) });
  for (const peer of supervisor.peers) await peer.snapshot();
  await leader.crash();
  const events = new Recorder(supervisor);
  await underLoad(supervisor, "log", () => supervisor.replacePeer(leader.id, { id: "fresh" }));
  // There were never four voters, whose majority would have needed all three that run.
  expect(events.all("membership").map(({ configuration }) => configuration.voters.length)).toEqual([3, 3, 3]);
  await expectEverywhere(supervisor, "k", "x".repeat(500_000));
});

it("runs changes that are requested together one after the other, even while the app is blocked", async () => {
  const supervisor = await startCluster({ peers: 1 });
  const first = supervisor.addPeer();
  const second = supervisor.addPeer();
  const deadline = performance.now() + 20_000;
  // The second peer's folder is created when the first change is over.
  while (!foldersOf(supervisor).includes("p3") && performance.now() < deadline) {
    Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 20);
  }
  expect(foldersOf(supervisor)).toEqual(["p1", "p2", "p3"]);
  expect([(await first).id, (await second).id]).toEqual(["p2", "p3"]);
  expect(supervisor.configuration.voters).toEqual(["p1", "p2", "p3"]);
});

describe("refusals", () => {
  it("of bad arguments, used ids and the last voter", async () => {
    const supervisor = await startCluster({ peers: 1 });
    const refused = async (call: Promise<unknown>, code: string, text: string) =>
      expect(await raftError(call)).toMatchObject({ code, message: expect.stringContaining(text) });
    await refused(supervisor.addPeer({ id: "../x" }), "ERR_INVALID_OPTION", "../x");
    await refused(supervisor.addPeer({ lerner: true } as object), "ERR_INVALID_OPTION", "did you mean learner");
    await refused(supervisor.addPeer({}, { timeoutMs: -1 }), "ERR_INVALID_OPTION", "timeoutMs");
    await refused(supervisor.addPeer({}, { signal: AbortSignal.abort() }), "ERR_ABORTED", "aborted");
    await refused(supervisor.resize(0), "ERR_INVALID_OPTION", "from 1 to 64");
    await refused(supervisor.addPeer({ id: "P1" }), "ERR_MEMBERSHIP", "never used again");
    await refused(supervisor.removePeer("p9"), "ERR_UNKNOWN_PEER", "p9");
    await refused(supervisor.promotePeer("p9"), "ERR_UNKNOWN_PEER", "p9");
    await refused(supervisor.removePeer("p1"), "ERR_MEMBERSHIP", "only voter");
    await refused(supervisor.transferLeadership(), "ERR_MEMBERSHIP", "no other voter");
    await supervisor.replacePeer("p1");
    await refused(supervisor.addPeer({ id: "p1" }), "ERR_MEMBERSHIP", "never used again");
    expect(foldersOf(supervisor)).toEqual(["p2"]);
  });

  it("of a change that would lose the quorum", async () => {
    const supervisor = await startCluster();
    const [stopped, other] = othersOf(supervisor, await allFollow(supervisor));
    await stopped?.stop();
    const error = await raftError(supervisor.removePeer(other?.id ?? ""));
    expect(error).toMatchObject({
      code: "ERR_MEMBERSHIP",
      message: expect.stringContaining(`running: ${stopped?.id}`),
    });
    await other?.pause();
    expect(await raftError(supervisor.addPeer())).toMatchObject({ code: "ERR_MEMBERSHIP" });
    await other?.resume();
    await supervisor.resize(2);
    expect(supervisor.configuration.removed).toEqual([stopped?.id]);
  });
});

describe("a peer that cannot catch up", () => {
  /** A cluster in which every new peer is cut off. */
  async function partitioned() {
    const supervisor = await startCluster();
    await allFollow(supervisor);
    await supervisor.faults.partition(["p1", "p2", "p3"]);
    return supervisor;
  }

  it("leaves nothing behind when the call is aborted or times out", async () => {
    const supervisor = await partitioned();
    const abort = new AbortController();
    const added = raftError(supervisor.addPeer({}, { signal: abort.signal }));
    await until("p4 is a learner", () => supervisor.configuration.learners.includes("p4"));
    const queued = await raftError(supervisor.resize(5, { timeoutMs: 10 }));
    expect(queued).toMatchObject({ code: "ERR_TIMEOUT", message: expect.stringContaining("earlier changes") });
    abort.abort();
    expect(await added).toMatchObject({ code: "ERR_ABORTED" });
    expect(await raftError(supervisor.replacePeer("p1", {}, { timeoutMs: 30 }))).toMatchObject({ code: "ERR_TIMEOUT" });
    await until("they are gone", () => supervisor.peers.length === 3 && foldersOf(supervisor).length === 3);
    expect(supervisor.configuration).toMatchObject({ voters: ["p1", "p2", "p3"], learners: [] });
  });

  it("cannot be started once its folder is deleted, while its removal waits for a quorum", async () => {
    const supervisor = await partitioned();
    const added = raftError(supervisor.addPeer());
    await until("p4 is a learner", () => supervisor.configuration.learners.includes("p4"));
    const learner = supervisor.peer("p4");
    await supervisor.faults.partition(["p1"], ["p2"], ["p3"]);
    await learner.stop();
    await added;
    await until("its folder is deleted", () => !foldersOf(supervisor).includes("p4"));
    expect(await raftError(learner.start())).toMatchObject({ code: "ERR_UNKNOWN_PEER" });
    await supervisor.faults.heal();
    await until("it is removed", () => supervisor.peers.length === 3);
  });

  it("does not delay stop(), and a repeated call after the next start finishes the job", async () => {
    const directory = temporaryFolder();
    const first = await startCluster({ directory });
    await first.faults.partition(["p1", "p2", "p3"]);
    const calls = [first.replacePeer("p1"), first.resize(5)].map(raftError);
    await until("p4 is a learner", () => first.configuration.learners.includes("p4"));
    await first.stop();
    calls.push(raftError(first.addPeer()));
    for (const call of calls) expect(await call).toMatchObject({ code: "ERR_STOPPED" });

    const supervisor = await startCluster({ directory });
    expect(supervisor.configuration).toMatchObject({ learners: ["p4"] });
    expect((await supervisor.replacePeer("p1")).id).toBe("p4");
    expect(supervisor.configuration).toEqual({ voters: ["p2", "p3", "p4"], learners: [], removed: ["p1"] });
  });
});
