import { describe, expect, it, onTestFinished } from "vitest";
import type { Supervisor } from "../../../src/actors/app/supervisor.ts";
import type { SupervisorOptions } from "../../../src/cluster/options/supervisor-options.ts";
import { sleep, until } from "../../soak/load.ts";
import { allFollow, applied, othersOf, Recorder, startCluster } from "../fixtures/cluster.ts";

/** Followers wait 30 s for a probe. That is far longer than `PROMPT`, so only a wake-up can make these tests pass. */
const OPTIONS = { heartbeatMs: 20, electionMs: [300, 1_000], durability: "process" } satisfies SupervisorOptions;
const PROMPT = { timeoutMs: 15_000 };

/** Resolves when no request has been sent for many heartbeat intervals. */
async function asleep(supervisor: Supervisor): Promise<void> {
  await until("the cluster sleeps", async () => {
    const before = await supervisor.counters();
    await sleep(OPTIONS.electionMs[0]);
    return (await supervisor.counters()).rpcs === before.rpcs;
  });
}

async function startAsleep(options: SupervisorOptions = {}) {
  const supervisor = await startCluster({ ...OPTIONS, ...options });
  const { index } = await supervisor.propose({ op: "put", key: "k", value: 1 });
  await allFollow(supervisor);
  await asleep(supervisor);
  return { supervisor, index, leader: await supervisor.leader() };
}

/** Waits for another leader than `old`, without making a call. */
async function replaced(supervisor: Supervisor, old: string): Promise<void> {
  await expect.poll(async () => (await supervisor.leader()).id, { timeout: PROMPT.timeoutMs }).not.toBe(old);
}

describe("a sleeping cluster", () => {
  it("is healthy, sleeps through a long poll, and wakes for calls", async () => {
    const { supervisor, index, leader } = await startAsleep();
    for (const peer of supervisor.peers) expect(await peer.status()).toMatchObject({ state: "up", leader: leader.id });
    expect(await supervisor.query({ op: "get", key: "k" }, { consistency: "lease" })).toBe(1);
    const { lastIndex } = await leader.status();
    const poll = supervisor.query({ op: "get", key: "k" }, { consistency: "local", minIndex: lastIndex + 1 });
    await asleep(supervisor);
    expect((await supervisor.propose({ op: "put", key: "k", value: 2 })).index).toBeGreaterThan(index);
    expect(await poll).toBe(2);
  });

  it("replaces a leader that dies, is paused or is cut off, and takes it back", async () => {
    const { supervisor } = await startAsleep({ restart: false });
    const { faults } = supervisor;
    for (const fault of ["crash", "pause", "isolate"] as const) {
      const leader = await supervisor.leader();
      await (fault === "isolate" ? faults.isolate(leader.id) : leader[fault]());
      await replaced(supervisor, leader.id);
      const { index } = await supervisor.propose({ op: "put", key: "k", value: fault });
      // The partitioned peer keeps sending pre-votes.
      if (fault !== "isolate") await asleep(supervisor);
      await (fault === "isolate" ? faults.heal() : fault === "pause" ? leader.resume() : leader.start());
      await applied(leader, index);
      await asleep(supervisor);
    }
  });

  it("replaces a leader that hangs unnoticed, once a call waits for it", async () => {
    const machine = new URL("../fixtures/hanging-machine.ts", import.meta.url);
    const supervisor = await startCluster({ ...OPTIONS, machine, stuckMs: 0 });
    const leader = await allFollow(supervisor);
    await asleep(supervisor);
    const stop = new AbortController();
    onTestFinished(() => stop.abort());
    // The leader sends the followers nothing for a local query, and hangs in it.
    leader.query("hang", { consistency: "local", signal: stop.signal }).catch(() => {});
    await replaced(supervisor, leader.id);
    expect(await supervisor.query("ping", PROMPT)).toBe("ping");
  });

  it("changes its members and its leader", async () => {
    const { supervisor, leader } = await startAsleep();
    const recorder = new Recorder(supervisor);
    await supervisor.replacePeer(othersOf(supervisor, leader)[0]?.id ?? "", { id: "new" }, PROMPT);
    await asleep(supervisor);
    await supervisor.transferLeadership("new", PROMPT);
    await recorder.wait("leader", ({ peer }) => peer === "new");
    await asleep(supervisor);
    expect(await supervisor.query({ op: "get", key: "k" })).toBe(1);
  });
});
