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

type Call = (membership: Membership) => Promise<unknown>;

const rest = () => vi.advanceTimersByTimeAsync(20_000);
const replace: Call = (membership) => membership.replace("p2", {});
const purge: Call = async (membership) => {
  const { voters, learners } = membership.configuration;
  for (const id of [...voters, ...learners]) await membership.renew(id, {}, {});
};

async function started() {
  const cluster = await new MemoryMembers().start();
  cluster.filledBytes = MIB;
  return cluster;
}

/** Kills the process before a step of the call, given by its name or number. @returns whether that step was reached. */
async function kill(cluster: MemoryMembers, call: Call, fatal: string | number): Promise<boolean> {
  let steps = 0;
  let isKilled = false;
  cluster.beforeStep = (step) => {
    isKilled = step === fatal || ++steps === fatal;
    if (isKilled) cluster.kill();
  };
  call(cluster.membership).catch(() => {});
  await vi.advanceTimersByTimeAsync(900);
  cluster.kill();
  cluster.beforeStep = () => {};
  return isKilled;
}

/** The stages at which the replacement of p2 by p4 can be left. */
const STAGES = {
  "the successor is a learner": { fatal: "caught-up", voters: ["p1", "p2", "p3"] },
  "both vote": { fatal: "leave", voters: ["p1", "p2", "p3", "p4"] },
  "neither votes": { fatal: "promote", voters: ["p1", "p3"] },
};
type Stage = keyof typeof STAGES;

/** A cluster whose process was killed at that stage. */
async function interrupted(stage: Stage, call = replace) {
  const cluster = await started();
  if (stage === "neither votes") cluster.damage("p2");
  await kill(cluster, call, STAGES[stage].fatal);
  expect(cluster.log.voters).toEqual(STAGES[stage].voters);
  return cluster;
}

async function expectAtRest(cluster: MemoryMembers, voters: number) {
  cluster.revive();
  await rest();
  const { log, membership } = cluster;
  const found = [log.voters.length, log.learners, membership.unfinished];
  expect(found, JSON.stringify([log, cluster.identity])).toEqual([voters, [], []]);
  // What is settled stays so.
  cluster.kill();
  await cluster.start();
  await rest();
  expect(cluster.log).toEqual(log);
  cluster.kill();
}

test.each(["replace", "purge", "repair"] as const)(
  "a start finishes a %s that was killed at any step",
  async (kind) => {
    for (let fatal = 1, isKilled = true; isKilled; fatal++) {
      const cluster = await started();
      isKilled = await kill(cluster, (membership) => membership.replace("p2", { kind }), fatal);
      await expectAtRest(await cluster.start(), 3);
      const kept = kind === "repair" ? ["p2@removed"] : [];
      if (cluster.created.length > 0) expect([...cluster.folders.keys()]).toEqual(["p1", "p3", "p4", ...kept]);
    }
  },
);

describe.each(Object.keys(STAGES) as Stage[])("when %s", (stage) => {
  const CALLS: [name: string, call: Call, voters: number][] = [
    ["no call", async () => {}, 3],
    ["the same call", replace, 3],
    ["naming another successor", (it) => it.replace("p2", { id: "other" }), 3],
    ["replacing the successor", (it) => it.replace("p4", {}), 3],
    ["replacing another peer", (it) => it.replace("p3", {}), 3],
    ["a purge", purge, 3],
    ["removing the peer", (it) => it.remove("p2"), 3],
    ["removing the successor", (it) => it.remove("p4"), stage === "neither votes" ? 2 : 3],
    ["adding a voter", (it) => it.add({}), 4],
    ...[1, 3, 4, 5].map((count): [string, Call, number] => [`resize(${count})`, (it) => it.resize(count), count]),
  ];

  describe.each(["nothing", "the successor", "the archive"])("and %s is down", (outage) => {
    async function restarted() {
      const cluster = await interrupted(stage);
      if (outage === "the successor") cluster.down.add("p4");
      cluster.isArchiveDown = outage === "the archive";
      return cluster.start();
    }

    test.each(CALLS)("%s ends with the right number of voters", async (_, call, voters) => {
      const cluster = await restarted();
      await finish(call(cluster.membership));
      await expectAtRest(cluster, voters);
    });

    test.each(CALLS.slice(1, 5))("%s keeps the number of voters if it is killed too, at any step", async (_, call) => {
      for (let fatal = 1, isKilled = true; isKilled; fatal++) {
        const cluster = await restarted();
        isKilled = await kill(cluster, call, fatal);
        await expectAtRest(await cluster.start(), 3);
      }
    });
  });

  test("the call can be repeated after the replacement was finished unasked", async () => {
    const cluster = await (await interrupted(stage)).start();
    await rest();
    expect(await finish(replace(cluster.membership))).toMatchObject({ id: "p4" });
    expect(cluster.identity.successions).toMatchObject([{ kind: "replace", end: "finished" }]);
  });
});

test.each(["is down", "is cut off", "lacks the archive", "is read-only"])(
  "a replacement whose successor %s waits, and is reported",
  async (obstacle) => {
    const cluster = await interrupted("both vote");
    if (obstacle === "is down") cluster.down.add("p4");
    cluster.isReachable = () => obstacle !== "is cut off";
    cluster.isArchiveDown = obstacle === "lacks the archive";
    await cluster.start({ isReadOnly: obstacle === "is read-only" });
    await rest();
    expect(cluster.log.removed).toEqual([]);
    expect(cluster.membership.unfinished).toEqual([{ peer: "p2", successor: "p4", isAmbiguous: false }]);
    await finish(cluster.membership.add({ learner: true }, { timeoutMs: 500 }));
  },
);

test("finishing precedes another change", async () => {
  const cluster = await (await interrupted("both vote")).start();
  await finish(cluster.membership.resize(5));
  expect(cluster.log.voters).toEqual(["p1", "p3", "p4", "p5", "p6"]);
});

describe("a successor", () => {
  test("is never a voter, nor a learner in another directory than the wanted one", async () => {
    const cluster = await started();
    const { membership } = cluster;
    await finish(membership.replace("p2", { id: "fresh" }));
    await finish(membership.add({ id: "spare", learner: true }));
    const { log } = cluster;
    await expect(finish(membership.replace("p3", { id: "fresh" }))).rejects.toThrow("never used again");
    await expect(finish(membership.replace("p3", { id: "spare", directory: "new" }))).rejects.toThrow("not in new");
    expect(cluster.log).toEqual(log);
  });

  test("is no unrelated learner in a purge, or for a removed peer", async () => {
    const cluster = await started();
    const { membership } = cluster;
    await finish(membership.add({ id: "spare", learner: true }));
    await finish(membership.renew("p2", {}, {}));
    await finish(membership.remove("p3"));
    for (const peer of [{}, { id: "spare" }])
      await expect(finish(membership.replace("p3", peer))).rejects.toThrow("removed already");
    expect(await finish(membership.replace("p4", {}))).toMatchObject({ id: "spare" });
  });

  test("that the app has added is its own again after the call has failed", async () => {
    const cluster = await started();
    await finish(cluster.membership.add({ id: "spare", learner: true }));
    cluster.isReachable = () => false;
    await expect(finish(replace(cluster.membership))).rejects.toMatchObject({ code: "ERR_TIMEOUT" });
    cluster.isReachable = () => true;
    await finish(cluster.membership.promote("spare"));
    await expectAtRest(cluster, 4);
  });

  test("is promoted although the call fails after the old voter's removal", async () => {
    const cluster = await started();
    cluster.damage("p2");
    cluster.isReachable = () => cluster.log.removed.length === 0;
    await expect(finish(replace(cluster.membership))).rejects.toMatchObject({ code: "ERR_TIMEOUT" });
    cluster.isReachable = () => true;
    await expectAtRest(cluster, 3);
  });
});

describe("a record of an earlier version", () => {
  /** @param voters how many there were when the replacement began. */
  async function upgraded(stage: Stage, { voters = 3, leaving = [] as string[] } = {}) {
    const cluster = await interrupted(stage);
    cluster.identity = {
      ...cluster.identity,
      leaving,
      successions: [{ peer: "p2", successor: "p4", isVoter: true, voters }],
    };
    await cluster.start();
    await rest();
    return cluster;
  }

  test.each<[string, Call, number]>([
    ["the same call", replace, 3],
    ["a purge", purge, 3],
    ["removing the peer", (it) => it.remove("p2"), 3],
    ["resizing", (it) => it.resize(4), 4],
  ])("removes nobody, and is reported until %s settles it", async (_, call, voters) => {
    for (const stage of ["both vote", "the successor is a learner"] as const) {
      const cluster = await upgraded(stage);
      expect(cluster.log.removed).toEqual([]);
      expect(cluster.membership.unfinished).toEqual([{ peer: "p2", successor: "p4", isAmbiguous: true }]);
      await finish(call(cluster.membership));
      await expectAtRest(cluster, voters);
    }
  });

  test.each([2, 4])("costs no voter if the cluster was resized from %i since", async (voters) => {
    for (const call of [replace, purge]) {
      const cluster = await upgraded("both vote", { voters });
      await finish(call(cluster.membership));
      await expectAtRest(cluster, 4);
    }
  });

  test("is finished if the old voter is removed, or was being removed", async () => {
    await expectAtRest(await upgraded("neither votes"), 3);
    await expectAtRest(await upgraded("both vote", { leaving: ["p2"] }), 3);
  });
});
