import { expect } from "vitest";
import type { Peer } from "../../../../src/actors/app/peer-handle.ts";
import { type Cases, expectEvents, LOCAL, RETRY, rejects, until } from "./cases.ts";

export const PEER: Cases<Peer> = {
  async id({ cluster }) {
    expect(cluster.peer("p2").id).toBe("p2");
  },
  async propose({ leader, follower }) {
    expect((await leader.propose("direct")).result).toBe("direct");
    await rejects(follower.propose(1), "ERR_NOT_LEADER", { outcome: "not-applied", leader: leader.id });
  },
  async query({ cluster, follower }) {
    const { index } = await cluster.propose("asked");
    expect(await follower.query("last")).toBe("asked");
    expect(await follower.query("last", { ...LOCAL, minIndex: index })).toBe("asked");
    await rejects(follower.query("last", { ...LOCAL, minIndex: index + 100, timeoutMs: 20 }), "ERR_TIMEOUT");
  },
  async status({ leader }) {
    const { index, term } = await leader.propose(1);
    const { id } = leader;
    const number = expect.any(Number);
    expect(await leader.status()).toEqual({
      ...{ id, state: "up", isLearner: false, role: "leader", currentTerm: term, votedFor: id, leader: id },
      ...{ commitIndex: index, lastApplied: index, lastIndex: index },
      ...{ firstIndex: number, snapshotIndex: number, logBytes: number, incarnation: number },
    });
  },
  async crash(fixture) {
    const { cluster, leader } = fixture;
    await leader.pause();
    const before = await leader.status();
    const pending = [
      rejects(leader.propose(1), "ERR_UNKNOWN_OUTCOME", { outcome: "unknown" }),
      rejects(leader.snapshot(), "ERR_PEER_DOWN"),
    ];
    await new Promise(setImmediate);
    await cluster.counters();
    await Promise.all([leader.crash(), ...pending]);
    await leader.crash();
    expect(await leader.status()).toEqual({ ...before, state: "down", role: "follower", leader: undefined });
    await rejects(leader.propose(1), "ERR_PEER_DOWN", { outcome: "not-applied" });
    const crash = { type: "crash", requested: true, error: undefined, incarnation: before.incarnation };
    await expectEvents(fixture, leader, [{ type: "paused" }, crash]);
  },
  async stop(fixture) {
    const { leader } = fixture;
    await Promise.all([leader.stop(), leader.start(), leader.pause()]);
    expect((await leader.status()).state).toBe("paused");
    await leader.stop();
    await leader.stop();
    await expectEvents(
      fixture,
      leader,
      ["transfer", "down", "up", "paused", "down"].map((type) => ({ type })),
    );
    await rejects(leader.pause(), "ERR_PEER_DOWN");
    await rejects(leader.snapshot(), "ERR_PEER_DOWN");
  },
  async start(fixture) {
    const { follower } = fixture;
    const incarnation = (await follower.status()).incarnation + 1;
    await follower.start();
    await follower.stop();
    await Promise.all([follower.start(), follower.start()]);
    expect(await follower.status()).toMatchObject({ state: "up", incarnation });
    await expectEvents(fixture, follower, [{ type: "down" }, { type: "up", incarnation }]);
    await follower.stop();
    await Promise.all([rejects(follower.start(), "ERR_PEER_DOWN"), follower.stop()]);
    expect((await follower.status()).state).toBe("down");
    await Promise.all([rejects(follower.start(), "ERR_PEER_DOWN"), follower.crash()]);
    await Promise.all([
      rejects(follower.start(), "ERR_PEER_DOWN"),
      follower.stop(),
      follower.start(),
      follower.pause(),
    ]);
    expect((await follower.status()).state).toBe("paused");
    await Promise.all([follower.resume(), follower.pause(), follower.resume()]);
    expect((await follower.status()).state).toBe("up");
  },
  async pause({ follower }) {
    await follower.pause();
    await follower.start();
    expect((await follower.status()).state).toBe("paused");
    await rejects(follower.query("last", { ...LOCAL, timeoutMs: 20 }), "ERR_TIMEOUT");
    await follower.stop();
    expect((await follower.status()).state).toBe("down");
  },
  async resume(fixture) {
    const { cluster, follower } = fixture;
    await follower.resume();
    await follower.pause();
    const { index } = await cluster.propose("queued");
    await follower.resume();
    await cluster.wait(index, 3);
    await expectEvents(fixture, follower, [{ type: "paused" }, { type: "resumed" }]);
  },
  async snapshot(fixture) {
    const { cluster, follower } = fixture;
    const index = await cluster.one("kept", 3, RETRY);
    expect([await follower.snapshot(), await follower.snapshot()]).toEqual([index, index]);
    // A snapshot that throws costs no command, however often the states are compared.
    const proposed = await Promise.all(Array.from({ length: 70 }, () => cluster.propose("no snapshot")));
    await until(cluster, async () => (await follower.status()).lastApplied >= index + proposed.length);
    await rejects(follower.snapshot(), "ERR_MACHINE_THREW", { cause: { message: "cannot write" } });
    expect(await follower.status()).toMatchObject({ state: "up", snapshotIndex: index });
    await expectEvents(fixture, follower, [
      { type: "snapshot", index, installed: false },
      { type: "snapshot-failed", error: { code: "ERR_MACHINE_THREW" } },
    ]);
  },
};
