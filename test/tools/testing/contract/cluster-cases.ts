import { expect, onTestFinished, vi } from "vitest";
import { LabError, type TestCluster } from "../../../../src/tools/testing/index.ts";
import { type Cases, expectEvents, IDS, LOCAL, PROBE, RETRY, record, rejects, until } from "./cases.ts";

export const CLUSTER: Cases<TestCluster> = {
  async cluster({ cluster }) {
    expect(cluster.cluster).toMatch(/^[\da-f]{8}(-[\da-f]{4}){3}-[\da-f]{12}$/);
  },
  async peers({ cluster }) {
    expect(cluster.peers.map(({ id }) => id)).toEqual(IDS);
  },
  async peer({ cluster }) {
    expect(cluster.peer("p2")).toBe(cluster.peers[1]);
    expect(() => cluster.peer("z")).toThrow('no peer is named "z"; there are p1, p2, p3');
  },
  async leader({ cluster, leader }) {
    expect(await cluster.leader()).toBe(leader);
  },
  async redeploy({ start }) {
    const cluster = await start({ peers: 1 });
    await cluster.one({ op: "put", key: "k", value: 1 }, 1, RETRY);
    expect(await cluster.redeploy(undefined, { kill: true })).toBe(cluster);
    expect(await cluster.query({ op: "get", key: "k" }, { timeoutMs: 60_000 })).toBe(1);
  },
  async transferLeadership(fixture) {
    const { cluster, leader, follower } = fixture;
    expect(await cluster.transferLeadership(leader)).toBe(leader);
    const [successor] = await Promise.all([cluster.transferLeadership(follower.id), cluster.propose("meanwhile")]);
    expect(successor).toBe(follower);
    expect(await cluster.leader()).toBe(follower);
    await expectEvents(fixture, leader, [{ type: "transfer", to: follower.id }]);
    // Transfers run in order, so the second starts from the first one's successor.
    const [first, second] = await Promise.all([cluster.transferLeadership(leader), cluster.transferLeadership()]);
    expect(first).toBe(leader);
    expect(second).not.toBe(leader);
    expect(await cluster.checkOneLeader()).toBe(second);

    await cluster.disconnect(leader.id);
    const named = { message: expect.stringContaining(`transferring the leadership to ${leader.id}`) };
    await rejects(cluster.transferLeadership(leader, { timeoutMs: 100 }), "ERR_TIMEOUT", named);
    await leader.stop();
    await rejects(cluster.transferLeadership(leader), "ERR_MEMBERSHIP", named);
    await rejects(cluster.transferLeadership("z"), "ERR_UNKNOWN_PEER");
    await rejects(cluster.transferLeadership(1 as never), "ERR_INVALID_OPTION");
    await rejects(cluster.transferLeadership(follower, { signal: AbortSignal.abort() }), "ERR_ABORTED");
  },
  async propose({ cluster }) {
    const command = { at: new Date(5), list: [1, null] };
    const onAppended = vi.fn();
    const { result, index, term } = await cluster.propose(command, { onAppended });
    expect(result).toEqual(command);
    expect(result).not.toBe(command);
    expect(onAppended.mock.calls).toEqual([[{ index, term }]]);
    await rejects(cluster.propose("throw"), "ERR_MACHINE_THREW", {
      outcome: "applied",
      cause: { name: "RangeError", message: "refused" },
    });
    await rejects(
      cluster.propose(() => {}),
      "ERR_INVALID_COMMAND",
      { outcome: "not-applied" },
    );
    await rejects(cluster.propose(1, { signal: AbortSignal.abort() }), "ERR_ABORTED", { outcome: "not-applied" });
  },
  async query({ cluster }) {
    const { index: minIndex } = await cluster.propose("read");
    for (const options of [{}, { consistency: "lease" }, { ...LOCAL, minIndex }] as const) {
      expect(await cluster.query("last", options)).toBe("read");
    }
    await rejects(cluster.query("throw"), "ERR_MACHINE_THREW", { cause: { name: "RangeError" } });
    await rejects(cluster.query("last", { via: ["z"] }), "ERR_UNKNOWN_PEER");
  },
  async session({ cluster, leader }) {
    const session = cluster.session();
    const { commands } = await cluster.totals();
    await session.propose("first");
    const [{ index }] = await Promise.all([session.propose("once", { timeoutMs: 60_000 }), leader.crash()]);
    expect(await session.query("last")).toBe("once");
    await cluster.wait(index, 2);
    expect((await cluster.totals()).commands).toBe(commands + 2);
  },
  async watch({ cluster }) {
    await cluster.propose("before");
    const answers = cluster.watch("last");
    expect((await answers.next()).value).toBe("before");
    await cluster.propose("after");
    expect((await answers.next()).value).toBe("after");
    await answers.return();
    await rejects(cluster.watch("throw").next(), "ERR_MACHINE_THREW", { cause: { name: "RangeError" } });
  },
  async alarm({ cluster }) {
    const ending = new AbortController();
    await cluster.propose(new Date(5));
    await cluster.alarm("last", null, { signal: ending.signal });
    for await (const last of cluster.watch("last")) if (last === null) break;
    ending.abort();
    await cluster.propose("soon");
    await rejects(cluster.alarm("last", null), "ERR_INVALID_OPTION");
  },
  async outbox({ cluster }) {
    const ending = new AbortController();
    await cluster.propose("mail");
    await cluster.outbox("last", (last) => (last === "mail" ? "sent" : undefined), { signal: ending.signal });
    for await (const last of cluster.watch("last")) if (last === "sent") break;
    ending.abort();
    await rejects(cluster.outbox("last", undefined as never), "ERR_INVALID_OPTION");
  },
  async faults({ cluster: { faults } }) {
    await rejects(faults.isolate("z"), "ERR_UNKNOWN_PEER");
    await rejects(faults.all({ drop: 2 }), "ERR_INVALID_OPTION");
    await rejects(faults.link("p1", "p1", {}), "ERR_INVALID_OPTION");
    // A refusal that overtook an earlier call would go unhandled in a program that awaits them in turn.
    const order: number[] = [];
    const calls = [faults.connect("p1"), faults.isolate("z"), faults.all({}), faults.partition(["z"])];
    await Promise.allSettled(calls.map((call, at) => call.finally(() => order.push(at))));
    expect(order).toEqual([0, 1, 2, 3]);
  },
  async counters({ cluster }) {
    const { rpcs, byPeer, byType } = await cluster.counters();
    expect(Object.keys(byPeer)).toEqual(IDS);
    expect(Object.values(byPeer).reduce((sum, peer) => sum + peer.rpcs, 0)).toBe(rpcs);
    expect(byType.AppendEntries).toBeGreaterThan(0);
  },
  async events({ cluster, events }) {
    const reading = new AbortController();
    onTestFinished(() => reading.abort());
    const traced = record(cluster, { trace: true, signal: reading.signal });
    const index = await cluster.one("seen", 3);
    await until(cluster, () => traced.some(({ type }) => type === "trace"));
    expect(events.map(({ type }) => type)).not.toContain("trace");
    const entries = events.flatMap((event) => (event.type === "applied" ? event.entries : []));
    expect(entries).toMatchObject(IDS.map(() => ({ index, command: "seen", outcome: { kind: "returned" } })));
  },
  async health({ cluster, follower }) {
    const codes = async () => (await cluster.health()).problems.map(({ code }) => code);
    expect(await codes()).not.toContain("peer-down");
    await follower.stop();
    expect(await codes()).toContain("peer-down");
    await follower.start();
  },
  async metrics({ cluster, leader }) {
    const { index } = await leader.propose(1);
    const metrics = await cluster.metrics();
    const valuesOf = (wanted: string) => metrics.find(({ name }) => name === wanted)?.values;
    expect(valuesOf("flotilla_peer_last_applied")).toContainEqual({ labels: { peer: leader.id }, value: index });
    expect(valuesOf("flotilla_network_requests_total")).toHaveLength(3);
  },
  async snapshot({ cluster, follower }) {
    const named = { message: expect.stringContaining(follower.id) };
    await cluster.disconnect(follower.id);
    const { index } = await cluster.propose("covered");
    await rejects(cluster.snapshot({ timeoutMs: 500 }), "ERR_TIMEOUT", named);
    const aborting = new AbortController();
    const aborted = cluster.snapshot({ signal: aborting.signal });
    aborting.abort();
    await rejects(aborted, "ERR_ABORTED");
    const [covered] = await Promise.all([cluster.snapshot(), cluster.connect(follower.id)]);
    expect(covered).toBeGreaterThanOrEqual(index);
    for (const peer of cluster.peers) {
      expect(await peer.status()).toMatchObject({ snapshotIndex: covered, lastIndex: covered });
    }
    await cluster.propose("no snapshot");
    const threw = { message: expect.stringMatching(/failed at p\d/), cause: { message: "cannot write" } };
    await rejects(cluster.snapshot(), "ERR_MACHINE_THREW", threw);
    await follower.stop();
    await rejects(cluster.snapshot(), "ERR_PEER_DOWN", named);
    await rejects(cluster.snapshot({ timeoutMs: -1 }), "ERR_INVALID_OPTION");
  },
  async connected({ cluster }) {
    await cluster.disconnect("p2");
    expect(cluster.connected).toEqual(new Set(["p1", "p3"]));
    const { connected } = cluster;
    await cluster.faults.isolate("p1");
    expect(connected).toEqual(new Set(["p3"]));
    await cluster.faults.connect("p2");
    expect(connected).toEqual(new Set(["p2", "p3"]));
    await cluster.faults.heal();
    await cluster.faults.partition(["p1"]);
    expect(connected).toEqual(new Set(IDS));
  },
  async checkOneLeader({ cluster, leader }) {
    await cluster.disconnect(leader.id);
    expect(await cluster.checkOneLeader()).not.toBe(leader);
  },
  async checkTerms({ cluster, leader }) {
    expect(await cluster.checkTerms()).toBe((await leader.status()).currentTerm);
  },
  async checkNoLeader({ cluster, leader, follower }) {
    await expect(cluster.checkNoLeader()).rejects.toThrow(`${leader.id} claims to be the leader`);
    for (const { id } of [follower, leader]) await cluster.disconnect(id);
    await cluster.checkNoLeader();
  },
  async committed({ cluster }) {
    const index = await cluster.one("counted", 3);
    expect(await cluster.committed(index)).toEqual({ count: 3, command: "counted", term: await cluster.checkTerms() });
    expect(await cluster.committed(index + 100)).toEqual({ count: 0 });
  },
  async appliedBy({ cluster }) {
    await cluster.one({ by: "all" }, 3);
    expect((await cluster.appliedBy({ by: "all" })).toSorted()).toEqual(IDS);
    expect(await cluster.appliedBy({ by: "none" })).toEqual([]);
  },
  async wait({ cluster }) {
    const { index, term } = await cluster.propose("awaited");
    expect(await cluster.wait(index, 3)).toEqual({ count: 3, command: "awaited", term });
    expect(await cluster.wait(index + 100, 3, term - 1)).toBeUndefined();
  },
  async one({ cluster, follower }) {
    expect(await cluster.one("throw", 3)).toBe((await follower.status()).lastApplied);
    await rejects(
      cluster.one(() => {}, 3),
      "ERR_INVALID_COMMAND",
    );
  },
  async begin({ cluster, leader, follower }) {
    const { lastIndex, currentTerm } = await leader.status();
    expect(await cluster.begin(leader.id, 1)).toEqual({ index: lastIndex + 1, term: currentTerm });
    expect(await cluster.begin(follower.id, 1)).toBeUndefined();
  },
  async disconnect({ cluster, follower }) {
    await cluster.disconnect(follower.id);
    const index = await cluster.one("missed", 2);
    expect((await follower.status()).lastIndex).toBeLessThan(index);
  },
  async connect({ cluster, follower }) {
    await cluster.disconnect(follower.id);
    const index = await cluster.one("late", 2);
    await cluster.connect(follower.id);
    expect(await cluster.wait(index, 3)).toMatchObject({ command: "late" });
  },
  async crash({ cluster, follower }) {
    await cluster.crash(follower.id);
    expect([(await follower.status()).state, cluster.connected.has(follower.id)]).toEqual(["down", false]);
  },
  async restart({ cluster, follower }) {
    const { incarnation, lastIndex, snapshotIndex } = await follower.status();
    await cluster.restart(follower.id);
    expect(await follower.status()).toMatchObject({
      state: "up",
      incarnation: incarnation + 1,
      lastIndex,
      snapshotIndex,
    });
    expect(cluster.connected.has(follower.id)).toBe(false);
  },
  async rpcCount({ cluster, follower }) {
    expect(await cluster.rpcCount(follower.id)).toBeLessThan(await cluster.rpcCount());
    await rejects(cluster.rpcCount("z"), "ERR_UNKNOWN_PEER");
  },
  async totals({ cluster }) {
    const { commands, bytes } = await cluster.totals();
    await cluster.one("x".repeat(1_000), 3);
    expect((await cluster.totals()).commands).toBe(commands + 1);
    // A thread counts a packet after it has sent it, so only a later reply shows that it has.
    await cluster.propose("counted");
    expect((await cluster.totals()).bytes).toBeGreaterThan(bytes + 2_000);
  },
  async stop({ start }) {
    const cluster = await start({ machine: PROBE, peers: 1 });
    const peer = await cluster.leader();
    const lastApplied = await cluster.one(1, 1, RETRY);
    const events = cluster.events();
    await cluster.faults.client("cut", []);
    await Promise.all([
      rejects(cluster.propose(1, { client: "cut" }), "ERR_STOPPED", { outcome: "not-applied" }),
      cluster.stop(),
      cluster.stop(),
    ]);
    expect([await events.next(), await events.next()]).toMatchObject([{ value: { type: "down" } }, { done: true }]);
    expect(await peer.status()).toMatchObject({ state: "down", role: "follower", lastApplied });
    const calls = [cluster.propose(1), cluster.query(1), cluster.leader(), cluster.one(1, 1), cluster.snapshot()];
    calls.push(cluster.transferLeadership());
    await Promise.all(calls.map((call) => rejects(call, "ERR_STOPPED", { outcome: "not-applied" })));
    const controls = [peer.start(), peer.snapshot(), cluster.faults.heal(), cluster.counters(), cluster.metrics()];
    await Promise.all(controls.map((call) => rejects(call, "ERR_STOPPED", { outcome: "unknown" })));
    await cluster.faults.client("cut", {});

    const isolated = await start({ machine: PROBE, peers: 1 });
    await isolated.faults.isolate("p1");
    await isolated.stop();
    await rejects(isolated.faults.heal(), "ERR_STOPPED");
    expect(isolated.connected).toEqual(new Set());
  },
  async [Symbol.asyncDispose]({ start }) {
    const cluster = await start({ machine: PROBE, peers: 1 });
    const peer = cluster.peer("p1");
    await cluster.one("no restore", 1, RETRY);
    await peer.snapshot();
    await peer.crash();
    await rejects(peer.start(), "ERR_MACHINE_THREW");
    await until(cluster, async () => (await peer.status()).state === "given-up");
    await rejects(cluster.watch(null).next(), "ERR_MACHINE_THREW");
    await cluster[Symbol.asyncDispose]();
    await rejects(cluster.propose(1), "ERR_STOPPED");
    await expect(cluster.stop()).rejects.toThrow(LabError);
  },
};
