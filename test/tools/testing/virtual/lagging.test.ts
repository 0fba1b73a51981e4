import { describe, expect, inject, it } from "vitest";
import { durableKeyValueMap } from "../../../../src/index.ts";
import { simulateCluster } from "../../../../src/tools/testing/index.ts";

async function start(options = {}) {
  const cluster = await simulateCluster({ seed: inject("seed"), snapshotEvery: 10, ...options });
  const write = async (count: number) => {
    for (let value = 0; value < count; value++) await cluster.propose({ op: "put", key: "k", value });
  };
  await write(1);
  const leader = await cluster.leader();
  const follower = cluster.peer(leader.id === "p1" ? "p2" : "p1");
  const problems = async () => (await cluster.health()).problems.map(({ code, message }) => `${code}: ${message}`);
  const kept = async () => {
    const { firstIndex, lastIndex } = await leader.status();
    return lastIndex - firstIndex;
  };
  return { cluster, leader, follower, write, problems, kept, [Symbol.asyncDispose]: () => cluster.stop() };
}

describe.for([
  ["in memory", {}],
  ["that is durable", { machine: durableKeyValueMap }],
] as const)("a follower that falls silent while it is sent a state %s", ([, options]) => {
  async function startSilent() {
    const run = await start(options);
    const { cluster, leader, follower, write } = run;
    await follower.stop();
    await cluster.clock.advance(1_000);
    await write(30);
    const chunks = await cluster.faults.hold({ from: leader.id, to: follower.id, type: "InstallSnapshot" });
    await follower.start();
    await cluster.clock.advance(1_000);
    await follower.pause();
    await chunks.release();
    await cluster.clock.advance(1_000);
    await write(120);
    return run;
  }

  it("keeps the leader's log, also through a requested snapshot, until it has caught up", async () => {
    await using run = await startSilent();
    await run.leader.snapshot();
    expect(await run.kept()).toBeGreaterThanOrEqual(119);
    await run.follower.resume();
    await run.cluster.clock.advance(1_000);
    await run.write(30);
    expect(await run.kept()).toBeLessThan(30);
  });

  it("releases the log when it stops", async () => {
    await using run = await startSilent();
    await run.follower.stop();
    await run.cluster.clock.advance(100);
    expect(await run.kept()).toBeLessThan(30);
  });
});

it("a durable state reaches a follower whose disk is slow, while the clients write", async () => {
  await using run = await start({ machine: durableKeyValueMap });
  const { cluster, follower } = run;
  await follower.stop();
  await cluster.clock.advance(1_000);
  for (let key = 0; key < 30; key++) await cluster.propose({ op: "put", key: `${key}`, value: "x".repeat(20_000) });
  await cluster.faults.disk(follower, { delayMs: 1_500 });
  await follower.start();
  for (let second = 0; (await follower.status()).snapshotIndex === 0; second++) {
    expect(second).toBeLessThan(60);
    await run.write(1);
    await cluster.clock.advance(1_000);
  }
});

it("a follower that is cut off before it needs a snapshot does not keep the log", async () => {
  await using run = await start();
  await run.cluster.faults.isolate(run.follower);
  await run.write(50);
  await run.cluster.clock.advance(1_000);
  expect(await run.kept()).toBeLessThan(30);
});

describe.for([false, true])("health with quiesce: %s", (quiesce) => {
  it("warns of a follower that has lacked an entry for 30 seconds, until it has caught up", async () => {
    await using run = await start({ quiesce });
    const { cluster, follower, problems } = run;
    await cluster.clock.advance(3_600_000);
    await cluster.faults.isolate(follower);
    await cluster.clock.advance(60_000);
    expect(await problems()).toEqual([]);
    await run.write(1);
    await cluster.clock.advance(29_000);
    expect(await problems()).toEqual([]);
    await cluster.clock.advance(1_500);
    const { lastIndex } = await run.leader.status();
    expect(await problems()).toEqual([`peer-lagging: The peer ${follower.id} is more than 30 seconds behind`]);
    expect(await run.leader.status()).toMatchObject({ lastIndex });
    await cluster.faults.heal();
    await cluster.clock.advance(1_000);
    expect(await problems()).toEqual([]);
  });
});

it("health reports peers that are down, calls that fail and the end, in virtual time", async () => {
  await using run = await start();
  const { cluster, leader, follower } = run;
  await follower.stop();
  await run.write(1);
  await cluster.clock.advance(60_000);
  expect(await run.problems()).toEqual([`peer-down: The peer ${follower.id} is down`]);
  await follower.start();
  expect(await run.problems()).toEqual([]);
  await Promise.all([leader.stop(), follower.stop()]);
  expect((await cluster.health({ timeoutMs: 600_000 })).problems[0]?.code).toBe("calls-fail");
  await cluster.stop();
  expect((await cluster.health()).problems[0]?.code).toBe("stopped");
});
