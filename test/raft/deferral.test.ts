import { describe, expect, it } from "vitest";
import { handleAdminRequest } from "../../src/actors/peer/admin-requests.ts";
import type { Outgoing } from "../../src/raft/effects.ts";
import type { RaftOptions } from "../../src/raft/options.ts";
import { Disk } from "./disk.ts";
import { elect, Peer } from "./harness.ts";

const DELAY_MS = 5;
const HEARTBEAT_MS = 50;
const OPTIONS = {
  heartbeatMs: HEARTBEAT_MS,
  commitNewsMs: DELAY_MS,
  majorityFirstMs: DELAY_MS,
  maxDeferredBytes: 10_000,
  snapshotTail: 1_000,
};

/** Three peers whose messages take no time, just after a heartbeat. "a" leads, and "c" is spare. */
function cluster(options: Partial<RaftOptions> = {}, sinceElectionMs = HEARTBEAT_MS) {
  const ids = ["a", "b", "c"];
  const peers = ids.map((id) => new Peer(id, Disk.holding(ids, []), { ...OPTIONS, ...options }));
  const [leader, , spare] = peers as [Peer, Peer, Peer];
  const deaf = new Set<string>();
  const deliver = (from: string, sent: readonly Outgoing[]) => {
    for (const { to, message } of sent)
      if (!deaf.has(to)) deliver(to, (peers[ids.indexOf(to)] as Peer).receive(from, message));
  };
  const tick = (ms: number) => deliver("a", leader.tick(ms));
  const lag = () => leader.raft.log.lastIndex - spare.raft.log.lastIndex;
  /** Proposes a command in each millisecond. @returns the most entries that the spare has lacked. */
  const write = (count: number, command = "x") => {
    let most = 0;
    for (let at = 0; at < count; at++) {
      deliver("a", leader.propose(command));
      most = Math.max(most, lag());
      tick(1);
    }
    return most;
  };
  const setWaiting = (isWaiting: boolean) => {
    spare.raft.setWaiting(isWaiting);
    const sent = spare.settle();
    deliver("c", sent);
    return sent;
  };
  deliver("a", elect(leader, "b"));
  tick(sinceElectionMs);
  return { leader, spare, peers, deaf, deliver, tick, lag, write, setWaiting };
}

describe("with `maxDeferredBytes` a spare follower gets its entries", () => {
  it("with each heartbeat, while commands follow one another", () => {
    const { leader, spare, write } = cluster();
    expect(write(3 * HEARTBEAT_MS)).toBe(HEARTBEAT_MS);
    expect(spare.log).toEqual(leader.log);
    expect(spare.raft.commitIndex).toBe(leader.raft.log.lastIndex);
  });

  it("when the commands pause, and all followers learn of the last commit", () => {
    const { leader, peers, write, tick } = cluster();
    write(20);
    tick(DELAY_MS - 1);
    for (const { raft } of peers) expect(raft.commitIndex).toBe(leader.raft.log.lastIndex);
  });

  it("when a commit takes `majorityFirstMs`, however many commands follow", () => {
    const { leader, deaf, write, lag } = cluster();
    write(20);
    deaf.add("b");
    write(DELAY_MS - 1);
    expect(lag()).toBe(20 + DELAY_MS - 1);
    write(1);
    expect(leader.raft.commitIndex).toBe(leader.raft.log.lastIndex);
  });

  it("once enough bytes wait", () => {
    expect(cluster().write(100, "x".repeat(1_000))).toBe(10 + DELAY_MS - 1);
  });

  it("once it lacks as many as a snapshot would keep", () => {
    expect(cluster({ snapshotTail: 10 }).write(100)).toBe(10 + DELAY_MS - 1);
  });

  it.each<[string, (leader: Peer, spare: Peer) => unknown]>([
    ["a transfer", (leader) => leader.raft.transferLeadership("c", leader.now)],
    ["a linearizable read", (_, spare) => spare.raft.read(1)],
    ["a client that begins to wait", (_, spare) => spare.raft.setWaiting(true)],
    ["`sendDeferred`", (leader) => leader.raft.sendDeferred()],
  ])("at once for %s", (_, need) => {
    const { leader, spare, write, deliver } = cluster();
    write(20);
    const { commitIndex } = leader.raft;
    need(leader, spare);
    for (const peer of [leader, spare]) deliver(peer.id, peer.settle());
    expect(spare.raft.commitIndex).toBeGreaterThanOrEqual(commitIndex);
  });

  it("after `majorityFirstMs` for as long as clients wait there", () => {
    const { write, setWaiting } = cluster();
    write(20);
    expect(setWaiting(true)).toHaveLength(1);
    write(DELAY_MS);
    expect(write(100)).toBe(DELAY_MS);
    // A watch that is answered and renewed between two replies costs no message.
    expect([...setWaiting(false), ...setWaiting(true)]).toEqual([]);
    setWaiting(false);
    expect(write(150)).toBe(HEARTBEAT_MS);
  });

  it("in the same way if they began to wait while the cluster slept, which goes on sleeping", () => {
    const { spare, write, tick, setWaiting } = cluster({ probeMs: 10_000 });
    for (let beat = 0; beat < 10; beat++) tick(HEARTBEAT_MS);
    expect(spare.raft.isQuiescent).toBe(true);
    expect(setWaiting(true)).toEqual([]);
    expect(write(100)).toBe(DELAY_MS);
  });
});

it("without `maxDeferredBytes`, `majorityFirstMs` limits the delay, and a follower reports no clients", () => {
  const { write, setWaiting } = cluster({ maxDeferredBytes: undefined });
  expect(write(100)).toBe(DELAY_MS);
  expect(setWaiting(true)).toEqual([]);
});

it.each([
  { type: "transfer", to: "c" },
  { type: "caught-up", peer: "c" },
] as const)("a new leader grants the request $type for its spare follower before the first heartbeat", (request) => {
  const { leader, write } = cluster({}, 0);
  const { raft } = leader;
  const transferLeadership = (to: string) => raft.transferLeadership(to, leader.now);
  const driver = { raft, wake() {}, sendDeferred: () => raft.sendDeferred(), transferLeadership };
  const answers = [1, 2].map(() => {
    write(3);
    return handleAdminRequest(driver as never, request, raft.currentTerm, leader.now);
  });
  expect(answers).toEqual(["lagging", undefined]);
});
