import { existsSync, renameSync, rmSync, truncateSync } from "node:fs";
import { join } from "node:path";
import { describe, expect, it } from "vitest";
import { rebuildPeers } from "../../../src/cluster/backup/rebuild.ts";
import { inspectStore } from "../../../src/storage/inspection/inspect-store.ts";
import {
  allUp,
  applied,
  PATIENT,
  Recorder,
  raftError,
  startCluster,
  temporaryFolder,
} from "../../actors/fixtures/cluster.ts";

const LOCAL = { consistency: "local" } as const;

/** Makes a cluster that was stopped while p3 lacked the second of two acknowledged commands, after a few elections. */
async function stoppedCluster(): Promise<string> {
  const directory = join(temporaryFolder(), "cluster");
  const supervisor = await startCluster({ directory, restart: false });
  await allUp(supervisor);
  await supervisor.propose({ op: "append", key: "k", value: "1 " }, PATIENT);
  await supervisor.peer("p3").stop();
  await supervisor.propose({ op: "append", key: "k", value: "2 " }, PATIENT);
  await supervisor.stop();
  return directory;
}

describe("a peer that has lost its store", () => {
  it("is rebuilt from the peer with the most complete log, and takes part again", async () => {
    const directory = await stoppedCluster();
    rmSync(join(directory, "p1"), { recursive: true });
    const [p2, p3] = await Promise.all(["p2", "p3"].map((id) => inspectStore(join(directory, id))));
    const [rebuilt] = await rebuildPeers(directory, ["p1"]);
    const lastIndex = p2?.log?.lastIndex ?? 0;
    expect(lastIndex).toBeGreaterThan(p3?.log?.lastIndex ?? 0);
    expect(rebuilt).toMatchObject({ peer: "p1", from: "p2", lastIndex, aside: undefined });

    // It has all acknowledged entries, and a term in which no peer has voted yet.
    const { hardState, problems } = await inspectStore(join(directory, "p1"));
    const terms = [p2, p3].map((report) => report?.hardState?.currentTerm ?? 0);
    expect(hardState).toEqual({ currentTerm: Math.max(...terms) + 1, votedFor: undefined });
    expect(problems).toEqual([]);

    const supervisor = await startCluster({ directory });
    const recorder = new Recorder(supervisor);
    // Only p1 and p3 run, and p3 lacks the second command. It must not be lost.
    await supervisor.peer("p2").stop();
    const { index } = await supervisor.propose({ op: "append", key: "k", value: "3 " }, PATIENT);
    for (const id of ["p1", "p3"]) {
      await applied(supervisor.peer(id), index);
      expect(await supervisor.peer(id).query({ op: "get", key: "k" }, LOCAL)).toBe("1 2 3 ");
    }
    await supervisor.peer("p2").start();
    await applied(supervisor.peer("p2"), index);
    expect(recorder.all("given-up")).toEqual([]);
  });

  it("does not start with its old store afterwards", async () => {
    const directory = await stoppedCluster();
    truncateSync(join(directory, "p1", "data.mdb"), 20_000);
    const [rebuilt] = await rebuildPeers(directory, ["p1"]);
    const aside = rebuilt?.aside ?? "";
    expect(existsSync(join(aside, "data.mdb"))).toBe(true);
    const [again] = await rebuildPeers(directory, ["p1"]);
    // The first rebuilt store is intact, but the second rebuild gave the peer's store a new id.
    rmSync(join(directory, "p1"), { recursive: true });
    renameSync(again?.aside ?? "", join(directory, "p1"));
    const supervisor = await startCluster({ directory, repair: false });
    expect((await raftError(supervisor.peer("p1").start())).code).toBe("ERR_STORAGE_LOST");
  });

  it("is not rebuilt if that would be unsafe, and then nothing is changed", async () => {
    const directory = await stoppedCluster();
    expect(await raftError(rebuildPeers(directory, ["p1", "p2"]))).toMatchObject({
      code: "ERR_INVALID_OPTION",
      message: expect.stringContaining("2 of 3"),
    });
    expect((await raftError(rebuildPeers(directory, ["p4"]))).message).toContain('"p4"');
    const running = await startCluster({ directory });
    expect((await raftError(rebuildPeers(directory, ["p1"]))).code).toBe("ERR_DIRECTORY_IN_USE");
    await running.stop();
    // p2 is damaged too, and could be the only other peer that had the latest entries of p1.
    truncateSync(join(directory, "p2", "data.mdb"), 20_000);
    expect(await raftError(rebuildPeers(directory, ["p1"]))).toMatchObject({
      code: "ERR_STORAGE_CORRUPT",
      message: expect.stringContaining("p2"),
    });
    expect((await inspectStore(join(directory, "p1"))).problems).toEqual([]);
  });
});
