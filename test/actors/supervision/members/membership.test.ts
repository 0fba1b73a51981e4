import { expect, test, vi } from "vitest";
import type { AdminRequest } from "../../../../src/actors/shared/protocol.ts";
import { Membership, type MembershipOptions } from "../../../../src/actors/supervision/members/membership.ts";
import { stallMsOf } from "../../../../src/actors/supervision/operation.ts";
import { Leadership, type LeadershipOptions } from "../../../../src/actors/supervision/peers/leadership.ts";
import { RunningOperations } from "../../../../src/actors/supervision/running-operations.ts";

test("a replacement that is aborted while the old peer's removal commits keeps the successor", async () => {
  const abort = new AbortController();
  const asked: AdminRequest[] = [];
  const retired: string[] = [];
  const administer = async (request: AdminRequest) => {
    asked.push(request);
    if (request.type === "add") membership.onCommitted({ voters: ["a", "b", "c"], learners: ["d"] });
    else if (request.type === "remove") abort.abort();
    else if (abort.signal.aborted) membership.onCommitted({ voters: ["a", "b"], learners: ["d"], removed: ["c"] });
    return undefined;
  };
  const peer = { administer, start: async () => {}, isStarting: false };
  const peers = new Map(["a", "b", "c"].map((id) => [id, peer]));
  const status = (id: string) => ({
    state: id === "c" ? "given-up" : "up",
    role: id === "a" ? "leader" : "follower",
    currentTerm: 1,
  });
  const settings = { heartbeatMs: 1, electionMs: [10, 20] } as const;
  const leadership = new Leadership({
    peers,
    statusTable: { status },
    settings,
    configuration: () => membership.configuration,
    emit() {},
  } as unknown as LeadershipOptions);
  const operations = new RunningOperations(stallMsOf(settings.electionMs));
  const membership: Membership = new Membership({
    leadership,
    operations,
    peers,
    settings,
    initial: ["a", "b", "c"],
    retired: [],
    successions: [],
    record: async () => {},
    progressOf: () => 0,
    onConfiguration() {},
    emit() {},
    create: async (id: string) => void peers.set(id, peer),
    retire: async (id: string) => void retired.push(id),
  } as unknown as MembershipOptions);
  membership.onStarted();
  await expect(membership.replace("c", { id: "d" }, { signal: abort.signal })).rejects.toMatchObject({
    code: "ERR_ABORTED",
  });
  await vi.waitFor(() => expect(retired).toContain("c"), 60_000);
  operations.stop();
  await membership.stop();
  expect([asked.filter(({ type }) => type === "remove"), retired]).toEqual([[{ type: "remove", peer: "c" }], ["c"]]);
});

test("the addition of a peer waits while that loads its state machine, for longer than a step may stall", async () => {
  const started = Promise.withResolvers<void>();
  let polls = 0;
  const loading = {
    start: () => started.promise,
    get isLoading() {
      if (++polls === 10) started.reject(new Error("its watchdog has ended it"));
      return true;
    },
  };
  const peers = new Map<string, object>([["a", { administer: async () => {} }]]);
  const settings = { heartbeatMs: 1, electionMs: [10, 20] } as const;
  const leadership = new Leadership({
    peers,
    statusTable: { status: (id: string) => ({ state: id === "a" ? "up" : "down", role: "leader", currentTerm: 1 }) },
    settings,
    configuration: () => membership.configuration,
    emit() {},
  } as unknown as LeadershipOptions);
  const operations = new RunningOperations(1);
  const membership: Membership = new Membership({
    leadership,
    operations,
    peers,
    settings,
    initial: ["a"],
    retired: [],
    successions: [],
    record: async () => {},
    onConfiguration() {},
    emit() {},
    create: async (id: string) => void peers.set(id, loading),
    retire: async () => {},
  } as unknown as MembershipOptions);
  membership.onStarted();
  await expect(membership.add({ id: "b", learner: true }, {})).rejects.toThrow("its watchdog has ended it");
  operations.stop();
  await membership.stop();
});
