import { setTimeout as delay } from "node:timers/promises";
import { describe, expect, it } from "vitest";
import type { ClusterEvent, HeldMessage, PeerStatus } from "../../../../src/index.ts";
import type { ClusterOptions, TestCluster } from "../../../../src/tools/testing/index.ts";

// `faults.hold`, `disk` and `clock`, with one body of tests for both kinds of cluster.

type Cluster = TestCluster & { stop(): Promise<void>; clock?: { advance(ms: number): Promise<void> } };

const put = (value: unknown) => ({ op: "put", key: "k", value });
const GET = { op: "get", key: "k" };
const PATIENT = { timeoutMs: 60_000 };
const HOUR_MS = 3_600_000;

async function until(cluster: Cluster, isTrue: () => unknown): Promise<void> {
  while (!(await isTrue())) await (cluster.clock?.advance(5) ?? delay(5));
}

const statusOf = (cluster: Cluster, id: string): Promise<PeerStatus> => cluster.peer(id).status();

/** The leader and the two followers, once all have one command. */
async function rolesOf(cluster: Cluster) {
  const index = await cluster.one(put(0), 3, { retry: true });
  const { id: leader } = await cluster.checkOneLeader();
  const [a, b] = cluster.peers.map(({ id }) => id).filter((id) => id !== leader) as [string, string];
  return { leader, a, b, index };
}

function eventsOf(cluster: Cluster, peer: string): ClusterEvent[] {
  const seen: ClusterEvent[] = [];
  void (async () => {
    for await (const event of cluster.events()) if (event.peer === peer && event.type !== "applied") seen.push(event);
  })();
  return seen;
}

export function scriptedFaults(start: (options?: ClusterOptions) => Promise<Cluster>): void {
  describe("a hold", () => {
    it("keeps a command from being committed until one acknowledgement is delivered", async () => {
      await using cluster = await start();
      const { leader, index } = await rolesOf(cluster);
      await using acks = await cluster.faults.hold({ to: leader, type: "AppendEntriesReply" });
      const proposed = cluster.propose(put(1), PATIENT);
      let ack = await acks.next();
      while (ack.matchIndex <= index) ack = await acks.next();
      expect(ack).toMatchObject({ to: leader, type: "AppendEntriesReply", success: true, matchIndex: index + 1 });
      await ack.drop();
      expect((await statusOf(cluster, leader)).commitIndex).toBe(index);
      await ack.deliver();
      expect((await proposed).index).toBe(index + 1);
    });

    it("shows entries without their payload, and delivers duplicates after its end, unless the link is blocked", async () => {
      await using cluster = await start();
      const { leader, a, index } = await rolesOf(cluster);
      const hold = await cluster.faults.hold({ from: [leader], to: a, type: ["AppendEntries"] });
      await cluster.propose(put(1), PATIENT);
      let message = await hold.next();
      while (message.entries.length === 0) message = await hold.next();
      expect(message.entries).toEqual([{ firstIndex: index + 1, lastIndex: index + 1, term: message.term }]);
      expect(message).not.toHaveProperty("batches");
      await cluster.faults.link(leader, a, { blocked: true });
      await hold.discard();
      const received = async () => (await cluster.counters()).byPeer[a]?.received;
      const before = await received();
      await message.deliver();
      expect(await received()).toBe(before);
      await cluster.faults.link(leader, a, { drop: 1 });
      await Promise.all([message.deliver(), message.deliver()]);
      await until(cluster, async () => (await statusOf(cluster, a)).lastIndex === index + 1);
      expect(await received()).toBeGreaterThanOrEqual((before as number) + 2);
    });

    it("gets a message if it is the oldest that matches, whatever the link's rule", async () => {
      await using cluster = await start();
      const { leader, a, b } = await rolesOf(cluster);
      await cluster.faults.link(leader, a, { drop: 1 });
      const first = await cluster.faults.hold({ from: leader, to: a });
      const second = await cluster.faults.hold({ from: leader });
      for (let round = 0; round < 3; round++) {
        expect((await first.next()).to).toBe(a);
        const message = await second.next();
        expect(message.to).toBe(b);
        await message.deliver();
      }
    });

    it("chooses the winner of an election", async () => {
      await using cluster = await start();
      const { leader, a, b } = await rolesOf(cluster);
      await cluster.faults.hold({ from: a, type: "PreVote" });
      await cluster.peer(leader).crash();
      expect((await cluster.checkOneLeader()).id).toBe(b);
    });

    it("wakes a sleeping cluster, and supports no lease", async () => {
      await using cluster = await start({ quiesce: true });
      const { leader } = await rolesOf(cluster);
      const acks = await cluster.faults.hold({ to: leader, type: "AppendEntriesReply" });
      let isAnswered = false;
      const answer = cluster.query(GET, PATIENT).finally(() => (isAnswered = true));
      for (let count = 0; count < 4; count++) await acks.next();
      expect(isAnswered).toBe(false);
      await acks.release();
      expect(await answer).toBe(0);
    });

    it.each(["release", "discard", "heal", "stop"] as const)("ends with %s", async (how) => {
      await using cluster = await start();
      const hold = await cluster.faults.hold({ type: "TimeoutNow" });
      const next = expect(hold.next()).rejects.toMatchObject({ code: "ERR_STOPPED" });
      const read: HeldMessage[] = [];
      const iterated = (async () => {
        for await (const message of hold) read.push(message);
      })();
      await (how === "heal" ? cluster.faults.heal() : how === "stop" ? cluster.stop() : hold[how]());
      await Promise.all([next, iterated, hold[Symbol.asyncDispose]()]);
      await expect(hold.next()).rejects.toMatchObject({ code: "ERR_STOPPED" });
      expect(read).toEqual([]);
    });

    it("loses no message to a reader that has left", async () => {
      await using cluster = await start();
      const { leader, a } = await rolesOf(cluster);
      const hold = await cluster.faults.hold({ from: a, type: "ReadIndex" });
      const abort = new AbortController();
      const left = hold.next({ signal: abort.signal });
      abort.abort();
      await expect(left).rejects.toMatchObject({ code: "ERR_ABORTED" });
      const answer = cluster.peer(a).query(GET, PATIENT);
      expect(await hold.next()).toMatchObject({ from: a, to: leader, type: "ReadIndex" });
      await cluster.faults.heal();
      expect(await answer).toBe(0);
    });
  });

  describe("a disk", () => {
    it.each([
      ["full", "ERR_STORAGE_FULL"],
      ["error", "ERR_STORAGE_FAILED"],
    ] as const)("that fails with %s crashes its peer, also after heal(), and not the test", async (fail, code) => {
      await using cluster = await start();
      const { a } = await rolesOf(cluster);
      const events = eventsOf(cluster, a);
      await cluster.faults.disk(a, { fail });
      await cluster.faults.heal();
      await cluster.propose(put(1), PATIENT);
      await until(cluster, () => events.length > 0);
      expect(events[0]).toMatchObject({ type: "crash", requested: false, error: { code } });
      expect((events[0] as { error: Error }).error.message).toMatch(/^the store cannot be written: E(NOSPC|IO)/);
      await expect(cluster.peer(a).start()).rejects.toMatchObject({ code });
      await cluster.faults.disk(a, {});
      await cluster.peer(a).start();
      await cluster.one(put(2), 3, { retry: true });
      // The network must know the new incarnation, although a start has failed in between.
      await cluster.peer(a).crash();
      await cluster.peer(a).start();
      await cluster.one(put(3), 3, { retry: true });
    });

    it("that is full is reported once, and its peer returns with the space", async () => {
      await using cluster = await start({ restart: { intensity: 1, backoffMs: [1, 1] } });
      const { a } = await rolesOf(cluster);
      const events = eventsOf(cluster, a);
      await cluster.faults.disk(a, { fail: "full" });
      await cluster.propose(put(1), PATIENT);
      await until(cluster, () => events.length >= 2);
      await cluster.clock?.advance(500);
      await cluster.faults.disk(a, {});
      await until(cluster, () => events.at(-1)?.type === "up");
      expect(events.map(({ type }) => type)).toEqual(["crash", "disk-full", "up"]);
    });

    it("that keeps failing exhausts the restarts", async () => {
      await using cluster = await start({ restart: { intensity: 1, backoffMs: [1, 1] } });
      const { a } = await rolesOf(cluster);
      const events = eventsOf(cluster, a);
      await cluster.faults.disk(a, { fail: "error" });
      await cluster.propose(put(1), PATIENT);
      await until(cluster, () => events.at(-1)?.type === "given-up");
      expect(events.map(({ type }) => type)).toEqual(["crash", "restart", "crash", "given-up"]);
    });

    it("that is slow delays neither a crash in its write nor the next incarnation", async () => {
      await using cluster = await start();
      const { leader } = await rolesOf(cluster);
      await cluster.faults.disk(leader, { delayMs: 60_000 });
      const outcome = cluster.propose(put(1), PATIENT).catch((error) => error.outcome);
      await until(cluster, async () => (await cluster.leader()).id !== leader);
      await cluster.faults.disk(leader, {});
      await cluster.peer(leader).crash();
      expect(await outcome).toBe("unknown");
      await cluster.peer(leader).start();
      await cluster.one(put(2), 3, { retry: true });
    });

    it("that is slow has stored nothing before its write ends", async () => {
      await using cluster = await start({ peers: 1 });
      const { index } = await cluster.propose(put("old"), PATIENT);
      await cluster.faults.disk("p1", { delayMs: 60_000 });
      await expect(cluster.propose(put("new"), { timeoutMs: 300 })).rejects.toThrow();
      expect((await statusOf(cluster, "p1")).commitIndex).toBe(index);
      await cluster.peer("p1").crash();
      await cluster.faults.disk("p1", {});
      await cluster.peer("p1").start();
      expect(await cluster.query(GET, PATIENT)).toBe("old");
    });

    it("that is slow keeps a quorum from acknowledging in time", async () => {
      await using cluster = await start();
      const { a, b } = await rolesOf(cluster);
      for (const id of [a, b]) await cluster.faults.disk(id, { delayMs: 60_000 });
      await expect(cluster.propose(put(1), { timeoutMs: 300 })).rejects.toMatchObject({ outcome: "unknown" });
    });
  });

  describe("the clock", () => {
    it("moves the times of entries, which never go back", async () => {
      await using cluster = await start({ machine: new URL("fixtures/clock-reader.ts", import.meta.url) });
      const timeOf = async () => (await cluster.propose("now", PATIENT)).result as number;
      const before = await timeOf();
      await cluster.faults.clock({ offsetMs: HOUR_MS });
      await cluster.faults.heal();
      const ahead = await timeOf();
      expect(Math.floor((ahead - before) / HOUR_MS)).toBe(1);
      await cluster.faults.clock({});
      expect(await timeOf()).toBeGreaterThanOrEqual(ahead);
    });

    it("rings an alarm whose time it passes", async () => {
      await using cluster = await start();
      const now = (cluster.clock as unknown as DateConstructor | undefined)?.now() ?? Date.now();
      await cluster.propose(put(now + HOUR_MS), PATIENT);
      await cluster.alarm(GET, put(null));
      await cluster.faults.clock({ offsetMs: 2 * HOUR_MS });
      await until(cluster, async () => (await cluster.query(GET, PATIENT)) === null);
    });
  });

  it("bad arguments are refused by name, and so is every fault after a stop", async () => {
    await using cluster = await start();
    const faults = cluster.faults as unknown as Record<
      "hold" | "disk" | "clock",
      (...args: unknown[]) => Promise<void>
    >;
    const refusals: [Promise<unknown>, string][] = [
      [faults.hold({ to: "p9" }), "p9"],
      [faults.hold({ from: ["p1", "p8"] }), "p8"],
      [faults.hold({ type: "appendEntries" }), "one of PreVote"],
      [faults.hold({ from: "p2", to: "p2" }), "another peer"],
      [faults.hold({ form: "p1" }), "form"],
      [faults.hold("p1"), "p1"],
      [faults.disk("p9", {}), "p9"],
      [faults.disk("p1", { fail: true }), '"full" or "error"'],
      [faults.disk("p1", { delayMs: [0, 5] }), "delayMs"],
      [faults.disk("p1", "full"), "an object with delayMs, fail"],
      [faults.clock({ offset: 1 }), "offset"],
      [faults.clock({ offsetMs: Number.NaN }), "NaN"],
      [faults.clock(5), "an object"],
    ];
    await Promise.all(refusals.map(([refused, text]) => expect(refused).rejects.toThrow(text)));
    await cluster.stop();
    const late = [faults.hold(), faults.disk("p1", {}), faults.clock({})];
    await Promise.all(late.map((call) => expect(call).rejects.toMatchObject({ code: "ERR_STOPPED" })));
  });
}
