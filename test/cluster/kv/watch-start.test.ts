import { cp, symlink } from "node:fs/promises";
import { describe, expect, inject, it, onTestFinished, vi } from "vitest";
import type { LaterWrites } from "../../../src/cluster/client/later-writes.ts";
import { appliedBy } from "../../../src/cluster/client/protocol.ts";
import { Session } from "../../../src/cluster/client/session.ts";
import { type Peer, Supervisor } from "../../../src/index.ts";
import { KvClient } from "../../../src/kv.ts";
import { nextIteration } from "../../../src/timers.ts";
import { simulateCluster } from "../../../src/tools/testing/index.ts";
import { newDirectory, share } from "../../actors/attach/shared.ts";
import { seeds } from "../../built/seed.ts";

/** Only catches a hang. */
const PATIENT = { timeoutMs: 60_000 };

describe("a watch without `after`", () => {
  it.for(seeds(2, inject("seed")))(
    "starts at the next write of any client, whatever is delayed or lost (seed %i)",
    async (seed) => {
      await using cluster = await simulateCluster({ peers: 3, seed });
      const [reader, writer] = [new KvClient(cluster, { name: "reader" }), new KvClient(cluster, { name: "writer" })];
      await cluster.faults.client("reader", { delayMs: [0, 1_000] });
      await cluster.faults.client("writer", { drop: 0.3 });
      for (let round = 0; round < 12; round++) {
        await writer.put("k", "before", { timeoutMs: 60_000 });
        const leader = await cluster.leader();
        const watch = reader.watch();
        const first = watch.next();
        const written = writer.put("k", "first", { timeoutMs: 60_000 });
        await cluster.clock.advance(round);
        if (round % 2 === 0) await leader.crash().then(() => leader.start());
        await written;
        await writer.put("k", "second", { timeoutMs: 60_000 });
        expect((await first).value?.value).toBe("first");
        await watch.return();
      }
    },
  );

  it.for([
    ["a dying leader", false],
    ["a dying leader", true],
    ["a paused follower", false],
    ["a paused follower", true],
    ["a follower that was paused before the election", false],
  ] as const)("skips an earlier run's changes if a write meets %s (snapshot: %s)", async ([victim, hasSnapshot]) => {
    const directory = await newDirectory();
    {
      await using earlier = await Supervisor.start({ directory });
      await new KvClient(earlier).put("yesterday", 1);
      if (hasSnapshot) await earlier.snapshot();
    }
    await using cluster = await Supervisor.start({ directory });
    const leader = victim.endsWith("election") ? undefined : await cluster.leader();
    const peer = cluster.peers.findLast((other) => (other === leader) === (victim === "a dying leader")) as Peer;
    await peer.pause();
    const kv = new KvClient(cluster);
    const first = kv.watch().next();
    peer.propose({ op: "put", key: "today", value: 0 }, PATIENT).catch(() => {});
    await nextIteration();
    if (peer === leader) await peer.crash();
    await kv.put("today", 1, PATIENT);
    expect((await first).value?.key).toBe("today");
  });

  it.for(["before", "after"])("skips what another client wrote %s this one attached", async (when) => {
    const directory = await newDirectory();
    const owner = await share(directory);
    const supervisor = owner.supervisor as Supervisor;
    const early = when === "after" ? await share(directory) : undefined;
    const leader = await supervisor.leader();
    const onReply = early && vi.spyOn(early.session().writes as LaterWrites, "onReply");
    const { index } = await owner.propose({ op: "put", key: "earlier", value: 1 }, PATIENT);
    const isReported = () => onReply?.mock.calls.some(([, reply]) => appliedBy(reply) >= index) ?? true;
    await expect.poll(isReported, { timeout: PATIENT.timeoutMs }).toBe(true);
    await leader.pause();
    const attached = early ?? (await share(directory));
    // Clients of one process share what they have seen, and those of two processes do not.
    for (const other of [owner, supervisor]) (other.session().writes as LaterWrites).stop();
    const kv = new KvClient(attached);
    const first = kv.watch().next();
    const put = kv.put("later", 1, PATIENT);
    await nextIteration();
    await leader.crash();
    await put;
    expect((await first).value?.key).toBe("later");
  });

  it("follows the writes of the handles of its directory, and not those of a copy", async () => {
    const [directory, copy] = [await newDirectory(), await newDirectory()];
    await (await Supervisor.start({ directory, peers: 1 })).stop();
    await cp(directory, copy, { recursive: true });
    await symlink(directory, `${directory}-link`, "junction");
    await using own = await Supervisor.start({ directory, peers: 1, attach: true });
    const others = [await share(`${directory}-link`, { peers: 1 }), await share(copy, { peers: 1 })];
    const writes = own.session().writes.follow();
    const handles = [own.supervisor as Supervisor, ...others];
    expect(handles.map((other) => (other.session().writes as LaterWrites).isFollowing)).toEqual([true, true, false]);
    writes.end();
  });
});

it("a watch gets the changes from a follower while the leader hangs and no other can be elected", async () => {
  await using cluster = await simulateCluster({ peers: 3, seed: 1 });
  const kv = new KvClient(cluster);
  await kv.put("k", 1);
  await cluster.clock.advance(1_000);
  const leader = await cluster.leader();
  await leader.pause();
  await cluster.peers.find(({ id }) => id !== leader.id)?.stop();
  const keys: unknown[] = [];
  const watch = kv.watch({ after: 0 });
  void watch.next().then(({ value }) => keys.push(value?.key));
  await cluster.clock.advance(3_000);
  expect(keys).toEqual(["k"]);
  await watch.return();
});

it("a watch waits five seconds for each silent peer before it gives up changes that a follower lacks", async () => {
  await using cluster = await simulateCluster({ peers: 3, seed: 1 });
  const kv = new KvClient(cluster);
  await kv.put("k", 1);
  await cluster.clock.advance(1_000);
  const leader = await cluster.leader();
  const [lacking, stopped] = cluster.peers.filter(({ id }) => id !== leader.id);
  await lacking?.snapshot();
  await lacking?.stop();
  await lacking?.start();
  await cluster.clock.advance(3_000);
  await stopped?.stop();
  await leader.pause();
  const outcomes: unknown[] = [];
  const watch = () =>
    kv
      .watch({ after: 0 })
      .next()
      .then(
        ({ value }) => value?.key,
        ({ code }) => code,
      );
  void watch().then((outcome) => outcomes.push(outcome));
  await cluster.clock.advance(20_000);
  void watch().then((outcome) => outcomes.push(outcome));
  await cluster.clock.advance(9_000);
  await leader.resume();
  await cluster.clock.advance(2_000);
  expect(outcomes).toEqual(["ERR_COMPACTED", "k"]);
});

it("an idle watch asks only the leader, once a second", async () => {
  await using cluster = await simulateCluster({ peers: 3, seed: 1 });
  const kv = new KvClient(cluster);
  await kv.put("k", 1);
  const read = vi.spyOn(Session.prototype, "read");
  onTestFinished(() => read.mockRestore());
  const watch = kv.watch({ after: kv.position });
  void watch.next();
  await cluster.clock.advance(7_500);
  expect(read.mock.calls.map(([, options]) => options?.via)).toEqual(Array.from({ length: 8 }));
  await watch.return();
});

it.for([
  ["stop", false],
  ["stop", true],
  ["pause", false],
  ["pause", true],
] as const)(
  "no change is delayed after a follower's %s (only through followers: %s)",
  async ([fault, avoidsLeader]) => {
    await using cluster = await simulateCluster({ peers: 3, seed: 1 });
    const leader = await cluster.leader();
    const followers = cluster.peers.filter(({ id }) => id !== leader.id);
    const writer = new KvClient(cluster);
    await writer.put("k", 0);
    const reader = new KvClient(cluster, avoidsLeader ? { via: followers } : {});
    await reader.get("k");
    await followers[0]?.[fault]();
    const watch = reader.watch({ after: reader.position });
    for (const idleMs of [0, 1_100, 1_100, 2_100, 2_100]) {
      const next = watch.next();
      await cluster.clock.advance(idleMs);
      await writer.put("k", idleMs);
      const writtenAt = cluster.clock.now();
      expect((await next).value?.value).toBe(idleMs);
      expect(cluster.clock.now() - writtenAt).toBeLessThan(200);
    }
    await watch.return();
  },
);

it("`watch` and `scan` copy their arguments at the call", async () => {
  await using cluster = await simulateCluster({ peers: 1, seed: 1 });
  const kv = new KvClient(cluster);
  for (const key of ["a", "b"]) await kv.put(key, 1);
  const [options, range] = [{ prefix: "a", after: 0 }, { prefix: "a" }];
  const iterators = [kv.watch(options), kv.scan(range)];
  options.prefix = range.prefix = "b";
  for (const iterator of iterators) expect((await iterator.next()).value?.key).toBe("a");
});
