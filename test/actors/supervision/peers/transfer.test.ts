import { expect, it } from "vitest";
import { underLoad } from "../../fixtures/appends.ts";
import { allFollow, othersOf, Recorder, raftError, startCluster } from "../../fixtures/cluster.ts";

/** So long that no election timer fires: every new leader is due to a transfer. */
const NO_ELECTIONS = { electionMs: [20_000, 30_000] } as const;

it("moves the leadership around under load, and no plain command fails", async () => {
  const supervisor = await startCluster(NO_ELECTIONS);
  let leader = await allFollow(supervisor);
  const events = new Recorder(supervisor);
  expect(await supervisor.transferLeadership(leader.id)).toBe(leader);
  await underLoad(supervisor, "log", async () => {
    for (let round = 0; round < 10; round++) {
      const to = round % 2 === 0 ? othersOf(supervisor, leader)[round % 4 === 0 ? 0 : 1]?.id : undefined;
      const [next] = await Promise.all([
        supervisor.transferLeadership(to),
        supervisor.propose({ op: "put", key: "plain", value: round }),
      ]);
      expect(next).not.toBe(leader);
      expect(await supervisor.leader()).toBe(next);
      expect(await events.wait("transfer", undefined, round + 1)).toMatchObject({ peer: leader.id, to: to ?? next.id });
      leader = next;
    }
  });
  const transfers = (await supervisor.metrics()).find(({ name }) => name === "flotilla_leadership_transfers_total");
  expect(transfers?.values).toEqual([{ labels: {}, value: 10 }]);
});

it("refuses a target that is unknown or stopped, and times out on one that is cut off", async () => {
  const supervisor = await startCluster(NO_ELECTIONS);
  const leader = await allFollow(supervisor);
  const [{ id } = leader] = othersOf(supervisor, leader);
  expect(await raftError(supervisor.transferLeadership("p9"))).toMatchObject({ code: "ERR_UNKNOWN_PEER" });
  await supervisor.faults.isolate(id);
  expect(await raftError(supervisor.transferLeadership(id, { timeoutMs: 100 }))).toMatchObject({ code: "ERR_TIMEOUT" });
  await supervisor.peer(id).stop();
  expect(await raftError(supervisor.transferLeadership(id))).toMatchObject({ code: "ERR_MEMBERSHIP" });
  expect(await supervisor.leader()).toBe(leader);
});

it("a leader hands over before it is stopped, but not when it is crashed or the supervisor stops", async () => {
  // A stop waits only a second for the successor, and flushes on a busy disk can take longer.
  const supervisor = await startCluster({ ...NO_ELECTIONS, restart: false, durability: "process" });
  const leader = await allFollow(supervisor);
  await supervisor.propose({ op: "put", key: "k", value: 1 });
  const events = new Recorder(supervisor);
  // A start that is requested later takes effect later.
  await underLoad(supervisor, "log", () => Promise.all([leader.stop(), leader.start()]));
  expect(await leader.status()).toMatchObject({ state: "up", incarnation: 2 });
  const successor = await supervisor.leader();
  expect(events.all("transfer")).toEqual([{ type: "transfer", peer: leader.id, to: successor.id }]);
  await successor.crash();
  await supervisor.stop();
  await events.ended;
  expect(events.all("transfer")).toHaveLength(1);
});
