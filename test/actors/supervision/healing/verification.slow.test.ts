import { cpSync, existsSync, mkdirSync, readdirSync, readFileSync, truncateSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { describe, expect, it } from "vitest";
import { Supervisor } from "../../../../src/actors/app/supervisor.ts";
import { Verification } from "../../../../src/actors/supervision/healing/verification.ts";
import { peerOf } from "../../../../src/cluster/directory/identity.ts";
import { readIdentity, writeIdentity } from "../../../../src/cluster/directory/identity-file.ts";
import type { EventData } from "../../../../src/cluster/monitoring/cluster-event.ts";
import type { Batch } from "../../../../src/raft/entry.ts";
import { LmdbStore, noGate } from "../../../../src/storage/index.ts";
import { isSoak, soakSeed } from "../../../built/seed.ts";
import { useReusedThreads } from "../../../built/thread.ts";
import { flippedBits } from "../../../soak/flipped-bits.ts";
import { until } from "../../../soak/load.ts";
import { batchAfter, lastBatch, saveBatches } from "../../../storage/fixtures/batches.ts";
import { OPTIONS } from "../../../storage/fixtures/options.ts";
import { withTables } from "../../../storage/fixtures/tables.ts";
import { allUp, applied, Recorder, raftError, startCluster, temporaryFolder } from "../../fixtures/cluster.ts";

useReusedThreads();

const knowsChildren = existsSync(`/proc/self/task/${process.pid}/children`);

/** The directory of a stopped cluster, and the index of its last command. */
async function usedDirectory(): Promise<{ directory: string; index: number }> {
  const directory = join(temporaryFolder(), "cluster");
  const supervisor = await startCluster({ directory });
  await allUp(supervisor);
  await supervisor.propose({ op: "put", key: "k", value: 1 });
  const { index } = await supervisor.propose({ op: "put", key: "l", value: 2 });
  for (const peer of supervisor.peers) await applied(peer, index);
  await supervisor.stop();
  return { directory, index };
}

function cutOff(directory: string, peer: string): void {
  truncateSync(join(directory, peer, "data.mdb"), 20_000);
}

async function givenUp(supervisor: Supervisor, id: string): Promise<void> {
  await until(`${id} is given up`, async () => (await supervisor.peer(id).status()).state === "given-up");
}

describe("a cluster that starts on a used directory", () => {
  it("starts without a peer whose store is broken, and says what is wrong", async () => {
    const { directory, index } = await usedDirectory();
    cutOff(directory, "p2");
    const supervisor = await startCluster({ directory, repair: false });
    const recorder = new Recorder(supervisor);
    expect(await supervisor.query({ op: "get", key: "k" }, { timeoutMs: 60_000 })).toBe(1);
    await applied(supervisor.peer("p1"), index);
    await applied(supervisor.peer("p3"), index);
    await givenUp(supervisor, "p2");
    const error = await raftError(supervisor.peer("p2").start());
    expect(error.code).toBe("ERR_STORAGE_CORRUPT");
    expect(error.message).toContain(join(directory, "p2"));
    expect((await recorder.wait("given-up")).error.message).toBe(error.message);
    // The broken store has killed no thread.
    expect(recorder.all("crash")).toEqual([]);
  });

  it("verifies the store of a peer that was stopped before it was recorded as initialized", async () => {
    const { directory } = await usedDirectory();
    const identity = readIdentity(directory);
    Object.assign(peerOf(identity, "p2"), { born: false });
    writeIdentity(directory, identity);
    // No peer needs this record, so only a verification finds it.
    await withTables(join(directory, "p2"), ({ snapshot }) => snapshot.putSync(0, Buffer.from("bad")));
    await givenUp(await startCluster({ directory, repair: false }), "p2");
  });

  it("can start a peer by hand after its store was repaired", async () => {
    const { directory } = await usedDirectory();
    const copy = join(temporaryFolder(), "p3");
    cpSync(join(directory, "p3"), copy, { recursive: true });
    cutOff(directory, "p3");
    const supervisor = await startCluster({ directory, repair: false });
    await givenUp(supervisor, "p3");
    cpSync(copy, join(directory, "p3"), { recursive: true });
    await supervisor.peer("p3").start();
    const { index } = await supervisor.propose({ op: "put", key: "k", value: 3 }, { timeoutMs: 60_000 });
    await applied(supervisor.peer("p3"), index);
  });

  it("does not start if most stores are broken, and leaves nothing running", async () => {
    const { directory } = await usedDirectory();
    cutOff(directory, "p1");
    cutOff(directory, "p2");
    expect((await raftError(Supervisor.start({ directory }))).code).toBe("ERR_STORAGE_CORRUPT");
    expect(children()).toEqual([]);
  });

  it("can be stopped while stores are verified", async () => {
    const { directory } = await usedDirectory();
    const supervisor = await startCluster({ directory });
    await supervisor.stop();
    expect(children()).toEqual([]);
    const again = await startCluster({ directory, verify: false });
    await allUp(again);
  });

  it("verifies a store before the first start of its thread, and not before later ones", async () => {
    const { directory, index } = await usedDirectory();
    const supervisor = await startCluster({ directory });
    const recorder = new Recorder(supervisor);
    const peer = supervisor.peer("p1");
    await applied(peer, index);
    await peer.stop();
    // No peer needs this record, so only a verification finds it.
    await withTables(join(directory, "p1"), ({ snapshot }) => snapshot.putSync(0, Buffer.from("bad")));
    await peer.start();
    await peer.crash();
    await recorder.wait("up", (event) => event.peer === "p1", 2);
    expect(recorder.all("given-up")).toEqual([]);
  });

  it("verifies no store with `verify: false`", async () => {
    const { directory, index } = await usedDirectory();
    // No peer needs this record, so only a verification finds it.
    await withTables(join(directory, "p1"), ({ snapshot }) => snapshot.putSync(0, Buffer.from("bad")));
    const verified = await startCluster({ directory });
    const recorder = new Recorder(verified);
    await givenUp(verified, "p1");
    expect(recorder.all("up", ({ peer }) => peer === "p1")).toEqual([]);
    await verified.stop();
    const unverified = await startCluster({ directory, verify: false });
    await applied(unverified.peer("p1"), index);
  });
});

describe("a verification", () => {
  /** A store with `count` batches. */
  async function store(count: number): Promise<string> {
    const path = join(temporaryFolder(), "store");
    const opened = await LmdbStore.open({ ...OPTIONS, path, durability: "process", gate: noGate });
    const batches = [lastBatch(opened, 1)];
    for (let at = 0; at < count; at++) batches.push(batchAfter(batches[at] as Batch));
    for (let at = 1; at <= count; at += 1_000) saveBatches(opened, ...batches.slice(at, at + 1_000));
    await opened.close();
    return path;
  }

  function verification(verify: "full" | "ends"): { verification: Verification; events: EventData[] } {
    const events: EventData[] = [];
    return {
      verification: new Verification({ verify, durability: "disk", emit: (event) => events.push(event) }),
      events,
    };
  }

  const signal = new AbortController().signal;

  it("reads every record, or only those that a peer needs to start", async () => {
    const path = await store(10);
    await verification("full").verification.verify("a", path, signal);
    await withTables(path, ({ log }) => log.removeSync(5));
    await verification("ends").verification.verify("a", path, signal);
    const error = await raftError(verification("full").verification.verify("a", path, signal));
    expect(error).toMatchObject({ code: "ERR_STORAGE_CORRUPT", message: expect.stringContaining("5..5") });
  });

  it("accepts a half-created store only if its peer has never run", async () => {
    const [withoutTransaction, withoutRecords] = [join(temporaryFolder(), "a"), join(temporaryFolder(), "b")];
    mkdirSync(withoutTransaction);
    writeFileSync(join(withoutTransaction, "data.mdb"), new Uint8Array(8_192));
    await withTables(withoutRecords, () => {});
    const { verification: full } = verification("full");
    for (const path of [withoutTransaction, withoutRecords]) {
      expect((await raftError(full.verify("a", path, signal))).code).toBe("ERR_STORAGE_CORRUPT");
      await full.verify("a", path, signal, true);
      await (await LmdbStore.open({ ...OPTIONS, path, durability: "disk", gate: noGate })).close();
    }
  });

  it("reports its progress if it takes long, and its end", async () => {
    const { verification: slow, events } = verification("full");
    for (let entries = 30_000; events.length === 0; entries *= 2) await slow.verify("a", await store(entries), signal);
    const fractions = events.map((event) => (event.type === "verify" ? event.fraction : Number.NaN));
    expect(fractions).toEqual([...fractions].sort((one, other) => one - other));
    expect(fractions.length).toBeGreaterThan(1);
    expect(fractions.at(-1)).toBe(1);
  });

  it("ends with its signal, both while it runs and while it waits, and leaves no process", async () => {
    const path = await store(10);
    const { verification: busy } = verification("full");
    const aborts = [1, 2, 3, 4].map(() => new AbortController());
    const errors = aborts.map((abort) => raftError(busy.verify("a", path, abort.signal)));
    aborts[3]?.abort();
    expect((await errors[3])?.code).toBe("ERR_ABORTED");
    for (const abort of aborts) abort.abort();
    for (const error of await Promise.all(errors)) expect(error.code).toBe("ERR_ABORTED");
    expect(children()).toEqual([]);
    // Other verifications can run again.
    await busy.verify("a", path, signal);
  });
});

describe("stores with flipped bits", () => {
  it("neither crash the app nor cause wrong answers, and the majority continues", async () => {
    const figures = await flippedBits({ times: isSoak() ? 2 : 1, seed: soakSeed(), dist: false });
    expect(Object.keys(figures)).toHaveLength(3);
  });
});

/** The running processes that read stores for this one. Works only on Linux. */
function children(): string[] {
  if (!knowsChildren) return [];
  const pids = readdirSync("/proc/self/task").flatMap((thread) =>
    readUnlessEnded(`/proc/self/task/${thread}/children`).split(" ").filter(Boolean),
  );
  return pids.map((pid) => readUnlessEnded(`/proc/${pid}/cmdline`)).filter((line) => line.includes("reading-process"));
}

/** A file of a thread or process in `/proc`; empty if that has ended since it was listed. */
function readUnlessEnded(path: string): string {
  try {
    return readFileSync(path, "utf8");
  } catch (error) {
    if (["ENOENT", "ESRCH"].includes((error as NodeJS.ErrnoException).code ?? "")) return "";
    throw error;
  }
}
