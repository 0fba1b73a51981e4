import { afterEach, beforeEach, describe, expect, test, vi } from "vitest";
import type { Membership } from "../../../../src/actors/supervision/members/membership.ts";
import { finish, MemoryMembers, MIB } from "../../fixtures/memory-members.ts";

vi.mock("../../../../src/timers.ts", async (original) => ({
  ...(await original<object>()),
  ...(await import("../../fixtures/global-timers.ts")),
}));

beforeEach(() => {
  vi.useFakeTimers();
});
afterEach(() => {
  vi.useRealTimers();
});

/** Yields a cluster for each step of the procedure: it was killed before that step, started again, and repeated. */
async function* repeatedAfterKills(procedure: (membership: Membership) => Promise<unknown>, isDamaged = false) {
  for (let fatal = 1, isKilled = true; isKilled; fatal++) {
    const cluster = await new MemoryMembers().start();
    cluster.filledBytes = MIB;
    if (isDamaged) cluster.damage("p2");
    let steps = 0;
    cluster.beforeStep = () => void (++steps === fatal && cluster.kill());
    procedure(cluster.membership).catch(() => {});
    await vi.advanceTimersByTimeAsync(2_000);
    isKilled = steps >= fatal;
    cluster.kill();
    cluster.beforeStep = () => {};
    await cluster.start();
    await finish(procedure(cluster.membership));
    yield cluster;
  }
}

describe.each([false, true])("after a kill at any step; the peer is damaged: %s", (isDamaged) => {
  test.each([{}, { directory: "new" }, { id: "p4" }, { id: "p4", directory: "new" }])(
    "a repeated replacement with %j ends with one successor",
    async (peer) => {
      for await (const cluster of repeatedAfterKills((membership) => membership.replace("p2", peer), isDamaged)) {
        expect(cluster.log).toEqual({ voters: ["p1", "p3", "p4"], learners: [], removed: ["p2"] });
        expect([...cluster.folders.keys()]).toEqual(["p1", "p3", "p4"]);
        expect(cluster.folders.get("p4")?.directory).toBe(peer.directory ?? "of-p2");
      }
    },
  );

  test("a repeated removal finishes", async () => {
    for await (const cluster of repeatedAfterKills((membership) => membership.remove("p2"), isDamaged)) {
      expect(cluster.log).toEqual({ voters: ["p1", "p3"], learners: [], removed: ["p2"] });
      expect(Object.keys(cluster.identity.peers)).toEqual(["p1", "p3"]);
    }
  });
});

test.each([1, 5])("a repeated resize to %i leaves nothing over", async (count) => {
  for await (const { log, folders } of repeatedAfterKills((membership) => membership.resize(count))) {
    expect([log.voters.length, log.learners]).toEqual([count, []]);
    expect([...folders.keys()]).toEqual(log.voters);
  }
});

test("a replacement that is repeated with another directory drops the first successor", async () => {
  const cluster = await new MemoryMembers().start();
  cluster.beforeStep = (step) => void (step === "caught-up" && cluster.kill());
  void cluster.membership.replace("p2", { directory: "first" });
  await vi.advanceTimersByTimeAsync(2_000);
  cluster.beforeStep = () => {};
  await cluster.start();
  await finish(cluster.membership.replace("p2", { directory: "second" }));
  expect(cluster.log).toEqual({ voters: ["p1", "p3", "p5"], learners: [], removed: ["p4", "p2"] });
  expect([...cluster.folders.values()].map(({ directory }) => directory)).toEqual(["of-p1", "of-p3", "second"]);
});

test("a repeated replacement finishes when the successor has become the leader", async () => {
  const cluster = await new MemoryMembers().start();
  cluster.beforeStep = (step) => void (step === "leave" && cluster.kill());
  void cluster.membership.replace("p2", {});
  await vi.advanceTimersByTimeAsync(2_000);
  expect(cluster.log.voters).toEqual(["p1", "p2", "p3", "p4"]);
  cluster.beforeStep = () => {};
  cluster.leader = "p4";
  await cluster.start();
  await finish(cluster.membership.replace("p2", {}));
  expect(cluster.log).toEqual({ voters: ["p1", "p3", "p4"], learners: [], removed: ["p2"] });
});

// A rebuild is refused while `cluster.json` lists a peer as leaving.
test.each(["fails", "is killed"])("a removal that %s before it is appended is called off", async (how) => {
  const cluster = await new MemoryMembers().start();
  const abort = new AbortController();
  cluster.membership.remove("p2", {}, { signal: abort.signal }).catch(() => {});
  await vi.advanceTimersByTimeAsync(10);
  expect(cluster.identity.leaving).toEqual(["p2"]);
  if (how === "fails") abort.abort();
  else {
    cluster.kill();
    await cluster.start();
  }
  await vi.advanceTimersByTimeAsync(2_000);
  expect([cluster.log.voters, cluster.identity.leaving]).toEqual([["p1", "p2", "p3"], []]);
});
