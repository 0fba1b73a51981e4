import { describe, expect, it } from "vitest";
import type { RaftOptions } from "../../src/raft/options.ts";
import { checkConformance } from "../../src/tools/testing/conformance.ts";
import { replay } from "../../src/tools/testing/replay.ts";
import { recording } from "../tools/testing/recording.ts";
import { Cluster } from "./cluster.ts";
import { Disk } from "./disk.ts";
import { pack } from "./entries.ts";
import { ELECTION_MS, HEARTBEAT_MS, type Peer } from "./harness.ts";

const PROBE_MS = 4_000;
const [, TIMEOUT_MS] = ELECTION_MS;
const OPTIONS = { probeMs: PROBE_MS, leaseMs: 80 } satisfies Partial<RaftOptions>;

/** A cluster that has been asleep for longer than any stickiness or lease lasts. */
function sleeping(cluster = Cluster.of(3, OPTIONS)) {
  cluster.run(5 * TIMEOUT_MS);
  const leader = cluster.leader as Peer;
  const [one, other] = cluster.running.filter((peer) => peer !== leader) as [Peer, Peer];
  expect(isAsleep(cluster)).toBe(true);
  return { cluster, leader, one, other, term: leader.raft.currentTerm };
}

/** Whether no timer of a running peer is due for a long time. */
function isAsleep({ running, now }: Cluster): boolean {
  return running.every(({ raft }) => raft.isQuiescent && raft.wakeAt > now + 2 * TIMEOUT_MS);
}

/** Lets time pass. @returns how many messages were sent. */
function countMessages(cluster: Cluster, ms: number): number {
  let count = 0;
  for (let passed = 0; passed < ms; passed++) {
    cluster.pass(1);
    for (; cluster.wire.length > 0; count++) cluster.deliver(0);
  }
  return count;
}

const wake = (cluster: Cluster, peer: Peer) => cluster.act(peer, ({ raft, now }) => raft.wake(now));
const propose = (cluster: Cluster, peer: Peer) => cluster.act(peer, ({ raft, now }) => raft.propose(pack(["x"]), now));

describe("an idle cluster", () => {
  it.each([1, 3, 5])("of %i exchanges only probes, and keeps its leader", (size) => {
    const { cluster, leader, term } = sleeping(Cluster.of(size, OPTIONS));
    expect(countMessages(cluster, 3 * PROBE_MS)).toBe(3 * 2 * (size - 1));
    expect(leader.facts).toMatchObject({ role: "leader", currentTerm: term });
  });

  it("keeps its heartbeats without probeMs", () => {
    const cluster = Cluster.of(3);
    cluster.run(5 * TIMEOUT_MS);
    expect(countMessages(cluster, 100 * HEARTBEAT_MS)).toBeGreaterThanOrEqual(200);
  });

  it("keeps its heartbeats while it is recorded, so that the records replay and conform", () => {
    const { make, records } = recording();
    const cluster = Cluster.of(3, OPTIONS, undefined, make);
    cluster.run(5 * TIMEOUT_MS);
    for (const peer of cluster.running) wake(cluster, peer);
    expect(countMessages(cluster, 10 * HEARTBEAT_MS)).toBeGreaterThanOrEqual(20);
    expect(checkConformance(records()).accepted).toBe(true);
    for (const record of records()) replay(record);
  });

  it("elects a follower without probeMs in the ordinary time, although its leader was quiescent", () => {
    const cluster = Cluster.of(3);
    cluster.run(5 * TIMEOUT_MS);
    const leader = cluster.leader as Peer;
    while (cluster.wire.length === 0) cluster.pass(1);
    expect(cluster.wire.map(({ message }) => message.type)).toEqual(["AppendEntries", "AppendEntries"]);
    for (const { message } of cluster.wire) Object.assign(message, { isQuiescent: true });
    while (cluster.wire.length > 0) cluster.deliver(0);
    cluster.crash(leader.id);
    expect(cluster.running.map(({ raft }) => raft.isQuiescent)).toEqual([false, false]);
    cluster.run(3 * TIMEOUT_MS);
    expect(cluster.running.map(({ raft }) => raft.role)).toContain("leader");
  });

  it("repeats a quiescent heartbeat that was lost", () => {
    const { cluster, leader, one, term } = sleeping();
    wake(cluster, leader);
    cluster.run(2);
    cluster.blocked.add(`${leader.id}>${one.id}`);
    cluster.run(3 * HEARTBEAT_MS);
    expect([leader.raft.isQuiescent, one.raft.isQuiescent]).toEqual([true, false]);
    cluster.heal();
    cluster.run(2 * HEARTBEAT_MS);
    expect(isAsleep(cluster)).toBe(true);
    expect(one.raft.currentTerm).toBe(term);
  });

  it("sleeps without a dead follower, and brings it up to date when it is back", () => {
    const { cluster, leader, one, term } = sleeping();
    cluster.crash(one.id);
    propose(cluster, leader);
    cluster.run(3 * TIMEOUT_MS);
    expect(isAsleep(cluster)).toBe(true);
    expect(countMessages(cluster, PROBE_MS)).toBe(3);
    cluster.restart(one.id);
    cluster.run(4 * TIMEOUT_MS);
    expect(one.log).toEqual(leader.log);
    expect(isAsleep(cluster)).toBe(true);
    expect(one.raft.currentTerm).toBe(term);
  });

  it("is not disrupted by a restarted follower that has the whole log", () => {
    const { cluster, leader, one, term } = sleeping();
    cluster.restart(one.id);
    cluster.run(4 * TIMEOUT_MS);
    expect(one.facts).toMatchObject({ leader: leader.id, currentTerm: term });
  });

  it("wakes to add and promote a learner, which then sleeps too", () => {
    const disks = Object.fromEntries([..."abcd"].map((id) => [id, new Disk([..."abc"])]));
    const cluster = new Cluster(disks, OPTIONS);
    cluster.crash("d");
    const { leader } = sleeping(cluster);
    cluster.restart("d");
    for (const type of ["add", "promote"] as const) {
      const change = () => leader.raft.changeMembership({ type, peer: "d" }, 0, cluster.now);
      cluster.act(leader, () => expect(change()).toMatch(/^(lagging|no-quorum)$/));
      cluster.run(HEARTBEAT_MS);
      cluster.act(leader, () => expect(change()).toHaveProperty("lastIndex"));
      cluster.run(4 * TIMEOUT_MS);
      expect(isAsleep(cluster)).toBe(true);
    }
    expect(cluster.peer("d").raft.committedConfiguration.voters).toContain("d");
  });
});

describe("a sleeping leader", () => {
  it("commits a command at once, and stays awake for an election timeout", () => {
    const { cluster, leader, term } = sleeping();
    propose(cluster, leader);
    cluster.run(2);
    expect(leader.facts).toMatchObject({ currentTerm: term, commitIndex: leader.raft.log.lastIndex });
    cluster.run(TIMEOUT_MS - HEARTBEAT_MS);
    expect(cluster.running.some(({ raft }) => raft.isQuiescent)).toBe(false);
    cluster.run(4 * HEARTBEAT_MS);
    expect(isAsleep(cluster)).toBe(true);
  });

  it("has no lease, even right after a probe, and confirms a read with a round", () => {
    const { cluster, leader } = sleeping();
    cluster.run(leader.raft.wakeAt - cluster.now + 2);
    expect(leader.raft.leaseIndex(cluster.now)).toBeUndefined();
    cluster.run(TIMEOUT_MS);
    cluster.act(leader, ({ raft }) => raft.read(7));
    expect(leader.raft.leaseIndex(cluster.now)).toBeUndefined();
    expect(leader.released).toEqual([]);
    cluster.run(2);
    expect(leader.released).toEqual([{ id: 7, index: leader.raft.commitIndex }]);
    expect(leader.raft.leaseIndex(cluster.now)).toBe(leader.raft.commitIndex);
  });

  it.each([
    ["it is woken", true, 0],
    ["its next probe", false, PROBE_MS],
  ])("without a majority steps down an election timeout after %s", (_, isWoken, waitMs) => {
    const { cluster, leader } = sleeping();
    cluster.partition();
    if (isWoken) wake(cluster, leader);
    cluster.run(waitMs + TIMEOUT_MS + 2 * HEARTBEAT_MS);
    expect(leader.raft.role).not.toBe("leader");
  });

  it("is woken by a follower that wakes, so that nobody campaigns", () => {
    const { cluster, one, term } = sleeping();
    wake(cluster, one);
    cluster.run(3 * HEARTBEAT_MS);
    expect(isAsleep(cluster)).toBe(true);
    expect(one.raft.currentTerm).toBe(term);
  });

  it("is woken by the pre-vote of a follower whose notice was lost", () => {
    const { cluster, one, term } = sleeping();
    wake(cluster, one);
    cluster.wire = [];
    cluster.run(2 * TIMEOUT_MS);
    expect(isAsleep(cluster)).toBe(true);
    expect(one.raft.currentTerm).toBe(term);
  });
});

describe("a sleeping leader that hangs is replaced", () => {
  type Sleeping = ReturnType<typeof sleeping>;
  const cases: [string, (sleep: Sleeping) => void, number][] = [
    ["an election timeout after one follower is woken", ({ cluster, one }) => wake(cluster, one), TIMEOUT_MS],
    [
      "an election timeout after a read at a follower",
      ({ cluster, one }) =>
        cluster.act(one, ({ raft, now }) => {
          raft.read(1);
          raft.advance(now);
        }),
      TIMEOUT_MS,
    ],
    [
      "at once when its death is reported",
      ({ cluster, leader }) => {
        for (const peer of cluster.running) {
          cluster.act(peer, ({ raft, now }) => raft.peerDied(leader.id, leader.disk.incarnation, now));
        }
      },
      0,
    ],
    ["when its probe is overdue", () => {}, 1.5 * PROBE_MS],
  ];
  it.each(cases)("%s", (_, act, withinMs) => {
    const sleep = sleeping();
    sleep.cluster.crash(sleep.leader.id);
    act(sleep);
    sleep.cluster.run(withinMs + 2 * HEARTBEAT_MS);
    expect(sleep.cluster.leader?.raft.currentTerm).toBe(sleep.term + 1);
  });
});
