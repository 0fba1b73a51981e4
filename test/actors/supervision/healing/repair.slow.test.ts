import { existsSync, readdirSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { setTimeout as delay } from "node:timers/promises";
import { expect, test, vi } from "vitest";
import type { Supervisor } from "../../../../src/actors/app/supervisor.ts";
import { nextReplacement } from "../../../../src/cluster/directory/replacement-names.ts";
import { KvClient } from "../../../../src/cluster/kv/client.ts";
import { allFollow, allUp, PATIENT, Recorder, STEADY, startCluster, temporaryFolder } from "../../fixtures/cluster.ts";
import { emptyDirectories, get, put, unmount } from "../../fixtures/directories.ts";

const hasVoters = (supervisor: Supervisor, voters: string[]) =>
  vi.waitFor(() => expect(supervisor.configuration).toMatchObject({ voters, learners: [] }), 60_000);
const done = ({ stage }: { stage: string }) => stage === "done";

/** Appends until it is called. @returns a function that checks that each append took effect once. */
function appendMeanwhile(supervisor: Supervisor): () => Promise<void> {
  const client = new KvClient(supervisor);
  let isRunning = true;
  const appending = (async () => {
    for (let count = 1; isRunning; count++) expect(await client.append("count", "x", PATIENT)).toBe(count);
  })();
  return () => {
    isRunning = false;
    return appending;
  };
}

test("a leader whose folder is deleted is replaced while calls continue, and so is its replacement", async () => {
  const supervisor = await startCluster();
  const recorder = new Recorder(supervisor);
  const { id } = await allFollow(supervisor);
  const finish = appendMeanwhile(supervisor);
  for (const [peer, replacement] of [
    [id, `${id}-r1`],
    [`${id}-r1`, `${id}-r2`],
  ] as const) {
    rmSync(join(supervisor.directory, peer), { recursive: true, maxRetries: 5 });
    expect(await recorder.wait("repair", (event) => done(event) && event.peer === peer)).toMatchObject({ replacement });
  }
  await finish();
  await hasVoters(supervisor, [...["p1", "p2", "p3"].filter((other) => other !== id), `${id}-r2`]);
  const metric = (await supervisor.metrics()).find(({ name }) => name === "flotilla_repairs_total");
  expect(metric?.values).toContainEqual({ labels: { stage: "done" }, value: 2 });
});

test("nothing is acknowledged into two folders that are deleted at once", async () => {
  const supervisor = await startCluster({ repair: true });
  await allFollow(supervisor);
  const recorder = new Recorder(supervisor);
  for (const id of ["p2", "p3"]) rmSync(join(supervisor.directory, id), { recursive: true, maxRetries: 5 });
  const write = () => supervisor.propose({ op: "put", key: "k", value: 1 }, { timeoutMs: 500 });
  await vi.waitFor(async () => {
    await write().catch(() => {});
    expect(recorder.all("given-up").map(({ error }) => error.code)).toEqual(["ERR_STORAGE_LOST", "ERR_STORAGE_LOST"]);
  }, 60_000);
  await expect(write()).rejects.toThrow();
  expect(supervisor.configuration.voters).toEqual(["p1", "p2", "p3"]);
});

test("a store that was damaged while the app was down is replaced on its disk, and kept", async () => {
  const directories = emptyDirectories();
  const first = await startCluster({ directories, repair: false });
  await allUp(first);
  await put(first, "kept");
  await first.stop();
  writeFileSync(join(directories[1], "p2", "data.mdb"), "not a store");
  const supervisor = await startCluster({ directories, repair: true });
  // The old folder is renamed after the voters have changed.
  await new Recorder(supervisor).wait("repair", done);
  await hasVoters(supervisor, ["p1", "p3", "p2-r1"]);
  await supervisor.peer("p1").stop();
  expect(await get(supervisor)).toBe("kept");
  const folders = readdirSync(directories[1]).filter((name) => existsSync(join(directories[1], name, "data.mdb")));
  expect(folders).toHaveLength(2);
});

test("nothing is repaired without a healthy majority, nor for a disk that is not mounted", async () => {
  const directories = emptyDirectories();
  const supervisor = await startCluster({ directories, repair: true });
  const recorder = new Recorder(supervisor);
  await allUp(supervisor);
  await put(supervisor, "kept");
  const mount = unmount(directories[0]);
  await recorder.wait("directory-absent");
  rmSync(join(directories[1], "p2"), { recursive: true, maxRetries: 5 });
  await supervisor.peer("p2").crash();
  await recorder.wait("given-up");
  await supervisor.counters();
  expect(recorder.all("repair")).toEqual([]);
  mount();
  await hasVoters(supervisor, ["p1", "p3", "p2-r1"]);
  expect(await get(supervisor)).toBe("kept");
});

test.each([false, true])(
  "an interrupted repair is finished after a start; the peer was removed: %s",
  async (isRemoved) => {
    const directory = temporaryFolder();
    const first = await startCluster({ directory, repair: false });
    await allUp(first);
    await first.addPeer({ id: "spare", learner: true });
    await first.addPeer({ id: "p3-r1", learner: true });
    if (isRemoved) await first.removePeer("p3");
    await first.stop();
    rmSync(join(directory, "p3"), { recursive: true, force: true });
    const supervisor = await startCluster({ directory, repair: true });
    const expected = { voters: ["p1", "p2", "p3-r1"], learners: ["spare"], removed: ["p3"] };
    await vi.waitFor(() => expect(supervisor.configuration).toEqual(expected), 60_000);
  },
);

test("the name of a replacement is new, and fits", () => {
  expect(nextReplacement("p2-r1", ["p2", "p2-r1", "p2-r7", "p1-r9"])).toBe("p2-r8");
  expect(nextReplacement("x".repeat(64), [])).toHaveLength(59);
});

test.each([
  // After an election there would be nothing left to transfer.
  ["is slow", 60, "transfer", STEADY],
  ["hangs", 3_000, "leader", {}],
] as const)("the leadership leaves a disk that %s", async (_, flushMs, type, timing) => {
  const machine = new URL("../../fixtures/slow-disk.ts", import.meta.url);
  const supervisor = await startCluster({ directories: emptyDirectories(), machine, reuseThreads: false, ...timing });
  const leader = await allFollow(supervisor);
  const recorder = new Recorder(supervisor);
  await leader.query({ flushMs }, { consistency: "local" });
  const finish = appendMeanwhile(supervisor);
  await recorder.wait(type);
  // The app learns of the new leader from the peers, which may be slower than the event.
  await vi.waitFor(async () => expect((await supervisor.leader()).id).not.toBe(leader.id), 60_000);
  await finish();
});

test("an interrupted repair is finished even if the damaged store opens again", async () => {
  const directory = temporaryFolder();
  const first = await startCluster({ directory, repair: false });
  await allUp(first);
  await first.addPeer({ id: "p3-r1", learner: true });
  await first.stop();
  const supervisor = await startCluster({ directory, repair: true });
  await hasVoters(supervisor, ["p1", "p2", "p3-r1"]);
  await vi.waitFor(() => expect(existsSync(join(directory, "p3@removed", "data.mdb"))).toBe(true), 60_000);
});

test("an idle leader whose folder is deleted hands over", async () => {
  // With these timeouts, nothing else moves the leadership, and a handover has time.
  const supervisor = await startCluster({ repair: true, heartbeatMs: 500, electionMs: [5_000, 10_000] });
  const { id } = await allFollow(supervisor);
  await put(supervisor, "kept");
  const recorder = new Recorder(supervisor);
  rmSync(join(supervisor.directory, id), { recursive: true, maxRetries: 5 });
  await recorder.wait("given-up");
  // The leader ends when it saves its successor's term, which may be before the handover is reported.
  expect(await recorder.wait("transfer")).toMatchObject({ peer: id });
});

test("a repair that waits for a removal of the same peer does not count as failed", async () => {
  const supervisor = await startCluster({ repair: true, electionMs: [500, 1_000] });
  const recorder = new Recorder(supervisor);
  await allFollow(supervisor);
  // The promotion of an isolated learner holds up the changes behind it.
  await supervisor.addPeer({ id: "spare", learner: true });
  await supervisor.faults.isolate("spare");
  await put(supervisor, "kept");
  // For an election timeout it still counts as caught up.
  await delay(1_100);
  const changes = [supervisor.promotePeer("spare"), supervisor.removePeer("p3")];
  rmSync(join(supervisor.directory, "p3"), { recursive: true, maxRetries: 5 });
  await recorder.wait("repair");
  await supervisor.faults.heal();
  await Promise.all(changes);
  const ended = await recorder.wait("repair", ({ stage }) => stage !== "started");
  expect(ended).toMatchObject({ peer: "p3", stage: "done", replacement: undefined });
  await hasVoters(supervisor, ["p1", "p2", "spare"]);
});
