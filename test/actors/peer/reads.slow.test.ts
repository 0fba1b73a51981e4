import { setTimeout as sleep } from "node:timers/promises";
import { describe, expect, it, onTestFinished } from "vitest";
import { KvClient } from "../../../src/cluster/kv/client.ts";
import { allFollow, othersOf, PATIENT, raftError, startCluster } from "../fixtures/cluster.ts";

const get = { op: "get", key: "k" };

describe("a query", () => {
  it("to a follower reflects all commands that were acknowledged before it", async () => {
    const supervisor = await startCluster();
    const leader = await allFollow(supervisor);
    for (let value = 0; value < 50; value++) {
      await supervisor.propose({ op: "put", key: "k", value }, PATIENT);
      for (const peer of othersOf(supervisor, leader)) {
        // A follower refuses while it knows no leader. Its first answer counts.
        const ask = () => peer.query(get, PATIENT).catch((error) => error.code);
        let answer = await ask();
        while (answer === "ERR_NOT_LEADER") answer = await sleep(10).then(ask);
        expect(answer).toBe(value);
      }
    }
  });

  it("to a follower without a leader is refused, or answered when there is a leader again", async () => {
    const supervisor = await startCluster();
    const leader = await allFollow(supervisor);
    const [follower] = othersOf(supervisor, leader);
    if (follower === undefined) throw new Error("no follower");
    await supervisor.faults.isolate(follower.id);
    const error = await raftError(follower.query(get, { timeoutMs: 60_000 }));
    expect(error.code).toBe("ERR_NOT_LEADER");
  });

  it("of a client that cannot reach the leader goes through a follower", async () => {
    const supervisor = await startCluster();
    await supervisor.propose({ op: "put", key: "k", value: 1 }, PATIENT);
    const leader = await allFollow(supervisor);
    const [follower] = othersOf(supervisor, leader);
    await supervisor.faults.client("c", [follower?.id ?? ""]);
    expect(await supervisor.query(get, { ...PATIENT, client: "c" })).toBe(1);
    const kv = new KvClient(supervisor, { via: [follower?.id ?? ""] });
    expect(await kv.get("k", PATIENT)).toMatchObject({ value: 1 });
  });

  it("by the lease reflects all earlier acknowledged commands, while leaders are paused, cut off and replaced", async () => {
    const supervisor = await startCluster();
    // It takes a command on from a leader that is gone.
    const session = supervisor.session();
    for (let round = 0; round < 4; round++) {
      const old = await allFollow(supervisor);
      await session.propose({ op: "put", key: "k", value: round }, PATIENT);
      if (round % 2 === 0) await old.pause();
      else await supervisor.faults.isolate(old.id);
      await session.propose({ op: "put", key: "k", value: `${round} by another` }, PATIENT);
      // The query waits in the inbox of the paused leader until that is resumed.
      const asked = old.query(get, { consistency: "lease", timeoutMs: 60_000 }).catch((error) => error.code);
      if (round % 2 === 0) await old.resume();
      // The old leader gets time to answer from its outdated state before it hears of the new one.
      await Promise.race([asked, sleep(300)]);
      await supervisor.faults.heal();
      expect([`${round} by another`, "ERR_NOT_LEADER"]).toContain(await asked);
      expect(await supervisor.query(get, { ...PATIENT, consistency: "lease" })).toBe(`${round} by another`);
    }
  });

  it.each([
    ["by the lease", "lease"],
    ["that is linearizable", "linearizable"],
  ] as const)("%s needs no round of messages", async (_, consistency) => {
    const supervisor = await startCluster({ heartbeatMs: 500, electionMs: [1_000, 1_500] });
    await supervisor.propose({ op: "put", key: "k", value: 1 }, PATIENT);
    const ask = () => supervisor.query(get, { ...PATIENT, consistency });
    // The first round of the new leader may still be in progress.
    await ask();
    const before = (await supervisor.counters()).rpcs;
    for (let asked = 0; asked < 200; asked++) await ask();
    expect((await supervisor.counters()).rpcs - before).toBeLessThan(100);
  });

  it.each(["isolated", "paused", "crashed"] as const)(
    "waits while the leader has a lease but all others are %s",
    async (fault) => {
      // The lease is longer than this test, and who crashes stays down.
      const supervisor = await startCluster({ heartbeatMs: 500, electionMs: [60_000, 90_000], restart: false });
      const leader = await allFollow(supervisor);
      expect(await leader.query(get, PATIENT)).toBeUndefined();
      for (const other of othersOf(supervisor, leader)) {
        if (fault === "isolated") await supervisor.faults.isolate(other.id);
        else if (fault === "paused") await other.pause();
        else await other.crash();
      }
      expect(await leader.query(get, { consistency: "lease" })).toBeUndefined();
      expect((await raftError(leader.query(get, { timeoutMs: 300 }))).code).toBe("ERR_TIMEOUT");
    },
  );

  it("in a session never returns an older state than before, whichever peer answers", async () => {
    const supervisor = await startCluster();
    const leader = await allFollow(supervisor);
    const [slow] = othersOf(supervisor, leader);
    if (slow === undefined) throw new Error("no follower");
    await slow.pause();
    onTestFinished(() => slow.resume());
    const session = supervisor.session();
    await session.propose({ op: "put", key: "k", value: "new" }, PATIENT);
    const asked = session.query(get, { ...PATIENT, consistency: "local", via: [slow.id] });
    await slow.resume();
    expect(await asked).toBe("new");
  });
});
