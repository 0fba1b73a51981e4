import { spawn } from "node:child_process";
import { once } from "node:events";
import { existsSync } from "node:fs";
import { join } from "node:path";
import { describe, expect, it, onTestFinished } from "vitest";
import { compiled } from "../../built/compiled.ts";
import { breakWrites, DESCRIPTORS } from "../fixtures/break-writes.ts";
import {
  allFollow,
  applied,
  othersOf,
  PATIENT,
  Recorder,
  raftError,
  startCluster,
  temporaryFolder,
} from "../fixtures/cluster.ts";

const WRITES = [
  { what: "the journal", file: "journal", text: (word: number) => `${word} ` },
  // Long values are written there, and the first of them creates the file.
  { what: "a value file", file: "values.1", text: (word: number) => `${word}${"x".repeat(200_000)} ` },
];

describe.skipIf(!existsSync(DESCRIPTORS)).each(WRITES)("a write to $what that fails", ({ file, text }) => {
  it("stops its peer, which restarts from what is on disk, while the others continue and nothing is lost", async () => {
    const directory = join(temporaryFolder(), "cluster");
    const supervisor = await startCluster({ directory });
    const recorder = new Recorder(supervisor);
    const leader = await allFollow(supervisor);
    const [follower] = othersOf(supervisor, leader);
    if (follower === undefined) throw new Error("no follower");
    await applied(follower, (await supervisor.propose({ op: "append", key: "k", value: text(1) }, PATIENT)).index);
    const { votedFor, currentTerm } = await follower.status();
    breakWrites(join(directory, follower.id, file));
    const { index } = await supervisor.propose({ op: "append", key: "k", value: text(2) }, PATIENT);
    const { error, requested } = await recorder.wait("crash", ({ peer }) => peer === follower.id);
    expect([requested, error?.code, error?.outcome]).toEqual([false, "ERR_STORAGE_FAILED", "unknown"]);
    expect(error?.message).toContain("cannot be written");
    await applied(follower, index);
    expect(await follower.query({ op: "get", key: "k" }, { consistency: "local" })).toBe(text(1) + text(2));
    const after = await follower.status();
    // On a busy machine there may have been an election meanwhile; but no term has two votes.
    expect(after.currentTerm).toBeGreaterThanOrEqual(currentTerm);
    if (after.currentTerm === currentTerm) expect(after.votedFor).toBe(votedFor);
    expect(after.incarnation).toBe(2);
    expect(recorder.all("crash")).toHaveLength(1);
  });

  it("makes a leader lose its leadership, and leaves the outcome of the command it was writing unknown", async () => {
    const directory = join(temporaryFolder(), "cluster");
    const supervisor = await startCluster({ directory });
    const recorder = new Recorder(supervisor);
    const leader = await allFollow(supervisor);
    const { currentTerm } = await leader.status();
    await applied(leader, (await supervisor.propose({ op: "append", key: "k", value: text(1) }, PATIENT)).index);
    breakWrites(join(directory, leader.id, file));
    const lost = await raftError(leader.propose({ op: "append", key: "k", value: text(2) }, PATIENT));
    expect(lost).toMatchObject({ code: "ERR_UNKNOWN_OUTCOME", outcome: "unknown", cause: { code: "ERR_PEER_DOWN" } });
    expect((await recorder.wait("crash")).error?.code).toBe("ERR_STORAGE_FAILED");
    const { index, term } = await supervisor.propose({ op: "append", key: "k", value: text(3) }, PATIENT);
    expect(term).toBeGreaterThan(currentTerm);
    const values = await Promise.all(
      supervisor.peers.map(async (peer) => {
        await applied(peer, index);
        return peer.query({ op: "get", key: "k" }, { consistency: "local" });
      }),
    );
    // The leader sent the entry to the others before its own write failed, so the entry is applied once or not at all.
    expect(new Set(values).size).toBe(1);
    expect([text(1) + text(3), text(1) + text(2) + text(3)]).toContain(values[0]);
  });
});

describe.skipIf(!existsSync(DESCRIPTORS))("a peer that fails", () => {
  it("stops even if its state machine's module listens for uncaught exceptions", async () => {
    const directory = join(temporaryFolder(), "cluster");
    const machine = new URL("../fixtures/reporting-map.ts", import.meta.url);
    const supervisor = await startCluster({ directory, machine, restart: false });
    const recorder = new Recorder(supervisor);
    const leader = await allFollow(supervisor);
    breakWrites(join(directory, leader.id, "journal"));
    await raftError(leader.propose({ op: "put", key: "k", value: 1 }, PATIENT));
    expect((await recorder.wait("crash")).error?.code).toBe("ERR_STORAGE_FAILED");
    expect((await leader.status()).state).toBe("down");
  });
});

/** These run in a child process: versions of lmdb before 3.5.9 could end the whole process with such a write. */
describe.skipIf(!existsSync(DESCRIPTORS))("a write to LMDB's file that fails", () => {
  interface Ended {
    readonly struck: string;
    readonly before: { readonly currentTerm: number };
    readonly term: number;
    readonly values: readonly string[];
  }

  async function strike(role: "follower" | "leader"): Promise<Ended> {
    const directory = join(temporaryFolder(), "cluster");
    const child = spawn(process.execPath, [compiled("test/actors/fixtures/failing-lmdb.ts"), directory, role]);
    onTestFinished(() => void child.kill("SIGKILL"));
    let [stdout, stderr] = ["", ""];
    child.stdout.setEncoding("utf8").on("data", (text: string) => {
      stdout += text;
    });
    child.stderr.setEncoding("utf8").on("data", (text: string) => {
      stderr += text;
    });
    const [code, signal] = (await once(child, "close")) as [number | null, NodeJS.Signals | null];
    expect([code, signal, stderr]).toEqual([0, null, expect.stringContaining("Write error: Bad file descriptor")]);
    const ended = JSON.parse(stdout) as Ended;
    // Everything is there when the directory is opened again, in this process.
    const supervisor = await startCluster({ directory });
    const value = String(await supervisor.query({ op: "get", key: "k" }, PATIENT));
    expect(value.replace(/x+ /, "2 ")).toBe(ended.values[0]);
    return ended;
  }

  it("stops a follower, which restarts from what is on disk, while the others continue and nothing is lost", async () => {
    const { struck, ...ended } = await strike("follower");
    expect(ended).toMatchObject({
      crashes: [{ peer: struck, requested: false, code: "ERR_STORAGE_FAILED", outcome: "unknown" }],
      values: ["1 2 3 ", "1 2 3 ", "1 2 3 "],
      after: { incarnation: 2 },
    });
    expect(ended).not.toHaveProperty("lost");
  });

  it("makes a leader lose its leadership, and leaves the outcome of the command it was writing unknown", async () => {
    const { struck, before, ...ended } = await strike("leader");
    expect(ended).toMatchObject({
      crashes: [{ peer: struck, requested: false, code: "ERR_STORAGE_FAILED", outcome: "unknown" }],
      lost: { code: "ERR_UNKNOWN_OUTCOME", outcome: "unknown" },
    });
    expect(ended.term).toBeGreaterThan(before.currentTerm);
    // The leader sent the entry to the others before its own write failed, so the entry is applied once or not at all.
    expect(new Set(ended.values).size).toBe(1);
    expect(["1 3 ", "1 2 3 "]).toContain(ended.values[0]);
  });
});
