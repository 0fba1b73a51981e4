import { mkdirSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";
import { Supervisor } from "../../src/index.ts";
import { allFollow, allUp, PATIENT, startCluster, temporaryFolder } from "./fixtures/cluster.ts";

const machine = new URL("./fixtures/untouchable.ts", import.meta.url);
const BRIEF = { timeoutMs: 100 };

/** Leaves out the problems that the machine which runs the tests may cause. */
async function codesOf(cluster: Pick<Supervisor, "health">, options = PATIENT) {
  const { problems } = await cluster.health(options);
  return problems.map(({ code }) => code).filter((code) => !/elections|disk-low/.test(code));
}

test("a cluster is failing without a connected majority, which is found without a call or a write", async () => {
  const supervisor = await startCluster({ machine, restart: false });
  const { faults } = supervisor;
  await allFollow(supervisor);
  for (let check = 0; check < 20; check++) expect(await codesOf(supervisor)).toEqual([]);
  // The log has the first configuration, and at most one entry for each election.
  const { lastIndex, currentTerm } = await (await supervisor.leader()).status();
  expect(lastIndex).toBeLessThanOrEqual(1 + currentTerm);

  for (const cutOff of [() => faults.partition(["p1"], ["p2"], ["p3"]), () => faults.hold({})]) {
    await cutOff();
    expect(await codesOf(supervisor, BRIEF)).toEqual(["calls-fail"]);
    await faults.heal();
    expect(await codesOf(supervisor)).toEqual([]);
  }

  await supervisor.peer("p1").stop();
  expect(await codesOf(supervisor)).toEqual(["peer-down"]);
  await supervisor.peer("p2").pause();
  expect((await supervisor.health(BRIEF)).status).toBe("failing");
  await supervisor.stop();
  expect(await codesOf(supervisor)).toEqual(["stopped"]);
  await expect(supervisor.health({ timeoutMs: -1 })).rejects.toMatchObject({ code: "ERR_INVALID_OPTION" });
});

test("an attached process finds out that calls fail, and forgets the failures under a former owner", async () => {
  const options = { machine, directory: temporaryFolder(), attach: true, peers: 1, restart: false } as const;
  await using owner = await Supervisor.start(options);
  await using second = await Supervisor.start(options);
  await using third = await Supervisor.start(options);
  expect((await owner.health(PATIENT)).unseen).toEqual([]);
  expect(await second.health(PATIENT)).toEqual({ status: "ok", problems: [], unseen: [expect.any(String)] });

  await expect(owner.supervisor?.peer("p1").query("die", PATIENT)).rejects.toThrow();
  for (const cluster of [owner, second, third])
    await expect.poll(() => codesOf(cluster, BRIEF)).toEqual(["calls-fail", "peer-down"]);
  await owner.stop();
  for (const cluster of [second, third]) await expect.poll(() => codesOf(cluster)).toEqual([]);
});

test("the advice on the placement of voters ends its warning", async () => {
  const root = temporaryFolder();
  const directories = ["a", "b", "c"].map((name) => join(root, name));
  for (const directory of directories) mkdirSync(directory);
  const supervisor = await startCluster({ directories });
  const advice = async () =>
    (await supervisor.health(PATIENT)).problems.find(({ code }) => code === "placement")?.advice;
  const directory = directories[2];
  await allUp(supervisor);
  expect(await advice()).toBeUndefined();

  await supervisor.replacePeer("p3", { directory: directories[0] });
  expect(await advice()).toContain(`replacePeer("p4", { directory: ${JSON.stringify(directory)} })`);
  await supervisor.replacePeer("p4", { directory });
  expect(await codesOf(supervisor)).toEqual([]);

  await supervisor.removePeer("p5");
  expect(await advice()).toContain(`addPeer({ directory: ${JSON.stringify(directory)} })`);
  await supervisor.addPeer({ directory });
  expect(await codesOf(supervisor)).toEqual([]);
});
